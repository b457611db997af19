/*
 * health.h - GPU fault reporting, quarantine and recovery.
 *
 * Faults (XIDs) come from the driver and the kernel log, and health indicators with each snapshot.
 * All are saved in the database, with the job that was running there. A persistent fault counts
 * until a reset or an operator clears it. The health of a GPU and its slices is derived from these
 * records (core/health/evaluate.h), so it survives a restart.
 *
 *     unhealthy GPU or slice     accepts no new jobs; running jobs continue
 *     many GPUs fail within      at most a third are quarantined, but always the first, and an
 *     ten minutes                operator decides about the others (`divvy health`)
 *     health: {resets: on}       an idle GPU that needs a reset is reset automatically
 *     successful reset           the GPU accepts jobs again
 *
 * cuda_check.h adds a check that CUDA starts.
 *
 * The queue, layouts and maintenance see the result in the inventory (health_mark).
 */
#ifndef DIVVY_DAEMON_HEALTH_HEALTH_H
#define DIVVY_DAEMON_HEALTH_HEALTH_H

#include <jansson.h>

#include "core/gpu/health.h"

struct api_caller;
struct api_request;
struct daemon;
struct err;
struct health_request;
struct health_tracker;
struct config_warnings;

int health_load(struct daemon *d, struct err *e);
void health_done(struct daemon *d);

/*
 * Carry the health records across the reload after a failed commit. An XID is reported only once,
 * so unsaved ones are kept and written when the database is writable again.
 */
struct health_tracker *health_detach(struct daemon *d);
void health_restore(struct daemon *d, struct health_tracker *take);

/* Records a fault. One that both the driver and the kernel log report counts once. */
void health_fault(struct daemon *d, const struct fault *f);
/* A fatal NVSwitch error (SXid); it is recorded for every GPU, because it names none. */
void health_nvswitch_fault(struct daemon *d, uint64_t number);
/* The kernel log position up to which faults have been recorded in this boot. */
uint64_t health_kmsg_position(const struct daemon *d);
/* After a snapshot: evaluates the health indicators of all GPUs. */
void health_snapshot(struct daemon *d);
/* Sets the health of GPUs and slices in a new inventory, and quarantines unhealthy GPUs. */
void health_mark(struct daemon *d);
/* Resets idle GPUs that need it, if automatic resets are enabled. */
void health_tick(struct daemon *d);
/* Clears the faults that a reset cures. `how` is recorded: "a reset", "maintenance". */
void health_was_reset(struct daemon *d, const char *gpu_uuid, const char *how);
/* Clears all faults and the quarantine, because operator `who` declares the GPU healthy. */
void health_clear(struct daemon *d, const char *gpu_uuid, const char *who);

/* Like health_clear, for an unhealthy gpuN that an operator assigns to pool queue. */
void health_return_to_service(struct daemon *d, uint32_t ordinal, const char *who);

/*
 * Adds a warning for each unhealthy GPU whose quarantine awaits an operator's decision, and for
 * each failure of the CUDA check.
 */
void health_add_warnings(const struct daemon *d, struct config_warnings *ret);

#endif
