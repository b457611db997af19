/* Chooses the next step, and records steps and commands in the state. */
#include "core/service/controller/internal.h"

#include <string.h>

#include "base/text.h"

static bool decide_any(struct decision *d)
{
    if (decide_return(d))
        return true;
    EACH_REPLICA (r, d->state)
        if (decide_lifecycle(d, r))
            return true;
    return decide_verdict(d) || decide_sleep(d) || decide_rollout(d);
}

struct service_step controller_next(const struct controller_state *s,
                                    const struct service_goal *goal, int64_t now_us,
                                    int64_t *ret_wake_us)
{
    struct decision d = { .state = s, .goal = goal, .now_us = now_us, .wake_us = INT64_MAX };
    *ret_wake_us = decide_any(&d) ? now_us : d.wake_us;
    return d.step;
}

/* ---- steps ---- */

static void enter(struct replica *r, enum replica_state state, int64_t now_us)
{
    if (r->state != state)
        r->since_us = now_us;
    r->state = state;
}

static int64_t backoff_us(const struct replica *r)
{
    uint32_t delays = r->failures - (r->ready_us ? 1 : 0); /* what has worked restarts at once */
    int64_t us = delays ? BACKOFF_FIRST_US : 0;
    for (uint32_t i = 1; i < delays && us < BACKOFF_MAX_US; i++)
        us *= 2;
    return us < BACKOFF_MAX_US ? us : BACKOFF_MAX_US;
}

static void back_off(struct replica *r, int64_t now_us)
{
    if (r->ready_us && r->since_us - r->ready_us >= BACKOFF_RESET_US)
        r->failures = r->excused = 0;
    bool excused = r->seen.blameless && r->excused < EXCUSED_MAX;
    r->excused = excused ? r->excused + 1 : r->seen.blameless ? r->excused : 0;
    r->failures += !excused;
    r->returning = r->returning && (excused || r->failures < 2);
    r->retry_us = now_us + (excused ? 0 : backoff_us(r));
    r->job_id = 0;
    r->failed = false;
    r->seen = (struct replica_observation){ .job = REPLICA_JOB_ENDED };
    enter(r, REPLICA_BACKOFF, now_us);
}

/* A replica that moves is the same one to an update, so its new record inherits the hold. */
static void take_over(struct controller_state *s, struct replica *r)
{
    r->returning = true;
    EACH_REPLICA (old, s) {
        bool is_relocated = replica_is_leaving(old) && old->returning;
        if (old == r || old->number != r->number || !(is_relocated || replica_is_active(old)))
            continue;
        if (old->version == r->version)
            r->held = old->held;
        if (is_relocated)
            old->returning = false;
        else
            old->successor = !r->successor;
    }
}

static struct replica *start(struct controller_state *s, const struct service_step *step,
                             int64_t now_us)
{
    struct replica *r = step->replica;
    if (!r) {
        ARRAY_ROOM(s->replicas, s->alloc, s->count + 1);
        r = &s->replicas[s->count++];
        *r = (struct replica){ .number = step->number,
                               .version = step->version,
                               .successor = step->successor,
                               .replacement = step->successor };
        if (step->cause == CAUSE_MOVE)
            take_over(s, r);
    }
    r->held = r->held && r->version == step->version;
    r->version = step->version;
    r->serial = ++s->last_serial;
    r->job_id = step->job_id;
    r->state = REPLICA_WAITING;
    r->since_us = now_us;
    r->ready_us = r->load_us = 0;
    r->seen = (struct replica_observation){ .job = REPLICA_JOB_PENDING };
    if (!step->job_id) {
        r->cause = CAUSE_REFUSED;
        back_off(r, now_us);
    }
    return r;
}

static uint32_t sleeper_bit(uint32_t number)
{
    return number <= SERVICE_REPLICAS_MAX ? 1U << number : 0;
}

/* The version is on trial again, so replicas that restart get the one that works. */
static void hold(struct controller_state *s, struct replica *r)
{
    r->held = true;
    EACH_REPLICA (old, s)
        if (replica_is_active(old) && old->version != s->version &&
            old->version == s->previous_version)
            s->trial = true;
}

static void become_ready(struct controller_state *s, struct replica *r, int64_t now_us)
{
    if (r->state == REPLICA_DRAINING)
        s->yield_failed_us = now_us;
    if (r->state == REPLICA_LOADING) {
        r->ready_us = now_us;
        r->load_us = now_us > r->since_us ? now_us - r->since_us : 1; /* 0: never loaded */
        r->replacement = r->returning = false;
        if (s->sleep == SLEEP_AWAKE)
            s->sleep_since_us = now_us;
    }
    if (r->state == REPLICA_LOADING && r->number != REPLICA_ENDPOINT) {
        s->sleepers &= ~sleeper_bit(r->number);
        s->load_us = r->load_us;
        s->proven_version = r->version;
    }
    enter(r, REPLICA_READY, now_us);
}

