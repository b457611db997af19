/*
 * installer.h - slurmdbd.conf, and the script that installs a new cluster's files (new_cluster.h).
 *
 * install.sh is a generated list of the servers, followed by install_functions.sh. It runs as root
 * on the controller, and reaches the servers with SSH. It checks everything before it changes
 * anything. Each machine records the checksums of the files that the script has written, and only
 * such files are replaced. Every step can be repeated. Pure.
 *
 * To test that a user's home directory is shared, the script briefly creates an empty file in it.
 */
#ifndef DIVVY_SLURM_CONF_INSTALLER_H
#define DIVVY_SLURM_CONF_INSTALLER_H

#include "slurm/conf/new_cluster.h"

#define SLURM_INSTALLER_FILES 2u

/*
 * Appends both files to `files`, which slurm_new_cluster_files has filled with success. It needs
 * room for SLURM_INSTALLER_FILES more.
 */
void slurm_installer_add(const struct slurm_new_cluster *c, struct slurm_file *files);

#endif
