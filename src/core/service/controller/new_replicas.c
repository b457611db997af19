/*
 * Judges the new replicas of an update by their clients' requests, since a broken version can pass
 * every check. The old replicas stay:
 *
 *   - while the service is in use, until each new one has a sample. That is 20 requests, or after a
 *     minute one, or none if it was sent none.
 *   - while a new one's rate of failures is more than ten points above theirs. It is then *held*.
 *
 * Both only wait, so chance causes a delay and no verdict. The endpoint counts the requests. Its
 * counts end with it or with the replica's job, so a hold is stored, and ends only with a sample.
 */
#include "core/service/controller/internal.h"

#define SAMPLE_REQUESTS 20u
#define SAMPLE_US CLOCK_MINUTE
#define IN_USE_US CLOCK_MINUTE /* after the last open request */
#define MARGIN_PERCENT 10u

static bool is_new(const struct controller_state *s, const struct replica *r)
{
    return replica_is_active(r) && r->version == s->version;
}

/* A held one that an earlier update has left behind is no standard. */
static bool is_old(const struct controller_state *s, const struct replica *r)
{
    return replica_is_active(r) && r->version != s->version && !r->held;
}

bool controller_is_judging(const struct controller_state *s)
{
    EACH_REPLICA (r, s)
        if (is_old(s, r))
            return !s->unjudged;
    return false;
}

struct request_outcomes controller_old_outcomes(const struct controller_state *s)
{
    struct request_outcomes sum = {};
    EACH_REPLICA (r, s)
        if (is_old(s, r)) {
            sum.ended += r->seen.outcomes.ended;
            sum.failed += r->seen.outcomes.failed;
        }
    return sum;
}

static bool has_standard(const struct controller_state *s)
{
    EACH_REPLICA (r, s)
        if (is_old(s, r) && (r->state == REPLICA_READY || replica_returns(s, r)))
            return !s->unjudged;
    return false;
}

static double failed_percent(struct request_outcomes o)
{
    return o.ended ? 100.0 * o.failed / o.ended : 0;
}

static double tolerated_percent(const struct controller_state *s)
{
    return failed_percent(controller_old_outcomes(s)) + MARGIN_PERCENT;
}

static bool fails_too_often(const struct controller_state *s, const struct replica *r)
{
    return failed_percent(r->seen.outcomes) > tolerated_percent(s);
}

static bool has_sample(struct decision *d, const struct replica *r)
{
    if (r->seen.outcomes.ended >= SAMPLE_REQUESTS)
        return true;
    bool is_enough = r->seen.outcomes.ended || (!r->seen.asked && !r->held);
    return is_enough && decision_due(d, r->ready_us + SAMPLE_US);
}

static bool is_in_use(struct decision *d)
{
    const struct endpoint_observation *seen = &d->state->seen;
    if (seen->open || seen->held)
        return true;
    return seen->used_us && !decision_due(d, seen->used_us + IN_USE_US);
}

/* If the old ones fail nearly everything, as before an `undo`, no sample could keep them. */
static bool awaits_sample(struct decision *d, const struct replica *r)
{
    if (!replica_has_loaded(r) || !has_standard(d->state) || tolerated_percent(d->state) >= 100)
        return false;
    return is_in_use(d) && !has_sample(d, r);
}

const struct replica *update_awaited_replica(struct decision *d)
{
    const struct replica *awaited = NULL;
    EACH_REPLICA (r, d->state) {
        if (is_new(d->state, r) && r->held)
            return r;
        if (is_new(d->state, r) && awaits_sample(d, r))
            awaited = r;
    }
    return awaited;
}

const struct replica *controller_awaited_replica(const struct controller_state *s, int64_t now_us)
{
    return update_awaited_replica(&(struct decision){ .state = s, .now_us = now_us });
}

static bool decide_hold(struct decision *d, struct replica *r)
{
    const struct controller_state *s = d->state;
    bool fails = fails_too_often(s, r);
    if (!r->held)
        return fails && has_standard(s) && decide(d, STEP_HOLD, r, CAUSE_NONE);
    bool has_recovered = replica_has_loaded(r) && !fails && has_sample(d, r);
    return (has_recovered || !controller_is_judging(s)) && decide(d, STEP_RELEASE, r, CAUSE_NONE);
}

bool decide_verdict(struct decision *d)
{
    bool loaded = false;
    EACH_REPLICA (r, d->state) {
        if (!is_new(d->state, r))
            continue;
        if (decide_hold(d, r))
            return true;
        loaded = loaded || replica_has_loaded(r);
    }
    return d->state->trial && loaded && !update_awaited_replica(d) &&
           decide(d, STEP_END_TRIAL, NULL, CAUSE_NONE);
}
