/*
 * Scaling, rolling updates and moves: which replicas start, and which ones leave.
 *
 * Updates and moves start a successor with the same number, and the old replica drains once that is
 * ready. Otherwise:
 *
 *                      the successor finds no room           the successor fails
 *     update           the old one drains, if that helps     the update stops; it is retried
 *     MOVE_SOON        the old one drains                    the old one drains
 *     MOVE_IF_ROOM     both wait                             it is retried
 *
 * An update stops no working replica for a successor that has failed before; a restart of the
 * service begins such an update again.
 *
 * A new spec is on trial until a replica has become ready with it and has passed the comparison of
 * new_replicas.c, and again while one is held. Meanwhile other replicas restart with the previous
 * spec, and the service does not sleep. A further update replaces the spec on trial, so `undo`
 * returns to the one that worked.
 *
 * A trial outlasts the loss of a GPU. A replica that can have no successor of its own version is
 * *relocated*: it leaves, and a new record takes its part at once. If an old one then finds no room,
 * a held one is relocated too, which puts it behind that one in the queue.
 */
#include "core/service/controller/internal.h"

/* It has not failed, but the queue has no room for it. This may last, so nothing waits for it. */
static bool is_parked(const struct replica *r)
{
    return r->state == REPLICA_WAITING && r->seen.no_room && !r->failures && !r->replacement;
}

/* While a version is on trial, only one replica tries it. */
static uint32_t version_for(const struct controller_state *s, uint32_t number)
{
    bool tried_elsewhere = false;
    EACH_REPLICA (r, s) {
        if (!replica_is_active(r) || r->version != s->version)
            continue;
        if (r->number == number)
            return s->version;
        tried_elsewhere = tried_elsewhere || !is_parked(r) || r->held || r->returning;
    }
    return s->trial && tried_elsewhere ? s->previous_version : s->version;
}

static bool is_outdated(const struct controller_state *s, const struct replica *r)
{
    uint32_t version = version_for(s, r->number);
    return version == s->version && r->version != version && !replica_returns(s, r);
}

static bool start(struct decision *d, uint32_t number, struct replica *again,
                  enum replica_cause cause)
{
    const struct controller_state *s = d->state;
    (void)decide(d, STEP_START, again, cause); /* always true */
    d->step.number = number;
    d->step.version = number == REPLICA_ENDPOINT ? s->endpoint_version : version_for(s, number);
    if (again && !again->successor && again->version != s->version && s->trial &&
        (again->returning || replica_partner(s, again)))
        d->step.version = s->previous_version; /* its successor is the one on trial */
    d->step.successor = again ? again->successor : cause != CAUSE_SCALE;
    return true;
}

static bool retire(struct decision *d, struct replica *r, enum replica_cause cause)
{
    bool drains = replica_has_loaded(r) && r->number != REPLICA_ENDPOINT;
    return decide(d, drains ? STEP_DRAIN : r->job_id ? STEP_STOP : STEP_FORGET, r, cause);
}

/* ---- relocating ---- */

/* A held replica that a correction has left behind is not wanted back. */
static bool may_relocate(const struct controller_state *s, const struct replica *r)
{
    const struct replica *partner = replica_partner(s, r);
    bool is_new = r->version == s->version;
    if (!s->trial || !r->job_id || (r->held && !is_new))
        return false;
    return !partner || (partner->version == s->version) != is_new;
}

static bool relocate(struct decision *d, struct replica *r)
{
    (void)retire(d, r, CAUSE_MOVE); /* always true */
    d->step.returns = true;
    return true;
}

/* For a replica that cannot wait for a successor. */
static bool leave_gpu(struct decision *d, struct replica *r)
{
    return may_relocate(d->state, r) ? relocate(d, r) : retire(d, r, CAUSE_MOVE);
}

bool decide_return(struct decision *d)
{
    const struct controller_state *s = d->state;
    EACH_REPLICA (r, s) {
        if (!replica_is_leaving(r) || !r->returning)
            continue;
        bool is_new = r->version == s->version;
        (void)start(d, r->number, NULL, CAUSE_MOVE); /* always true */
        d->step.version = is_new ? s->version : s->previous_version;
        d->step.successor = is_new && replica_partner(s, r);
        return true;
    }
    return false;
}

/* ---- scaling ---- */

/* The lowest goes first: what does not serve, then what leaves anyway, then one on the fullest GPU. */
static int worth(const struct controller_state *s, const struct replica *r)
{
    if (r->held)
        return 0;
    if (r->state != REPLICA_READY)
        return r->state == REPLICA_UNREADY ? 2 : r->state == REPLICA_LOADING ? 1 : 0;
    if (s->trial && r->version == s->version)
        return 2;
    if (r->seen.move || r->version != s->version)
        return 3;
    return 4 + (int)(s->count - replica_gpu_mates(s, r));
}

