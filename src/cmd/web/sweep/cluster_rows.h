/*
 * cluster_rows.h - one row for each array or batch file, in the queue of several servers.
 *
 * That queue is the output of `divvy queue --json`, which lists every task. As in divvyd's lists
 * with `sweeps=true`, a sweep's first job stands for it, and gets the key "sweep":
 *
 *     {"id": 41, "tasks": 9, "words": {"waiting": 7, "running": 2}}
 */
#ifndef DIVVY_CMD_WEB_SWEEP_CLUSTER_ROWS_H
#define DIVVY_CMD_WEB_SWEEP_CLUSTER_ROWS_H

#include <jansson.h>

/* `queue` is a list of jobs, or has such a list for each server. */
void cluster_rows_fold(json_t *queue);

#endif
