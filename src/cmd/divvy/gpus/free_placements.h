/* free_placements.h - `divvy gpus --free`: lists what a job could get now. */
#ifndef DIVVY_CMD_DIVVY_GPUS_FREE_PLACEMENTS_H
#define DIVVY_CMD_DIVVY_GPUS_FREE_PLACEMENTS_H

#include "client/command/subcommand.h"

/* Returns an exit status. */
int gpus_print_free(const struct session *s);
/* Likewise for the JSON of cluster_gpus.h. */
int gpus_print_free_on_nodes(const struct session *s, json_t *nodes);

#endif
