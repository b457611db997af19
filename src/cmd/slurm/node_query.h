/*
 * node_query.h - this machine, as sinfo and scontrol show it.
 */
#ifndef DIVVY_CMD_SLURM_NODE_QUERY_H
#define DIVVY_CMD_SLURM_NODE_QUERY_H

#include "client/rpc/client.h"
#include "slurm/format/columns.h"

/* Fills `ret`, which is slurm_node_done's. 1: it was told why not. */
int node_query(struct client *c, struct slurm_node *ret);

#endif
