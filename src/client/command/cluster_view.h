/*
 * cluster_view.h - decides whether `divvy gpus`, `top` and `web` show a whole Slurm cluster.
 */
#ifndef DIVVY_CLIENT_COMMAND_CLUSTER_VIEW_H
#define DIVVY_CLIENT_COMMAND_CLUSTER_VIEW_H

#include <errno.h>

#include "client/command/subcommand.h"
#include "config/cluster_key.h"

/*
 * With `cluster: slurm`, where no divvyd runs. A GPU node keeps showing its own GPUs. The socket's
 * file proves nothing, because a stopped divvyd leaves it behind.
 */
static inline bool cluster_view_applies(const struct session *s)
{
    auto_free char *root = client_root(s->root);
    AUTO_PTR(client_close) struct client *daemon = NULL;
    struct err e = ERR_INIT;
    return cluster_key_read(root, NULL) > 0 && client_open(root, &daemon, &e) == -EHOSTDOWN;
}

#endif
