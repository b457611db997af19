#include "core/sharing/gpu_time_arbitration.h"

#include "base/macros.h"

#define PPM 1e6
#define UNGUARANTEED_MIN 0.05
/* So that the time lost between turns does not come out of a cap. Tokens still limit the holder. */
#define CAPPED_WEIGHT 1.5
/* A pause of up to this long earns tokens. After a longer one, a holder has those for one turn. */
#define SAVED_PAUSE_US 200000

/* In virtual time: the lead at which a gate closes, and the most that an active holder is owed. */
#define LEAD_US 80000.0
#define CREDIT_US 400000.0

/* The part of the time that restraint may leave idle, and how much of it can be saved or owed. */
#define IDLE_BUDGET 0.05
#define IDLE_SAVED_US 20000.0
#define IDLE_OWED_US 200000.0
/* A program that was delayed in launching prepares its next step later, with nothing queued. */
#define BLAME_US 200000
/* Longer than a wait for the driver's time slices. */
#define LASTING_BACKLOG_US 50000
/* A backlog lasts through gaps, as at each synchronization, of up to this part of the time. */
#define BACKLOG_GAPS 0.08

/* For this long after a holder was active, the others keep their queues short for its return. */
#define MEMORY_US 5000000
/* A holder pays for at least this part of the time in which it keeps another waiting. */
#define BLOCKING_CHARGE 0.75

struct arbitration {
    struct time_shares *shares;
    struct time_share *holders;
    size_t count;
    int64_t now_us, elapsed_us;
};

#define EACH_HOLDER(h, a)                                                                          \
    for (struct time_share * (h) = (a)->holders; (h) != (a)->holders + (a)->count; (h)++)

static bool has_cap(const struct time_share *h)
{
    return h->capped && h->guarantee_ppm > 0 && h->guarantee_ppm < PPM;
}

static bool is_active(const struct arbitration *a, const struct time_share *h)
{
    return a->now_us < h->active_until_us;
}

static bool may_return(const struct arbitration *a, const struct time_share *h)
{
    return h->active_until_us && a->now_us < h->active_until_us + MEMORY_US;
}

static bool makes_progress(const struct arbitration *a, const struct time_share *h)
{
    return h->running && a->now_us - h->progress_us < GRANT_DRAIN_US;
}

static double processes_of(const struct time_share *h)
{
    return MAX_OF(h->report.running + h->report.waiting, 1);
}

/* GPU time is reported when kernels finish. Until then, its part of the elapsed time counts. */
static double expected_us(const struct time_share *h)
{
    return h->running ? h->unreported_us : 0;
}

static double virtual_time(const struct time_share *h)
{
    return h->virtual_us + expected_us(h) / h->weight;
}

static void raise_virtual_time(struct time_share *h, double least_us)
{
    h->virtual_us += MAX_OF(least_us - virtual_time(h), 0);
}

static void set_weights(const struct arbitration *a)
{
    double rest = 1, others = 0;
    EACH_HOLDER (h, a) {
        h->weight = MIN_OF(h->guarantee_ppm / PPM, 1);
        rest -= h->weight;
        others += h->guarantee_ppm == 0;
        h->weight *= has_cap(h) ? CAPPED_WEIGHT : 1;
    }
    EACH_HOLDER (h, a)
        if (h->guarantee_ppm == 0)
            h->weight = MAX_OF(rest, UNGUARANTEED_MIN) / others;
}

/* ---- accounting ---- */

/* Tokens overflow only while it is idle, or a neighbor's long kernel would lower its cap. */
static void earn_tokens(const struct arbitration *a, struct time_share *h)
{
    double cap = h->guarantee_ppm / PPM;
    bool pauses = h->active_until_us && a->now_us < h->active_until_us + SAVED_PAUSE_US;
    h->tokens_us += (double)a->elapsed_us * cap;
    if (!h->known || !has_cap(h))
        h->tokens_us = GRANT_QUANTUM_US;
    else if (!h->wants && !h->in_flight && !is_active(a, h))
        h->tokens_us = MIN_OF(h->tokens_us, GRANT_QUANTUM_US + (pauses ? SAVED_PAUSE_US * cap : 0));
    h->known = true;
}

