/*
 * cluster_view.h - decides whether `divvy gpus`, `top` and `web` show a whole Slurm cluster.
 *
 * A command decides once. If it then runs `divvy gpus`, it passes CLUSTER_VIEW_OPTION, so that the
 * child cannot decide otherwise.
 */
#ifndef DIVVY_CLIENT_COMMAND_CLUSTER_VIEW_H
#define DIVVY_CLIENT_COMMAND_CLUSTER_VIEW_H

#include "base/location/id_prefix.h"
#include "client/command/cluster.h"
#include "config/cluster_key.h"

#define CLUSTER_VIEW_OPTION "slurm-nodes" /* a hidden option of `divvy gpus` */

/*
 * With `cluster: slurm`, unless this server has a queue of its own. The socket's file proves
 * nothing, because a stopped divvyd leaves it behind.
 */
static inline bool cluster_view_applies(const struct session *s)
{
    auto_free char *root = client_root(s->root);
    return cluster_key_read(root, NULL) > 0 && cluster_role_of(root) != CLUSTER_ROLE_OWN_QUEUE;
}

/*
 * For `gpus` and `profiles`, whose output describes one server: on a GPU node, programs
 * and `divvy --host` keep getting that node's.
 */
static inline bool cluster_view_replaces_node(const struct session *s)
{
    auto_free char *root = client_root(s->root);
    if (cluster_key_read(root, NULL) <= 0)
        return false;
    enum cluster_role role = cluster_role_of(root);
    bool for_person = s->screen.tty && !s->json && !id_prefix_server();
    return role == CLUSTER_ROLE_LOGIN || (role == CLUSTER_ROLE_NODE && for_person);
}

#endif
