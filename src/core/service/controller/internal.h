/*
 * internal.h - the parts of controller_next. Include it only within controller/.
 */
#ifndef DIVVY_CORE_SERVICE_CONTROLLER_INTERNAL_H
#define DIVVY_CORE_SERVICE_CONTROLLER_INTERNAL_H

#include "core/service/controller/controller.h"

struct decision {
    const struct controller_state *state;
    const struct service_goal *goal;
    int64_t now_us;
    int64_t wake_us; /* the earliest time that decision_due found to be in the future */
    struct service_step step;
};

#define EACH_REPLICA(r, s)                                                                         \
    for (struct replica * (r) = (s)->replicas; (r) && (r) < (s)->replicas + (s)->count; (r)++)

/* True if the time has come. Otherwise the controller asks to be called then. */
static inline bool decision_due(struct decision *d, int64_t at_us)
{
    if (at_us > d->now_us && at_us < d->wake_us)
        d->wake_us = at_us;
    return at_us <= d->now_us;
}

/* Chooses the step. Returns true, as do the functions below when they have chosen one. */
static inline bool decide(struct decision *d, enum service_step_kind kind, struct replica *r,
                          enum replica_cause cause)
{
    d->step = (struct service_step){ .kind = kind, .replica = r, .cause = cause };
    return true;
}

/* lifecycle.c: follows one record's job and checks. */
bool decide_lifecycle(struct decision *d, struct replica *r);
/* new_replicas.c: holds or releases an update for its requests, and ends the trial. */
bool decide_verdict(struct decision *d);
/* controller_awaited_replica. While there is one, no old replica is given up for the update. */
const struct replica *update_awaited_replica(struct decision *d);
/* rollout.c: how many replicas there are, of which version, and where. */
bool decide_rollout(struct decision *d);
/* rollout.c: the second half of a relocation, before which nothing else is decided. */
bool decide_return(struct decision *d);
/* True if it keeps its part in a trial while it starts again. */
static inline bool replica_returns(const struct controller_state *s, const struct replica *r)
{
    return s->trial && r->returning;
}
/* sleep.c */
bool decide_sleep(struct decision *d);
/* True if nothing but its requests keeps the service awake. */
bool sleep_is_allowed(const struct controller_state *s, const struct service_goal *goal);
/* True if the service may yield although it is in use. */
bool sleep_may_interrupt(struct decision *d, const struct controller_state *s);
/* True if a replica whose back-off is over is to wait for a request. */
bool sleep_defers_retry(const struct decision *d, const struct replica *r);
/* INT64_MAX: it is in use. */
int64_t sleep_idle_since_us(const struct controller_state *s);

#endif
