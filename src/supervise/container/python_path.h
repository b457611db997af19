/*
 * python_path.h - puts the PyTorch hook (host/jobdir/pytorch_hook.h) before an image's PYTHONPATH.
 *
 * Runtimes can only replace a variable, so the image's value is read first. If that fails, the
 * container runs without the hook. container_mounts mounts the hook's directory.
 */
#ifndef DIVVY_SUPERVISE_CONTAINER_PYTHON_PATH_H
#define DIVVY_SUPERVISE_CONTAINER_PYTHON_PATH_H

#include "host/jobdir/jobdir.h"

/*
 * Adds the option to `podman run` or `docker run`, and leaves any other command alone. Call it in
 * the process that will execute `*cmd` with `env`. It blocks while podman pulls a missing image.
 */
void container_add_python_path(const struct jobdir_spec *s, char *const *env, char ***cmd);

#endif
