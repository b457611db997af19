/*
 * site_read.h - Slurm's files as they lie on this machine, for check.h.
 *
 *     AUTO(slurm_site) struct slurm_site s = SLURM_SITE_INIT;
 *     r = slurm_site_read(NULL, NULL, &s, e);             // where Slurm has them
 *
 * Follows `Include`, and changes nothing. The cards and their numbers (`inv`, `numbers`) are
 * the caller's to fill, before slurm_site_check_files says which files are missing.
 */
#ifndef DIVVY_SLURM_CONF_SITE_READ_H
#define DIVVY_SLURM_CONF_SITE_READ_H

#include "slurm/conf/check.h"

/*
 * `dir` NULL: SLURM_CONF's, else /etc/slurm, else what slurmd got from its controller.
 * `node` NULL: this machine's NodeName, else its short name.
 * -ENOENT: there is no slurm.conf; -EFBIG, -EINVAL.
 */
int slurm_site_read(const char *dir, const char *node, struct slurm_site *ret, struct err *e);

/* What else there is: files that are named, below `driver_root` where it is a device. */
void slurm_site_check_files(struct slurm_site *s, const char *driver_root);

#endif