/*
 * Divides the elapsed time as the driver does if every process uses its time slices. The private
 * fields are those of the previous step, so they describe that time.
 */
static void pass_time(const struct arbitration *a)
{
    double running = 0, us = (double)a->elapsed_us;
    EACH_HOLDER (h, a)
        running += h->running;
    EACH_HOLDER (h, a) {
        double part_us = h->running ? us * h->running / running : us / (running + 1);
        if (h->in_flight || h->report.gpu_us > 0 || (h->open && has_cap(h)))
            h->unreported_us += part_us;
        h->floor_us += part_us * h->least_charge / h->weight;
        earn_tokens(a, h);
    }
}

/* A report includes the time slices of others, and counts concurrent streams separately. */
static void charge(struct time_share *h)
{
    int64_t us = (int64_t)MIN_OF((double)h->report.gpu_us, h->unreported_us);
    if (us <= 0)
        return;
    h->unreported_us -= (double)us;
    h->charged_us += us;
    h->virtual_us += (double)us / h->weight;
    h->tokens_us = MIN_OF(h->tokens_us - (double)us, MAX_OF(h->token_limit_us, GRANT_QUANTUM_US));
}

/* With nothing in flight, what is still unreported was not used, unless by the others. */
static void pass_on_unused(const struct arbitration *a, struct time_share *h)
{
    double kept_us = h->report.running ? MAX_OF((double)a->elapsed_us, GRANT_STEP_US) : 0;
    double unused_us = MAX_OF(h->unreported_us - kept_us, 0), others = 0;
    h->unreported_us -= unused_us;
    EACH_HOLDER (other, a)
        others += other == h ? 0 : other->running;
    EACH_HOLDER (other, a)
        if (other != h && other->running)
            other->unreported_us += MIN_OF(unused_us, GRANT_QUANTUM_US) * other->running / others;
}

static void note_gap(const struct arbitration *a, struct time_share *h)
{
    double from_us = MAX_OF((double)(h->saturated_us - a->now_us), -LASTING_BACKLOG_US) +
                     (double)a->elapsed_us / BACKLOG_GAPS;
    h->saturated_us = a->now_us + (int64_t)MIN_OF(from_us, LASTING_BACKLOG_US);
}

static void read_report(const struct arbitration *a, struct time_share *h)
{
    struct grant_report *r = &h->report;
    if (!h->in_flight || r->gpu_us > 0)
        h->progress_us = a->now_us;
    h->in_flight = r->running || r->overdue;
    if (r->emptied || !h->in_flight)
        pass_on_unused(a, h);
    h->running = r->running;
    /* A process that goes on waiting at an open gate is stopped. */
    h->wants =
        h->running || (r->waiting && (!h->open || a->now_us - h->opened_us < GRANT_QUANTUM_US));
    if (h->wants)
        h->active_until_us = a->now_us + GRANT_QUANTUM_US;
    if (!h->saturated_us)
        h->saturated_us = a->now_us + LASTING_BACKLOG_US;
    if (!h->running || !r->backlog || r->emptied)
        note_gap(a, h);
    r->emptied = false;
    r->gpu_us = 0;
}

/* A lead that arises at an open gate is forgiven. One from work that was already queued is not. */
static void limit_credit(const struct arbitration *a)
{
    struct time_shares *s = a->shares;
    EACH_HOLDER (h, a) {
        if (h->least_charge > 0)
            raise_virtual_time(h, h->floor_us);
        if (h->open && makes_progress(a, h))
            s->virtual_us = MAX_OF(s->virtual_us, virtual_time(h));
    }
    EACH_HOLDER (h, a)
        if (h->running || !h->in_flight) /* overdue work is charged later */
            raise_virtual_time(h, s->virtual_us - (is_active(a, h) ? CREDIT_US : LEAD_US));
}

static bool has_backlog(const struct time_share *h)
{
    return h->running && h->report.backlog;
}

