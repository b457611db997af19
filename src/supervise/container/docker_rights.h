/*
 * docker_rights.h - what a job may ask of Docker, by its owner's own rights.
 *
 * A user whom dockerd's socket admits gets the client as themselves, and may mount anything.
 *
 * For other users the client runs as root. Docker creates missing mount points and the working
 * directory as root, and links in the image or in a mount can lead those paths anywhere in the
 * container. The paths are therefore not checked. Instead, of the host's directories that the user
 * chooses, only their own are writable in the container, so root can create nothing in the others.
 *
 * Their --tmpfs may have only size, mode, uid, gid, nr_inodes, ro, rw, exec, noexec, nosuid and
 * nodev. They cannot use MPS, because it needs the host's /dev/shm.
 */
#ifndef DIVVY_SUPERVISE_CONTAINER_DOCKER_RIGHTS_H
#define DIVVY_SUPERVISE_CONTAINER_DOCKER_RIGHTS_H

#include "host/jobdir/jobdir.h"

/* Whether the permissions of dockerd's socket admit the job's user. */
bool docker_user_has_access(const struct jobdir_spec *s);

/*
 * Return -EPERM, and name podman, if the job's user may not have this mount or these options.
 * `source` has no symlinks, and only root can replace its components (docker_safe_mount_source).
 */
int docker_check_mount(const struct jobdir_spec *s, const char *source, bool writable,
                       struct err *e);
int docker_check_options(const struct jobdir_spec *s, struct err *e);

/*
 * Becomes the job's user for good if they have access, and gives them `env_file`, which the client
 * reopens. Call it as root, just before executing the client.
 */
int docker_use_own_rights(const struct jobdir_spec *s, int env_file, struct err *e);

#endif