/* The record gives up its number. A version is on trial only while another one is in use. */
static void leave(struct controller_state *s, struct replica *r)
{
    struct replica *partner = replica_is_active(r) ? replica_partner(s, r) : NULL;
    bool others = false;
    if (partner)
        partner->successor = false;
    r->successor = r->failed = r->returning = false;
    EACH_REPLICA (o, s)
        others = others || (o != r && replica_is_active(o));
    if (!others && r->cause != CAUSE_UPDATE && r->cause != CAUSE_MOVE && r->number)
        s->trial = false;
}

static void stop(struct replica *r, int64_t now_us)
{
    if (r->seen.job != REPLICA_JOB_ENDED)
        r->seen.job = REPLICA_JOB_ENDING;
    r->seen.move = MOVE_NONE;
    enter(r, REPLICA_STOPPING, now_us);
}

/* A successor may fit into the room that it leaves, so the queue has to try that one again. */
static void forget(struct controller_state *s, struct replica *r)
{
    leave(s, r);
    s->count--;
    memmove(r, r + 1, (size_t)(s->replicas + s->count - r) * sizeof *r);
    EACH_REPLICA (other, s)
        other->seen.no_room = other->seen.no_room && !other->successor;
}

static void set_sleep(struct controller_state *s, enum service_sleep sleep, int64_t now_us)
{
    s->sleep = sleep;
    s->sleep_since_us = now_us;
    s->sleep_request += sleep == SLEEP_ASKING;
    s->yielding = false;
}

static void fall_asleep(struct controller_state *s, int64_t now_us)
{
    set_sleep(s, SLEEP_ASLEEP, now_us);
    s->proven_version = s->version; /* after `undo`, its replicas may be older than the last load */
    EACH_REPLICA (r, s)
        if (replica_is_active(r) && r->job_id && !r->seen.no_room)
            s->sleepers |= sleeper_bit(r->number);
}

static struct replica *apply_to(struct controller_state *s, struct replica *r,
                                const struct service_step *step, int64_t now_us)
{
    if (step->cause)
        r->cause = step->cause;
    switch (step->kind) {
    case STEP_LOADING:
        enter(r, REPLICA_LOADING, now_us);
        break;
    case STEP_READY:
        become_ready(s, r, now_us);
        break;
    case STEP_UNREADY:
        enter(r, REPLICA_UNREADY, now_us);
        break;
    case STEP_HOLD:
        hold(s, r);
        break;
    case STEP_RELEASE:
        r->held = false;
        break;
    case STEP_DRAIN:
        leave(s, r);
        r->returning = step->returns;
        r->seen.drain_seen = false;
        enter(r, REPLICA_DRAINING, now_us);
        break;
    case STEP_STOP:
        leave(s, r);
        r->returning = step->returns;
        stop(r, now_us);
        break;
    case STEP_FAIL:
        r->failed = true;
        r->returning = r->returning || replica_has_loaded(r);
        stop(r, now_us);
        break;
    case STEP_BACK_OFF:
        s->restarts += r->number != REPLICA_ENDPOINT;
        back_off(r, now_us);
        break;
    case STEP_FORGET:
        forget(s, r);
        return NULL;
    default:
        break;
    }
    return r;
}

struct replica *controller_apply(struct controller_state *s, const struct service_step *step,
                                 int64_t now_us)
{
    if (step->kind == STEP_START)
        return start(s, step, now_us);
    if (step->replica)
        return apply_to(s, step->replica, step, now_us);
    if (step->kind == STEP_END_TRIAL)
        s->trial = false;
    else if (step->kind == STEP_ASK_SLEEP)
        set_sleep(s, SLEEP_ASKING, now_us);
    else if (step->kind == STEP_SLEEP)
        fall_asleep(s, now_us);
    else if (step->kind == STEP_WAKE)
        set_sleep(s, SLEEP_AWAKE, now_us);
    if (step->cause == CAUSE_YIELD && step->kind == STEP_WAKE)
        s->yield_failed_us = now_us;
    else if (step->cause == CAUSE_YIELD)
        s->yielding = true;
    return NULL;
}

/* ---- commands ---- */

static bool any_has_loaded(const struct controller_state *s)
{
    return controller_state_count(s, REPLICA_READY) || controller_state_count(s, REPLICA_UNREADY);
}

/* The owner may be replacing a version for which there is no room any more. */
static void begin_version(struct controller_state *s)
{
    s->version = ++s->last_version;
    EACH_REPLICA (r, s)
        r->returning = false;
}

bool controller_update(struct controller_state *s, bool replaces, bool gap)
{
    bool becomes_previous = !s->trial;
    if (becomes_previous)
        s->previous_version = s->version;
    s->gap = gap || (s->gap && !replaces);
    if (replaces) {
        begin_version(s);
        s->trial = s->trial || any_has_loaded(s);
        s->unjudged = false;
    }
    return becomes_previous;
}

void controller_undo(struct controller_state *s, bool gap)
{
    uint32_t undone = s->version;
    s->version = s->previous_version;
    s->previous_version = undone;
    s->trial = !s->trial && undone != s->version && any_has_loaded(s);
    s->unjudged = s->unjudged && undone == s->version;
    s->gap = gap;
    EACH_REPLICA (r, s)
        if (replica_is_active(r) && replica_has_loaded(r) && r->version == s->version)
            s->trial = false;
}