static void count_idle_time(const struct arbitration *a)
{
    struct time_shares *s = a->shares;
    s->idle_us += (double)a->elapsed_us * (s->idle - IDLE_BUDGET);
    s->idle_us = MIN_OF(MAX_OF(s->idle_us, 0), IDLE_SAVED_US + IDLE_OWED_US);
    s->idle = a->now_us < s->blamed_until_us;
    bool used = false;
    EACH_HOLDER (h, a) {
        s->idle &= !has_backlog(h);
        used |= may_return(a, h);
    }
    if (!used) /* new holders do not inherit a debt */
        s->idle_us = 0;
}

/* ---- holders without a cap ---- */

static bool is_saturated(const struct arbitration *a, const struct time_share *h)
{
    return a->now_us >= h->saturated_us;
}

/* Is `h` to be restrained for `other`? The margin keeps rounding from breaking a tie. */
static bool must_yield(const struct arbitration *a, const struct time_share *h,
                       const struct time_share *other)
{
    return !has_cap(other) && may_return(a, other) && (other->guarantee_ppm || !h->guarantee_ppm) &&
           other->weight / processes_of(other) > 1.001 * h->weight / processes_of(h) &&
           (a->shares->idle_us < IDLE_SAVED_US || is_saturated(a, other));
}

/*
 * A queue that runs empty costs the rest of a time slice, and a long one delays a holder that
 * returns from a pause. It is measured in elapsed time, which grows with the number of processes.
 */
static int64_t queue_length_us(const struct arbitration *a, const struct time_share *h)
{
    double processes = 0, us = GRANT_QUEUE_MAX_US;
    EACH_HOLDER (other, a)
        processes += other == h || is_active(a, other) ? processes_of(other) : 0;
    EACH_HOLDER (other, a) {
        if (has_cap(h) || (has_cap(other) && may_return(a, other)))
            return GRANT_QUEUE_MIN_US;
        if (must_yield(a, h, other))
            us = MIN_OF(us, GRANT_QUEUE_MIN_US * processes * (is_saturated(a, other) ? 4 : 1));
    }
    return (int64_t)us;
}

/*
 * Returns whether it has to wait. While half of the budget is left, it also waits through the
 * other's pauses, in which it might launch something long.
 */
static bool restrain(const struct arbitration *a, struct time_share *h)
{
    struct time_shares *s = a->shares;
    double lead_us = h->ahead ? 0 : LEAD_US;
    bool waits = false;
    h->ahead = false;
    EACH_HOLDER (other, a) {
        if (!must_yield(a, h, other))
            continue;
        if (h->wants)
            s->blamed_until_us = a->now_us + BLAME_US;
        if (!is_active(a, other) || virtual_time(h) - virtual_time(other) < lead_us)
            continue;
        h->ahead = true;
        waits |= has_backlog(other) || s->idle_us < IDLE_SAVED_US / 2;
    }
    return waits;
}

/* ---- turns of the holders with a cap ---- */

static bool are_exclusive(const struct time_share *h, const struct time_share *other)
{
    return h != other && (has_cap(h) || has_cap(other));
}

static bool contends(const struct time_share *h)
{
    return h->wants && (!has_cap(h) || h->tokens_us - expected_us(h) > GRANT_QUANTUM_US / 4.0);
}

/* `next` is the contender that is furthest behind, if any. */
static bool keeps_turn(const struct arbitration *a, const struct time_share *h,
                       const struct time_share *next)
{
    if (!has_cap(h) || !is_active(a, h) || h->tokens_us <= expected_us(h))
        return false;
    if (!next || next == h)
        return true;
    if (!h->open)
        return h->wants;
    /* The longer it took to get the turn, the longer the pause that does not give it away. */
    int64_t paused_us = a->now_us - (h->active_until_us - GRANT_QUANTUM_US);
    if (paused_us > (h->opened_us - h->turn_us) / 8)
        return false;
    return a->now_us - h->opened_us < GRANT_QUANTUM_US || virtual_time(h) <= virtual_time(next);
}