static struct replica *least_needed(const struct controller_state *s)
{
    struct replica *least = NULL;
    EACH_REPLICA (r, s) {
        if (!replica_is_active(r))
            continue;
        int order = least ? worth(s, r) - worth(s, least) : -1;
        if (order < 0 || (order == 0 && r->serial > least->serial))
            least = r;
    }
    return least;
}

static bool number_is_taken(const struct controller_state *s, uint32_t number)
{
    EACH_REPLICA (r, s)
        if (r->number == number && replica_is_active(r))
            return true;
    return false;
}

static bool decide_count(struct decision *d)
{
    const struct controller_state *s = d->state;
    bool asleep = s->sleep == SLEEP_ASLEEP;
    uint32_t wanted = asleep ? 0 : d->goal->replicas, have = 0, number = 1;
    EACH_REPLICA (r, s)
        have += replica_is_active(r) && !r->successor;
    if (have > wanted)
        return retire(d, least_needed(s),
                      !asleep       ? CAUSE_SCALE
                      : s->yielding ? CAUSE_YIELD
                                    : CAUSE_SLEEP);
    while (number_is_taken(s, number))
        number++;
    return have < wanted && !(have && d->goal->holds_back) && start(d, number, NULL, CAUSE_SCALE);
}

/* The last ready replica leaves only by sleep, during which new requests are held. */
static bool decide_yield(struct decision *d)
{
    EACH_REPLICA (r, d->state)
        if (replica_is_active(r) && r->seen.yields &&
            controller_state_count(d->state, REPLICA_READY) > (r->state == REPLICA_READY))
            return retire(d, r, CAUSE_YIELD);
    return false;
}

/* ---- replacing ---- */

/*
 * True while another replica than `except` is on its way in or out. Updates wait for it, unless it
 * drains with open requests, which can take an hour.
 */
static bool is_changing(const struct controller_state *s, const struct replica *except)
{
    EACH_REPLICA (r, s) {
        bool waits_for_room = r->successor && r->state == REPLICA_WAITING && r->seen.no_room &&
                              !r->failures &&
                              (except || replica_partner(s, r)->version == s->version);
        bool may_last =
            is_parked(r) || waits_for_room || (r->state == REPLICA_DRAINING && r->seen.open);
        if (r == except || r->number == REPLICA_ENDPOINT || may_last)
            continue;
        if (!replica_has_loaded(r) || (r->state == REPLICA_UNREADY && r->version == s->version))
            return true;
    }
    return false;
}

static bool has_no_room(struct decision *d, const struct replica *r)
{
    return r->state == REPLICA_WAITING && r->seen.no_room &&
           decision_due(d, r->since_us + ROOM_WAIT_US);
}

bool controller_awaits_drain(const struct controller_state *s, const struct replica *old)
{
    EACH_REPLICA (r, s)
        if (r->state == REPLICA_DRAINING && r->version == old->version)
            return true;
    return false;
}

static bool awaits_old_replica(const struct controller_state *s)
{
    EACH_REPLICA (r, s)
        if (replica_is_active(r) && r->version != s->version && replica_returns(s, r))
            return true;
    return false;
}

static bool may_make_room(const struct controller_state *s, const struct replica *old,
                          const struct replica *successor)
{
    if (successor->version != s->version || old->version == s->version || successor->failures)
        return false;
    if (old->seen.irreplaceable || is_changing(s, successor) || awaits_old_replica(s))
        return false;
    if (controller_awaits_drain(s, old) && !old->held)
        return false;
    return s->gap || controller_only_ready(s) != old;
}

/* An earlier new replica may have failed while this one loaded. One without room may need the old one's. */
static bool new_version_is_failing(const struct controller_state *s)
{
    EACH_REPLICA (r, s) {
        bool restarts = r->failed || (r->failures && !replica_has_loaded(r) && !r->seen.no_room);
        if (replica_is_active(r) && r->version == s->version &&
            (restarts || r->state == REPLICA_UNREADY))
            return controller_is_judging(s);
    }
    return false;
}

static bool must_leave(const struct replica *r)
{
    return r->seen.move >= MOVE_SOON;
}

static bool keeps_old_version(struct decision *d, const struct replica *old,
                              const struct replica *successor)
{
    if (old->version == successor->version || must_leave(old) || must_leave(successor))
        return false;
    bool both_serve = old->state == REPLICA_READY && successor->state == REPLICA_READY;
    return !old->held &&
           (update_awaited_replica(d) || (both_serve && new_version_is_failing(d->state)));
}

