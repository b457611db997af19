/*
 * evaluate.h - how a card and each of its slices are, by what was told of them. Pure.
 *
 * As small as the fault: what names a slice and keeps to it costs that slice alone, and
 * the card goes on with the others till it is empty. What a program did wrong costs
 * nobody anything, unless three people met it on one part within a day.
 *
 *     struct health card, slices[8];
 *     struct health_input s = { .card = c, .faults = list, .fault_count = n, .now_wall_us = … };
 *     health_evaluate(&s, &card, slices);
 *     if (health_cleared_by(&card) == CLEARED_BY_RESET)
 *         …
 */
#ifndef DIVVY_CORE_HEALTH_EVALUATE_H
#define DIVVY_CORE_HEALTH_EVALUATE_H

#include "core/gpu/health.h"

#define HEALTH_SUSPECT_USERS                                                                       \
    3u /* so many met a program's fault on one part in a day: it is suspect */
#define HEALTH_THROTTLE_MIN_US                                                                     \
    (10 * CLOCK_SECOND) /* heat or a brake that is over sooner costs nothing */
#define HEALTH_MASS_FAILURE_WINDOW_US                                                              \
    (10 * CLOCK_MINUTE) /* cards that fall ill within this time do so at once */

struct health_fault {
    struct fault fault;
    uid_t uid;       /* whose program ran there; (uid_t)-1: nobody's that is known */
    bool slice_gone; /* the slice that it names is not there any more */
};

/* All that counts now: what happened and was not cleared, and what the card says (indicators.h). */
struct health_input {
    const struct gpu *gpu;
    const struct health_fault *faults; /* by time */
    size_t fault_count;
    int64_t now_wall_us;
};

/* `ret_slices` has room for all of the card's, in their order. */
void health_evaluate(const struct health_input *s, struct health *ret_gpu,
                     struct health *ret_slices);

/* Does it count until something clears it? A program's fault does for a day. */
bool health_fault_persists(const struct fault *f);
/* Is it over when the card was reset? */
bool health_fault_ends_with_reset(const struct fault *f);

/* Whether this recovery action (enum gpu_recovery) takes a GPU out of service. */
bool health_recovery_disables(uint64_t action);

enum health_cleared {
    CLEARED_BY_ITSELF = 0, /* as soon as its sign is gone */
    CLEARED_BY_RESET,
    CLEARED_BY_REBOOT,
    CLEARED_BY_OPERATOR,
};

/* The least that clears it; a person always can. */
enum health_cleared health_cleared_by(const struct health *h);

/*
 * May one more card be taken out? `others` were within HEALTH_MASS_FAILURE_WINDOW_US, of `cards`. The first
 * always; when more than a third would go at once, it is less likely that the cards are ill.
 */
bool health_may_quarantine(size_t others, size_t gpus);
/* Whether no job can run after this fault, so that the limit above does not apply. */
bool health_fault_is_conclusive(const struct fault *f);

/* Are these two reports of one event, as the driver and the kernel's log tell it? */
bool health_same_event(const struct fault *a, const struct fault *b);

#endif
