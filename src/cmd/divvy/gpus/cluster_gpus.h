/*
 * cluster_gpus.h - `divvy gpus` on a login node: the GPUs of all Slurm nodes.
 *
 * They come from the nodes' summaries (slurm/conf/node_summary.h), with the users and names of the
 * jobs that squeue shows to the caller. The JSON is an object keyed by node, as with --host. Each has
 * `node_state`, and `error` or an inventory. Nothing is free on a `stale` or `out_of_service` node.
 */
#ifndef DIVVY_CMD_DIVVY_GPUS_CLUSTER_GPUS_H
#define DIVVY_CMD_DIVVY_GPUS_CLUSTER_GPUS_H

#include "client/command/subcommand.h"
#include "client/render/gpus_view.h"

/* Returns the exit status. A silent node is no failure. */
int cluster_gpus_print(const struct session *s, const struct gpus_view_options *look,
                       bool only_free);

#endif
