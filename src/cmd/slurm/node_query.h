/*
 * node_query.h - fetches this node's state for sinfo and scontrol.
 */
#ifndef DIVVY_CMD_SLURM_NODE_QUERY_H
#define DIVVY_CMD_SLURM_NODE_QUERY_H

#include "client/rpc/client.h"
#include "slurm/format/columns.h"

/* Fills `ret`; release it with slurm_node_done. On failure, prints the error and returns 1. */
int node_query(struct client *c, struct slurm_node *ret);

#endif
