/*
 * Judges the new replicas of an update by their clients' requests, since a broken version can pass
 * every check. The update waits while a new replica fails requests and the old ones fail none. If
 * that lasts, the replica is rejected, which stops the update until it has served a request.
 *
 * A rejected replica keeps running. The endpoint avoids it, and tries a request on it at times.
 */
#include "core/service/controller/internal.h"

#include "base/macros.h"

/* A busy service gives a new replica its loading time, within these bounds, to get a request. */
#define FIRST_REQUEST_MIN_US (2 * CLOCK_SECOND)
#define FIRST_REQUEST_MAX_US CLOCK_MINUTE
/* One client's bad requests may have reached only this replica. It gets another after 10 s. */
#define REJECT_AFTER_US (15 * CLOCK_SECOND)

static bool is_new(const struct controller_state *s, const struct replica *r)
{
    return replica_is_active(r) && r->version == s->version;
}

/* One that an earlier update has left behind, and that was rejected, is no standard. */
static bool is_old(const struct controller_state *s, const struct replica *r)
{
    return replica_is_active(r) && r->version != s->version && r->state == REPLICA_READY &&
           !r->rejected;
}

static bool fails_likewise(const struct replica *old, const struct replica *r)
{
    if (r->seen.probe_failures)
        return old->seen.probe_failures;
    return old->seen.failing_us || old->seen.failed_us >= r->ready_us;
}

/* True if old replicas are ready, and none of them fails as this one does. */
static bool old_ones_work(const struct controller_state *s, const struct replica *r)
{
    bool any = false;
    EACH_REPLICA (old, s) {
        if (is_old(s, old) && fails_likewise(old, r))
            return false;
        any = any || is_old(s, old);
    }
    return any;
}

static bool expects_first_request(struct decision *d, const struct replica *r)
{
    int64_t used_us = 0;
    EACH_REPLICA (old, d->state)
        if (is_old(d->state, old))
            used_us = MAX_OF(used_us, old->seen.served_us);
    int64_t patience_us = MIN_OF(r->load_us, FIRST_REQUEST_MAX_US);
    patience_us = MAX_OF(patience_us, FIRST_REQUEST_MIN_US);
    return used_us && !decision_due(d, MIN_OF(used_us, r->ready_us) + patience_us);
}

static bool is_in_doubt(struct decision *d, const struct replica *r)
{
    if (r->state != REPLICA_READY || !old_ones_work(d->state, r))
        return false;
    if (r->seen.failing_us)
        return true;
    if (r->seen.served_us)
        return false;
    if (r->seen.failed_us)
        return !decision_due(d, r->seen.failed_us + FIRST_REQUEST_MAX_US);
    return expects_first_request(d, r);
}

bool update_awaits_requests(struct decision *d)
{
    if (!controller_is_updating(d->state))
        return false;
    EACH_REPLICA (r, d->state)
        if (is_new(d->state, r) && (r->rejected || is_in_doubt(d, r)))
            return true;
    return false;
}

/* An open request may be the one that succeeds. */
static bool keeps_failing(struct decision *d, const struct replica *r)
{
    if (!r->seen.failing_us)
        return false;
    if (r->seen.probe_failures)
        return true;
    return !r->seen.open && decision_due(d, r->seen.failing_us + REJECT_AFTER_US);
}

bool decide_verdict(struct decision *d, struct replica *r)
{
    bool serves = r->seen.served_us > r->seen.failed_us && !r->seen.failing_us;
    if (r->rejected)
        return serves && decide(d, STEP_ACCEPT, r, CAUSE_NONE);
    bool is_broken = is_new(d->state, r) && old_ones_work(d->state, r) && keeps_failing(d, r);
    return is_broken && decide(d, STEP_REJECT, r, CAUSE_NONE);
}
