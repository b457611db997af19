/*
 * docker_workdir.h - a working directory that Docker cannot enter.
 *
 * Docker creates a container's working directory as root, which fails below a private home on NFS
 * with root_squash. Such a container starts in / instead. The image's /bin/sh, which runs as the
 * user, enters the directory and then executes the entrypoint and the command:
 *
 *     docker run … --workdir=/ --entrypoint=/bin/sh IMAGE -c 'cd "$0" && exec "$@"' DIR ENTRY… ARG…
 */
#ifndef DIVVY_SUPERVISE_CONTAINER_DOCKER_WORKDIR_H
#define DIVVY_SUPERVISE_CONTAINER_DOCKER_WORKDIR_H

#include "host/jobdir/jobdir.h"

/*
 * Rewrites the command of docker_run_argv, if it needs that. Call it as root, in the task's child:
 * it blocks while it inspects the image, or pulls it. If that fails, `run` reports the error.
 */
void docker_workdir_enter_as_user(const struct jobdir_spec *s, char ***cmd);

#endif
