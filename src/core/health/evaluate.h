/*
 * evaluate.h - computes the health of a GPU and its slices from their faults. Does no I/O.
 *
 * A fault that is confined to a slice disables only that slice; the others stay in service until
 * the GPU is empty. A fault caused by a program has no effect, unless three users have one on the
 * same GPU or slice within a day.
 *
 *     struct health gpu, slices[8];
 *     struct health_input s = { .gpu = c, .faults = list, .fault_count = n, .now_wall_us = … };
 *     health_evaluate(&s, &gpu, slices);
 *     if (health_cleared_by(&gpu) == CLEARED_BY_RESET)
 *         …
 *
 * A pending row remapping or page retirement makes the GPU degraded.
 */
#ifndef DIVVY_CORE_HEALTH_EVALUATE_H
#define DIVVY_CORE_HEALTH_EVALUATE_H

#include "core/gpu/health.h"

#define HEALTH_SUSPECT_USERS 3u /* users with program faults in a day that make a device suspect */
#define HEALTH_THROTTLE_MIN_US                                                                     \
    (10 * CLOCK_SECOND) /* shorter thermal or power throttling is ignored */
#define HEALTH_MASS_FAILURE_WINDOW_US                                                              \
    (10 * CLOCK_MINUTE) /* failures within this time count as simultaneous */

struct health_fault {
    struct fault fault;
    uid_t uid;       /* the user whose program ran there; (uid_t)-1: unknown */
    bool slice_gone; /* the slice that it names no longer exists */
};

/* A GPU's active faults: uncleared events and current indicators (indicator_faults.h). */
struct health_input {
    const struct gpu *gpu;
    const struct health_fault *faults; /* in chronological order */
    size_t fault_count;
    int64_t now_wall_us;
};

/* `ret_slices` must have one entry for each slice of the GPU. */
void health_evaluate(const struct health_input *s, struct health *ret_gpu,
                     struct health *ret_slices);

/* True if the fault lasts until it is cleared. Program faults expire after a day instead. */
bool health_fault_persists(const struct fault *f);
/* True if a GPU reset clears the fault. */
bool health_fault_ends_with_reset(const struct fault *f);

/* Whether this recovery action (enum gpu_recovery) takes a GPU out of service. */
bool health_recovery_disables(uint64_t action);

enum health_cleared {
    CLEARED_BY_ITSELF = 0, /* when the indicator clears */
    CLEARED_BY_RESET,
    CLEARED_BY_REBOOT,
    CLEARED_BY_OPERATOR,
};

/* The least drastic action that clears the state. An operator always can. */
enum health_cleared health_cleared_by(const struct health *h);

/*
 * True if one more of `gpus` GPUs may be quarantined, when `others` already were within
 * HEALTH_MASS_FAILURE_WINDOW_US. The first always may. If more than a third fail at once, the cause
 * is probably not the GPUs.
 */
bool health_may_quarantine(size_t others, size_t gpus);
/* Whether no job can run after this fault, so that the limit above does not apply. */
bool health_fault_is_conclusive(const struct fault *f);

/* True if both describe one event, as when the driver and the kernel log each report it. */
bool health_same_event(const struct fault *a, const struct fault *b);

#endif
