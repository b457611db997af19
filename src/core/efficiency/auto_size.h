/*
 * auto_size.h - the decisions of --gpu-mem auto.
 *
 * A task shares a GPU only if an earlier and a later task of its array were measured on whole GPUs.
 * No task does once a peak exceeds the lowest measured peak by more than the safety margin.
 *
 * A task's request follows from its estimate and the GPUs, so it can be computed again at any time:
 *
 * - If it may share and the load is low, it is the part that right_size.h advises for the smallest
 *   GPU that can be divided so. Then every GPU of a mixed server can run the tasks.
 * - Otherwise it is a whole GPU. Where unmanaged processes or a fixed layout rule that out, it is
 *   the largest allocation that they leave.
 *
 *     estimate = auto_size_after_success(estimate, &allocation, &exit);
 *     job.request = auto_size_request(inv, &job.request, estimate, false);
 *
 * The first tasks start beside unmanaged processes only if these are idle and leave three quarters
 * of a shared GPU. A rerun waits like a request for a whole GPU. It takes a slice of a fixed layout
 * only if no whole GPU is larger.
 */
#ifndef DIVVY_CORE_EFFICIENCY_AUTO_SIZE_H
#define DIVVY_CORE_EFFICIENCY_AUTO_SIZE_H

#include "core/gpu/inventory.h"
#include "core/job/job.h"

/* Above this load, two tasks on a GPU may gain less than a fifth, and each takes far longer. */
#define AUTO_SIZE_LOAD_MAX_PERCENT 66

/* True if the task had only a part of a GPU, so that its peak may be less than it wanted. */
bool auto_size_was_confined(struct gpu_estimate estimate, const struct allocation *had);
/* True if the peak is known and agrees with the measured peaks. */
bool auto_size_matches(struct gpu_estimate estimate, uint64_t peak_bytes);
/* True if the peak exceeds the measurement by more than the margin. */
bool auto_size_is_outgrown(struct gpu_estimate estimate, uint64_t peak_bytes);
/* True if a task that ended with this peak may have adapted to a lack of memory. */
bool auto_size_maybe_short(struct gpu_estimate estimate, const struct allocation *had,
                           uint64_t peak_bytes);

struct gpu_estimate auto_size_after_success(struct gpu_estimate old, const struct allocation *had,
                                            const struct job_exit *x);
/* After running out of memory, the peak is at least the allocation, so the next one is larger. */
struct gpu_estimate auto_size_after_shortage(struct gpu_estimate old, const struct allocation *had,
                                             const struct job_exit *x);

/*
 * Keeps the GPU type, --dedicated and the shim options of `old`. A `rerun` gets any whole GPU
 * that exceeds the peak, or else the one with the most memory.
 */
struct request auto_size_request(const struct inventory *inv, const struct request *old,
                                 struct gpu_estimate estimate, bool rerun);

/* Could a rerun get at least a GiB more than `had_bytes`? */
bool auto_size_has_larger(const struct inventory *inv, const struct request *r, uint64_t had_bytes);

/* Appends the request for tasks of this size as options: "--gpu-mem 7G" or "--gpus 1". */
void auto_size_add_options(struct text *t, const struct inventory *inv, const struct request *old,
                           struct gpu_estimate estimate);

/* A hash of what auto_size_request reads from the inventory. Never 0. */
uint64_t auto_size_inventory_key(const struct inventory *inv);

#endif