/* Returns the holder with a cap that has the turn, or NULL if it is the turn of all without one. */
static struct time_share *move_turn(const struct arbitration *a)
{
    struct time_share *next = NULL;
    EACH_HOLDER (h, a)
        if (contends(h) && (!next || virtual_time(h) < virtual_time(next)))
            next = h;
    EACH_HOLDER (h, a) {
        h->has_turn = h->has_turn && keeps_turn(a, h, next);
        if (h->has_turn)
            return h;
    }
    if (!next || !has_cap(next))
        return NULL;
    next->has_turn = true;
    next->turn_us = a->now_us;
    return next;
}

static bool is_way_clear(const struct arbitration *a, const struct time_share *h)
{
    EACH_HOLDER (other, a)
        if (are_exclusive(h, other) && (other->open || makes_progress(a, other)))
            return false;
    return true;
}

/* ---- the gates ---- */

/* Whatever it reports. Holders without a cap pay in full for delaying one with a cap. */
static void set_least_charge(const struct arbitration *a, struct time_share *h)
{
    if (h->least_charge <= 0)
        h->floor_us = virtual_time(h);
    h->least_charge = 0;
    if (!h->open || !(h->wants || h->has_turn))
        return;
    EACH_HOLDER (other, a) {
        bool blocked = !other->open && !other->running && contends(other);
        if (other != h && blocked)
            h->least_charge =
                MAX_OF(h->least_charge, has_cap(other) && !has_cap(h) ? 1 : BLOCKING_CHARGE);
    }
}

/* Work that never ends may be waiting for a later launch, so its gate opens now and then. */
static bool may_be_deadlocked(const struct arbitration *a, const struct time_share *h)
{
    return h->running && !makes_progress(a, h) &&
           (a->now_us - h->progress_us) % GRANT_DRAIN_US < GRANT_QUANTUM_US;
}

static void open_gate(struct time_share *h, int64_t now_us)
{
    h->open = true;
    h->opened_us = now_us;
    h->tokens_us = MIN_OF(h->tokens_us, GRANT_QUANTUM_US + GRANT_DRAIN_US / PPM * h->guarantee_ppm);
    h->token_limit_us = h->tokens_us;
}

/*
 * Returns true if a turn has ended. The next cannot begin in the same step: only a report from
 * after a gate has closed shows that nothing more was launched.
 */
static bool set_gates(const struct arbitration *a)
{
    const struct time_share *turn = move_turn(a);
    bool ended = false;
    EACH_HOLDER (h, a) {
        h->queue_us = queue_length_us(a, h);
        bool may_launch = has_cap(h) ? h == turn : !restrain(a, h) && !turn;
        if (may_be_deadlocked(a, h))
            h->open = may_launch = true;
        ended |= h->open && !may_launch && (turn || has_cap(h));
        h->open &= may_launch;
        h->may_open = may_launch && !h->open;
    }
    EACH_HOLDER (h, a)
        if (h->may_open && !ended && is_way_clear(a, h))
            open_gate(h, a->now_us);
    return ended;
}

int64_t time_shares_step(struct time_shares *s, struct time_share *holders, size_t count,
                         int64_t now_us)
{
    const struct arbitration a = { s, holders, count, now_us,
                                   now_us > s->now_us ? now_us - s->now_us : 0 };
    size_t active = 0;
    bool held = false;
    s->now_us = now_us;
    if (!count)
        return INT64_MAX;
    set_weights(&a);
    pass_time(&a);
    EACH_HOLDER (h, &a)
        charge(h);
    EACH_HOLDER (h, &a)
        read_report(&a, h);
    limit_credit(&a);
    count_idle_time(&a);
    bool ended = set_gates(&a);
    EACH_HOLDER (h, &a) {
        set_least_charge(&a, h);
        active += is_active(&a, h);
        held |= has_cap(h) ? is_active(&a, h) : !h->open;
    }
    if (ended)
        return now_us;
    return active > 1 || held || now_us < s->blamed_until_us ? now_us + GRANT_STEP_US : INT64_MAX;
}