void controller_restart(struct controller_state *s, bool gap)
{
    s->unjudged = !controller_is_judging(s);
    begin_version(s);
    s->gap = gap;
}

void controller_force(struct controller_state *s)
{
    s->unjudged = true;
}

void controller_resume(struct controller_state *s, int64_t now_us)
{
    set_sleep(s, SLEEP_AWAKE, now_us);
    EACH_REPLICA (r, s)
        if (r->state == REPLICA_BACKOFF)
            r->retry_us = now_us;
}

void controller_limit_sleepers(struct controller_state *s, uint32_t replicas)
{
    for (uint32_t number = replicas + 1; number <= SERVICE_REPLICAS_MAX; number++)
        s->sleepers &= ~sleeper_bit(number);
}

void controller_retry_refused(struct controller_state *s, int64_t now_us)
{
    EACH_REPLICA (r, s)
        if (r->state == REPLICA_BACKOFF && r->cause == CAUSE_REFUSED) {
            r->failures = 0;
            r->retry_us = now_us;
        }
}

void controller_recover(struct controller_state *s, bool rebooted, int64_t now_us)
{
    if (rebooted) {
        s->sleep_since_us = now_us;
        s->yield_failed_us = 0;
    }
    EACH_REPLICA (r, s) {
        if (rebooted || r->state == REPLICA_DRAINING)
            r->since_us = now_us;
        if (rebooted)
            r->retry_us = r->ready_us = r->failures = r->excused = 0;
    }
}

/* ---- queries ---- */

bool controller_is_updating(const struct controller_state *s)
{
    EACH_REPLICA (r, s)
        if (r->number != REPLICA_ENDPOINT &&
            (replica_is_active(r) ? r->version != s->version || (r->replacement && s->trial)
                                  : r->cause == CAUSE_UPDATE))
            return true;
    return false;
}

const struct replica *controller_update_blocker(const struct controller_state *s)
{
    EACH_REPLICA (r, s) {
        bool halts = r->held || (r->failures && !replica_has_loaded(r));
        if (replica_is_active(r) && r->version == s->version && halts)
            return controller_is_updating(s) ? r : NULL;
    }
    return NULL;
}

const struct replica *controller_only_ready(const struct controller_state *s)
{
    EACH_REPLICA (r, s)
        if (replica_is_active(r) && r->state == REPLICA_READY)
            return controller_state_count(s, REPLICA_READY) == 1 ? r : NULL;
    return NULL;
}

const struct replica *controller_first_waiting(const struct controller_state *s)
{
    const struct replica *first = NULL;
    EACH_REPLICA (r, s) {
        if (!replica_is_active(r) || r->state == REPLICA_BACKOFF || r->state == REPLICA_STOPPING)
            continue;
        if (r->seen.job != REPLICA_JOB_PENDING)
            return NULL;
        first = first && first->job_id < r->job_id ? first : r;
    }
    return first;
}

bool controller_has_slept(const struct controller_state *s, const struct replica *r)
{
    return s->sleepers & sleeper_bit(r->number);
}

bool controller_is_loading_since(const struct controller_state *s, int64_t since_us)
{
    EACH_REPLICA (r, s)
        if (replica_is_active(r) && r->state == REPLICA_LOADING && r->since_us <= since_us)
            return true;
    return false;
}

/* It has worked before, is starting its replicas, and none has failed. */
static bool is_waking(const struct controller_state *s)
{
    bool starting = false;
    EACH_REPLICA (r, s) {
        if (!replica_is_active(r))
            continue;
        if (r->failures || (r->state != REPLICA_WAITING && r->state != REPLICA_LOADING))
            return false;
        starting = true;
    }
    return starting && s->proven_version == s->version;
}

enum service_state controller_shown_state(const struct controller_state *s,
                                          const struct service_goal *goal)
{
    const struct replica *endpoint = controller_state_endpoint(s);
    uint32_t ready = controller_state_count(s, REPLICA_READY);
    bool reachable = !goal->endpoint || (endpoint && endpoint->state == REPLICA_READY);
    if (!goal->replicas)
        return SERVICE_STOPPED;
    if (s->sleep != SLEEP_ASLEEP && controller_is_updating(s))
        return SERVICE_UPDATING;
    if (!ready)
        return reachable && controller_would_wake(s, goal) ? SERVICE_SLEEPING : SERVICE_DOWN;
    return ready >= goal->replicas && reachable ? SERVICE_READY : SERVICE_DEGRADED;
}

bool controller_would_wake(const struct controller_state *s, const struct service_goal *goal)
{
    if (!goal->sleep_after_us || !goal->replicas)
        return false;
    EACH_REPLICA (r, s) /* its links may just have been removed for sleep */
        if (replica_is_active(r) && r->state == REPLICA_READY &&
            r->seen.job == REPLICA_JOB_RUNNING && !r->seen.exited)
            return true;
    return !goal->cannot_start && (s->sleep == SLEEP_ASLEEP || is_waking(s));
}
