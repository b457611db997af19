/*
 * cluster_state.h - presents several servers to `divvy top` as the responses of one. No I/O.
 *
 * The GPUs of all nodes become one inventory, in which each has the member `node`. Separate servers
 * number their jobs independently, so their GPUs and jobs also get `server`, which items compare.
 * A Slurm job on a plain GPU is listed, but is not drawn on that GPU.
 */
#ifndef DIVVY_CMD_TOP_MODEL_CLUSTER_STATE_H
#define DIVVY_CMD_TOP_MODEL_CLUSTER_STATE_H

#include "cmd/top/model/model.h"

/*
 * `nodes` is the output of `divvy gpus --json` for a cluster or with --host, and `queue` that of
 * `divvy queue --json`. Both are changed. -EINVAL if an inventory cannot be parsed.
 */
int cluster_state_store(struct server_state *s, json_t *nodes, json_t *queue, struct err *e);

/* Provides the selected job, from the lists. */
void cluster_state_select(struct model *m);

#endif