static bool decide_pair(struct decision *d, struct replica *old, struct replica *successor)
{
    const struct controller_state *s = d->state;
    enum replica_cause cause = old->seen.move ? CAUSE_MOVE : CAUSE_UPDATE;
    if (successor->version != version_for(s, old->number))
        return retire(d, successor, CAUSE_UPDATE);
    if (must_leave(old) && may_relocate(s, old))
        return relocate(d, old);
    if (must_leave(successor) && may_relocate(s, successor))
        return relocate(d, successor);
    if (keeps_old_version(d, old, successor))
        return false;
    if (successor->state == REPLICA_READY)
        return retire(d, old, cause);
    if (successor->seen.move || (!old->seen.move && old->version == successor->version))
        return retire(d, successor, CAUSE_MOVE);
    if (!replica_has_loaded(old))
        return !successor->failures && !replica_returns(s, old) && retire(d, old, cause);
    if (old->seen.move == MOVE_SOON && (successor->failures || has_no_room(d, successor)))
        return retire(d, old, cause);
    return may_make_room(s, old, successor) && has_no_room(d, successor) && retire(d, old, cause);
}

static bool decide_incumbent(struct decision *d, struct replica *r)
{
    struct replica *successor = replica_partner(d->state, r);
    bool loaded = replica_has_loaded(r);
    if (r->seen.move == MOVE_NOW || (r->seen.move && r->state == REPLICA_LOADING))
        return leave_gpu(d, r);
    if (successor)
        return decide_pair(d, r, successor);
    if (!loaded && is_outdated(d->state, r))
        return retire(d, r, CAUSE_UPDATE);
    return loaded && r->seen.move && start(d, r->number, NULL, CAUSE_MOVE);
}

/* Only one that was queued before `old` does so, so it loads once in vain at most. */
static bool decide_held_makes_room(struct decision *d, const struct replica *old)
{
    const struct controller_state *s = d->state;
    if (old->version == s->version || !replica_returns(s, old) || !replica_is_active(old))
        return false;
    EACH_REPLICA (r, s) {
        bool is_ahead = r->held && replica_is_active(r) && !r->failed && r->serial < old->serial;
        if (is_ahead && may_relocate(s, r) && has_no_room(d, old))
            return relocate(d, r);
    }
    return false;
}

static bool awaits_update(const struct controller_state *s, const struct replica *r)
{
    return replica_is_active(r) && replica_has_loaded(r) && is_outdated(s, r) &&
           !replica_partner(s, r);
}

static bool goes_first(const struct controller_state *s, const struct replica *r)
{
    bool is_unproven = r->held || (s->trial && r->version > s->previous_version);
    return r->state == REPLICA_UNREADY || is_unproven;
}

/*
 * A correction begins with the version that it corrects. With affinity, the busiest one's clients
 * try the new version while another old replica remains.
 */
static bool goes_before(const struct decision *d, const struct replica *r,
                        const struct replica *other)
{
    if (goes_first(d->state, r) || goes_first(d->state, other))
        return goes_first(d->state, r);
    if (r->version != other->version)
        return r->version > other->version;
    return d->goal->affinity && r->seen.outcomes.ended > other->seen.outcomes.ended;
}

static bool decide_update(struct decision *d)
{
    const struct controller_state *s = d->state;
    struct replica *next = NULL;
    EACH_REPLICA (r, s)
        if (awaits_update(s, r) && (!next || goes_before(d, r, next)))
            next = r;
    if (!next || is_changing(s, NULL) || update_awaited_replica(d))
        return false;
    return start(d, next->number, NULL, CAUSE_UPDATE);
}

/* ---- the endpoint ---- */

static bool decide_endpoint(struct decision *d)
{
    struct replica *r = controller_state_endpoint(d->state);
    if (!r || replica_is_leaving(r)) /* it frees the port at once, and completes its requests */
        return d->goal->endpoint && start(d, REPLICA_ENDPOINT, NULL, CAUSE_SCALE);
    if (r->version != d->state->endpoint_version || d->goal->endpoint_removed)
        return retire(d, r, CAUSE_UPDATE);
    return !d->goal->endpoint && d->state->count == 1 && retire(d, r, CAUSE_SCALE);
}

bool decide_rollout(struct decision *d)
{
    if (decide_endpoint(d) || decide_count(d) || decide_yield(d))
        return true;
    EACH_REPLICA (r, d->state)
        if (replica_is_active(r) && !r->successor && decide_incumbent(d, r))
            return true;
    EACH_REPLICA (r, d->state)
        if (decide_held_makes_room(d, r))
            return true;
    EACH_REPLICA (r, d->state)
        if (r->state == REPLICA_BACKOFF && decision_due(d, r->retry_us) &&
            !sleep_defers_retry(d, r))
            return start(d, r->number, r, r->cause);
    return d->state->sleep == SLEEP_AWAKE && decide_update(d);
}
