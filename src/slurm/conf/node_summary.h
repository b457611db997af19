/*
 * node_summary.h - a node's GPUs as a short text for Slurm's node field Extra.
 *
 * The text is {"divvy":INVENTORY}, where INVENTORY has the members of GET /v1/inventory that the
 * cluster view draws. It is JSON, as Slurm requires with extra_constraints. Everyone who sees the
 * node can read it, so it names no user, job name or process: a holder is a Slurm job ID at most,
 * and the reader looks that up in the queue that Slurm shows to them.
 *
 * Slurm allocates plain GPUs itself, so no job is their holder. The view lists a job on such a GPU,
 * but does not draw the job on that GPU.
 *
 * Pure.
 */
#ifndef DIVVY_SLURM_CONF_NODE_SUMMARY_H
#define DIVVY_SLURM_CONF_NODE_SUMMARY_H

#include "base/parse/json_fields.h"
#include "core/gpu/inventory.h"

#define SLURM_SUMMARY_REFRESH_US (30 * CLOCK_SECOND) /* of the measurements */
#define SLURM_SUMMARY_STALE_US (3 * SLURM_SUMMARY_REFRESH_US)
#define SLURM_SUMMARY_NODES_MAX 64u /* larger sites publish none */

/*
 * `leases` is the response of GET /v1/leases, or NULL to omit the job IDs. Without `measurements`,
 * the text changes only when an allocation or a state does. Whole GPUs and shares can be free only
 * with `all_requests`. Caller frees.
 */
char *slurm_summary_write(const struct inventory *inv, json_t *leases, bool all_requests,
                          bool measurements);

/* Is this value of Extra a summary? Otherwise it is the site's own, unless it is empty. */
bool slurm_summary_is_ours(const char *extra);

/* The inventory in a value of Extra, as a new reference; NULL: it is not a summary. */
json_t *slurm_summary_read(const char *extra);

/* Calls `each` for the holder of each GPU, slice and share of an inventory's JSON. */
void slurm_summary_for_each_holder(json_t *inventory, void (*each)(json_t *holder, void *arg),
                                   void *arg);

#endif
