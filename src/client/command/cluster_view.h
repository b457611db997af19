/*
 * cluster_view.h - decides whether `divvy gpus`, `top` and `web` show a whole Slurm cluster.
 */
#ifndef DIVVY_CLIENT_COMMAND_CLUSTER_VIEW_H
#define DIVVY_CLIENT_COMMAND_CLUSTER_VIEW_H

#include "base/file.h"
#include "base/paths.h"
#include "client/command/subcommand.h"
#include "config/cluster_key.h"

/* With `cluster: slurm`, on a machine without divvyd. A GPU node keeps showing its own GPUs. */
static inline bool cluster_view_applies(const struct session *s)
{
    auto_free char *root = client_root(s->root);
    return !file_exists_under(root, PATH_DAEMON_SOCKET) && cluster_key_read(root, NULL) > 0;
}

#endif
