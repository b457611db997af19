/*
 * blockers.h - obstacles to reconfiguring a GPU.
 *
 * A monitor that has a GPU open prevents a MIG mode change, and a reconfiguration can fail on one
 * GPU for other reasons. Either is recorded here, and blockers_mark flags it in the inventory. The
 * planner then picks another GPU, and the blocked one keeps serving in its current layout. A
 * blocker clears by itself:
 *
 *     a process has the GPU open    when it closes the GPU; only that process is polled
 *     any other failure             the change is retried after 5 s, 10 s, 20 s and so on,
 *                                   up to 10 minutes, until it succeeds
 *
 * While a blocker lasts longer than a few seconds, requests for memory get the whole GPU
 * (inventory_mig_mode_is_fixed). After a change that is not permitted or not supported, and where
 * the snapshot shows an obstacle (enum mig_obstacle), only requests for a slice try again.
 *
 * With mode_services.h, a blocking process is found only after the services were stopped and may be
 * one of them, so the change is also retried with backoff. Blockers are not saved across restarts.
 */
#ifndef DIVVY_DAEMON_RECONFIG_BLOCKERS_H
#define DIVVY_DAEMON_RECONFIG_BLOCKERS_H

#include "base/parse/config_warning.h"
#include "host/apply/apply.h"

struct daemon;

/* What cannot be changed on the GPU. */
enum blocker_scope {
    BLOCKER_MIG_MODE = 0, /* its MIG mode; slices can still be created if MIG is on */
    BLOCKER_SLICE,        /* one GPU instance, which cannot be destroyed */
    BLOCKER_WHOLE_GPU,    /* anything */
    BLOCKER_PENDING_MODE, /* nothing; it times the wait for a reset that enables MIG */
};

/* The scope implied by a step that failed with `code`. */
enum blocker_scope blocker_scope_of(const struct mig_step *failed, int code);
/* The retry delay after this many consecutive failures (1 or more). */
int64_t blocker_backoff_us(uint32_t failures);

void blockers_done(struct daemon *d);

/*
 * Before starting a plan, looks for processes that have a GPU open whose MIG mode it changes.
 * Returns true if there is one: the blocker is recorded, and the caller must plan again.
 */
bool blockers_check_plan(struct daemon *d, const struct plan *p);
/* The same without a plan, for a GPU whose other MIG mode is offered in advance. */
void blockers_check_gpu(struct daemon *d, const char *uuid);
/* Blocks the GPU of a plan that failed and was rolled back. */
void blockers_on_plan_failed(struct daemon *d, const struct apply *a);
/* Clears the blockers that a completed plan has overcome. */
void blockers_on_plan_done(struct daemon *d, const struct plan *done);
/* Flags the blocked GPUs and slices in the inventory. */
void blockers_mark(struct daemon *d);
/* For `divvy status`: names each process that has blocked a mode change for some seconds. */
void blockers_add_warnings(const struct daemon *d, struct config_warnings *ret);
/* A warning if the GPU's mode needs MIG changes that will fail, or NULL. Free it. */
char *blockers_advice(struct daemon *d, uint32_t ordinal);

#endif
