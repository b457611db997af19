/*
 * Runs random streams of submissions, cancellations, job ends, extensions, bookings and maintenance
 * windows against core/sched and core/plan, on servers with two to eight GPUs. Every step is
 * applied and checked.
 *
 *     DIVVY_TEST_SEED=N model_sched    repeats a run
 *
 * A failing stream is shrunk to a minimal set of events and printed.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "lib/random.h"
#include "lib/server.h"
#include "lib/share_requests.h"
#include "core/messages/reason.h"
#include "core/sched/bookings/sched_bookings.h"
#include "core/sched/extension/time_extension.h"
#include "core/sched/node/dominant_share.h"
#include "core/sched/order/next_job.h"
#include "model/drop_caches.h"
#include "model/restart.h"

#define STREAMS 250
#define EVENTS 70
#define JOBS_MAX 128
#define ACCOUNTS 3
#define WINDOWS 4
#define BOOKINGS 5
#define RELEASE_US (15 * CLOCK_MINUTE)

enum event_kind {
    EV_SUBMIT,
    EV_CANCEL,
    EV_REQUEUE,
    EV_HOLD,
    EV_PASS,
    EV_CLOSE,  /* schedule a maintenance window */
    EV_REOPEN, /* cancel a window */
    EV_MOVE,   /* reschedule a window */
    EV_SHIM,   /* switch the shim off or on */
    EV_BOOK,
    EV_UNBOOK,
    EV_EXTEND,
};

struct event {
    enum event_kind kind;
    uint32_t account;
    struct request request;
    uint64_t mem_bytes; /* per task; 0: unspecified */
    uint32_t cpu_milli;
    bool aside;       /* exempt from the limit on jobs without GPUs */
    int64_t limit_us; /* of the job; 0: none */
    /*
     * The job's run time, the time to pass, the length of a hold, the length of an extension, or the
     * time until a window or booking begins (its length is then `limit_us`).
     */
    int64_t us;
    uint32_t which; /* selects a job, GPU or window, modulo their number */
};

struct stream {
    uint64_t seed; /* of the server */
    struct event events[EVENTS];
    size_t count;
};

static bool some_are_nice;   /* streams include nice jobs */
static bool some_go_first;   /* streams put jobs of the first account first */
static bool some_are_shared; /* servers include shared GPUs */
static bool batch_shares;    /* at most three batch jobs share a GPU */
static bool some_have_terms; /* the shim is on, and shares have guarantees, MPS or no shim */
static bool some_are_booked; /* streams include bookings and extensions */
static bool with_restarts;   /* the scheduler is built again, and jobs are added again */
static bool without_caches;  /* they are dropped before each decision */

/* What the streams have covered. */
static struct {
    size_t bookings, conflicts, booked_starts, shortened, releases;
    size_t extensions, refused_extensions, booked_extensions;
    size_t restarted_reservations;
} seen;

enum phase { UNBORN = 0, WAITS, HELD, RUNS, OVER };

struct job {
    enum phase phase;
    uint32_t account;
    uint64_t order;
    struct request request;
    uint64_t mem_bytes; /* requested, per task */
    uint32_t cpu_milli;
    bool aside;
    uint32_t nice;
    int64_t next_wall_us;
    bool next_of_all;
    struct sched_amount has; /* node resources held while it runs */
    uint32_t booking;        /* in which it runs; 0: none */
    struct placement place;  /* of its last start */
    int64_t limit_us, runs_us, since_us, ends_us, promised_us, held_until_us;
    bool reserved; /* it had a reservation after the last cycle */
    size_t turn;   /* its position among the reservations, from 1; 0: start unknown */
    uint64_t kept; /* hash of the reservation's placement and time */
};

struct world {
    struct inventory inv;
    struct sched *queue;
    struct sched_policy policy;
    struct now now;
    struct job jobs[JOBS_MAX];
    uint64_t last_id, last_order;
    uint64_t digest; /* hash of all starts */
    const char *wrong;
    uint64_t wrong_id;
    struct sched_maintenance closed[WINDOWS];
    size_t closed_count;
    struct booking bookings[BOOKINGS];
    size_t booking_count;
    uint32_t last_booking;
    size_t arrivals; /* jobs that were submitted because a booking began */
    bool loud;       /* print every event */
};

static const char *const account_names[ACCOUNTS] = { "alice", "bob", "carol" };

/* ---- streams ---------------------------------------------------------------- */

/* Returns a request by memory size, small or large, for slices or shared GPUs. */
static struct request roll_need(struct dice *d)
{
    return (struct request){ .kind = REQUEST_BY_SIZE,
                             .count = 1 + (uint32_t)dice_below(d, 6) / 4,
                             .spread = dice_below(d, 4) == 0,
                             .mem_bytes = (1 + dice_below(d, 90)) * GIB / 4 };
}

static struct request roll_request(struct dice *d, bool crowd)
{
    static const char *const profiles[] = { "1g.10gb", "2g.20gb", "3g.40gb", "4g.40gb", "7g.80gb" };
    uint64_t kind = dice_below(d, 11);
    if (some_have_terms && dice_below(d, 6))
        return roll_share_request(d);
    if (some_are_shared && dice_below(d, 3))
        return roll_need(d);
    if (kind == 10 || (crowd && kind % 2))
        return (struct request){ .kind = REQUEST_NOTHING };
    if (kind < 3)
        return ask_gpus(1 + (uint32_t)dice_below(d, 3));
    if (kind < 5)
        return (struct request){ .kind = REQUEST_BY_SIZE,
                                 .count = 1 + (uint32_t)dice_below(d, 2),
                                 .mem_bytes = (4 + dice_below(d, 60)) * GIB };
    return ask_slices(profiles[dice_below(d, 5)], 1 + (uint32_t)dice_below(d, 3) / 2);
}

static struct event roll_event(struct dice *d, bool endless, bool windows, bool crowd)
{
    static const enum event_kind kinds[] = { EV_SUBMIT, EV_SUBMIT, EV_SUBMIT,  EV_SUBMIT, EV_PASS,
                                             EV_PASS,   EV_CANCEL, EV_REQUEUE, EV_HOLD,   EV_CLOSE,
                                             EV_CLOSE,  EV_REOPEN, EV_MOVE };
    struct event ev = { .kind = kinds[dice_below(d, windows ? 13 : 9)] };
    ev.account = (uint32_t)dice_below(d, ACCOUNTS);
    ev.request = roll_request(d, crowd);
    ev.request.batch = batch_shares && ev.request.kind == REQUEST_BY_SIZE &&
                       !ev.request.compute_ppm && !ev.request.mps;
    ev.aside = dice_below(d, 8) == 0;
    if (dice_below(d, 3) == 0)
        ev.mem_bytes = (1 + dice_below(d, 8)) * (dice_below(d, 4) ? 4 : 16) * GIB;
    if (dice_below(d, 3) == 0)
        ev.cpu_milli = 500 * (1 + (uint32_t)dice_below(d, 16));
    ev.limit_us = (int64_t)(1 + dice_below(d, 120)) * CLOCK_MINUTE;
    ev.us = ev.kind == EV_SUBMIT ? 1 + (int64_t)dice_below(d, (uint64_t)ev.limit_us)
                                 : (int64_t)dice_below(d, 40) * CLOCK_MINUTE;
    if (dice_below(d, 3) == 0)
        ev.us = ev.kind == EV_SUBMIT ? ev.limit_us : 0;
    if (endless && dice_below(d, 4) == 0)
        ev.limit_us = 0;
    ev.which = dice_u32(d);
    if (some_have_terms && dice_below(d, 40) == 0)
        ev.kind = EV_SHIM;
    if (some_are_booked && dice_below(d, 4) == 0) {
        static const enum event_kind more[] = { EV_BOOK,   EV_BOOK,   EV_BOOK,  EV_EXTEND,
                                                EV_EXTEND, EV_EXTEND, EV_UNBOOK };
        ev.kind = more[dice_below(d, 7)];
        ev.us = (int64_t)dice_below(d, 90) * CLOCK_MINUTE;
    }
    return ev;
}

static void roll_stream(uint64_t seed, struct stream *st)
{
    struct dice d = { .state = seed };
    *st = (struct stream){ .seed = seed, .count = EVENTS };
    bool endless = dice_bool(&d), windows = dice_bool(&d), crowd = dice_bool(&d);
    for (size_t i = 0; i < EVENTS; i++)
        st->events[i] = roll_event(&d, endless, windows, crowd);
}

/* ---- simulation ---- */

static void world_init(struct world *w, uint64_t seed, bool loud)
{
    struct dice d = { .state = seed ^ 0x5eed };
    static const enum gpu_mode modes[] = { MODE_AUTO, MODE_AUTO, MODE_AUTO, MODE_SLICES,
                                           MODE_WHOLE };
    memset(w, 0, sizeof *w);
    w->loud = loud;
    w->policy = (struct sched_policy)SCHED_POLICY_DEFAULT;
    w->policy.dominant_charge = batch_shares;
    if (dice_bool(&d))
        w->policy.mode_hold_us = 0;
    if (dice_bool(&d))
        w->policy.reservations = 1 + (uint32_t)dice_below(&d, 12);
    if (dice_bool(&d))
        w->policy.node = (struct sched_node){ .mem_bytes = (32 + dice_below(&d, 200)) * GIB,
                                              .cpu_milli = dice_bool(&d) ? 16000 : 0,
                                              .mem_shares = dice_bool(&d),
                                              .cpu_shares = dice_bool(&d) };
    if (dice_bool(&d))
        w->policy.node.jobs = 1 + dice_below(&d, 4);
    w->policy.node.shrink = w->policy.node.mem_bytes / GIB % 2;
    w->queue = sched_new(&w->policy);
    w->now = (struct now){ .boot_us = CLOCK_DAY, .wall_us = 100 * CLOCK_DAY };
    uint64_t gpus = some_have_terms ? 1 + dice_below(&d, 3) : 2 + dice_below(&d, 7);
    bool mixed = dice_bool(&d);
    for (uint64_t i = 0; i < gpus; i++) {
        bool old = dice_below(&d, 6) == 0;
        struct inventory_gpu *c =
            inventory_add(&w->inv, old ? gpu_model_rtx4090() : gpu_model_a100_80());
        if (!old && mixed && i % 3 == 2) /* same geometry, different GPU type */
            (void)snprintf(c->gpu.gpu_model.name, sizeof c->gpu.gpu_model.name,
                           "NVIDIA H100 80GB HBM3");
        c->mode = old ? MODE_WHOLE : modes[dice_below(&d, 5)];
        if (some_are_shared && dice_below(&d, 3))
            c->mode = MODE_SHARED;
        c->shim_available = some_have_terms;
    }
}

static void world_done(struct world *w)
{
    for (uint64_t id = 1; id <= w->last_id; id++)
        placement_done(&w->jobs[id].place);
    for (size_t i = 0; i < w->booking_count; i++)
        booking_done(&w->bookings[i]);
    inventory_done(&w->inv);
    sched_free(w->queue);
}

static void wrong(struct world *w, uint64_t id, const char *what)
{
    if (!w->wrong) {
        w->wrong = what;
        w->wrong_id = id;
    }
}

static void tell(const struct world *w, uint64_t id, const char *what, const char *more)
{
    if (w->loud)
        printf("#   %6.1f min  job %d %s %s\n",
               (double)(w->now.boot_us - CLOCK_DAY) / (double)CLOCK_MINUTE, (int)id, what, more);
}

/* Returns how much the job counts against the limit on jobs without GPUs. */
static uint64_t places_of(const struct world *w, const struct job *j)
{
    return w->policy.node.jobs && j->request.kind == REQUEST_NOTHING && !j->aside;
}

/* Compares two jobs' requests, ignoring resources that the node does not count. */
static bool asks_same(const struct world *w, const struct job *a, const struct job *b)
{
    const struct sched_node *node = &w->policy.node;
    return request_same(&a->request, &b->request) && places_of(w, a) == places_of(w, b) &&
           (!node->mem_bytes || a->mem_bytes == b->mem_bytes) &&
           (!node->cpu_milli || a->cpu_milli == b->cpu_milli);
}

/* Returns the node resources that the job needs on this placement; uncounted resources are 0. */
static struct sched_amount amount_on(const struct world *w, const struct job *j,
                                     const struct placement *p)
{
    const struct sched_node *node = &w->policy.node;
    uint32_t tasks = request_tasks(&j->request) ? request_tasks(&j->request) : 1;
    double mem = 0, cpu = 0, gpus = (double)w->inv.gpu_count * PPM;
    for (size_t i = 0; i < p->count; i++) {
        mem += p->items[i].mem_ppm;
        cpu += charge_default_cpu_ppm(&p->items[i].part);
    }
    struct sched_amount a = { .cpu_milli = (uint64_t)j->cpu_milli * tasks,
                              .mem_bytes = j->mem_bytes * tasks };
    if (!a.mem_bytes && node->mem_shares)
        a.mem_bytes = (uint64_t)((double)node->mem_bytes * mem / gpus);
    if (!a.cpu_milli && node->cpu_shares)
        a.cpu_milli = (uint64_t)((double)node->cpu_milli * cpu / gpus);
    return (struct sched_amount){ .cpu_milli = node->cpu_milli ? a.cpu_milli : 0,
                                  .mem_bytes = node->mem_bytes ? a.mem_bytes : 0,
                                  .jobs = places_of(w, j) };
}

static struct sched_amount used(const struct world *w)
{
    struct sched_amount sum = { .cpu_milli = 0 };
    for (uint64_t id = 1; id <= w->last_id; id++)
        if (w->jobs[id].phase == RUNS) {
            sum.cpu_milli += w->jobs[id].has.cpu_milli;
            sum.mem_bytes += w->jobs[id].has.mem_bytes;
            sum.jobs += w->jobs[id].has.jobs;
        }
    return sum;
}

static uint64_t shrunk(uint64_t full, uint64_t whole, uint64_t taken)
{
    uint64_t left = taken < whole ? whole - taken : 0;
    return left >= full ? full : left > full / 2 ? left : full / 2;
}

/* Defaults shrink to what is free, down to half. */
static struct sched_amount granted_on(struct world *w, const struct job *j,
                                      const struct placement *p)
{
    const struct sched_node *node = &w->policy.node;
    struct sched_amount a = amount_on(w, j, p), taken = sched_node_used(w->queue, &w->inv);
    if (node->shrink && !j->mem_bytes)
        a.mem_bytes = shrunk(a.mem_bytes, node->mem_bytes, taken.mem_bytes);
    if (node->shrink && !j->cpu_milli)
        a.cpu_milli = shrunk(a.cpu_milli, node->cpu_milli, taken.cpu_milli);
    return a;
}

/* Returns whether `n` fits next to all running jobs, reservations and bookings. */
static bool machine_has(const struct world *w, struct sched_amount n)
{
    struct sched_reservation r;
    struct sched_amount sum = used(w);
    uint64_t any_mem = n.mem_bytes, any_cpu = n.cpu_milli;
    for (size_t i = 0; i < w->booking_count; i++) {
        struct job defaults = { .request = w->bookings[i].request };
        struct sched_amount kept = amount_on(w, &defaults, &w->bookings[i].place);
        sum.cpu_milli += kept.cpu_milli;
        sum.mem_bytes += kept.mem_bytes;
    }
    for (size_t i = 0; sched_reservation(w->queue, i, &r); i++) {
        if (!r.place) /* its needs are not known yet */
            return !any_mem && !any_cpu && !n.jobs;
        struct sched_amount kept = amount_on(w, &w->jobs[r.job_id], r.place);
        sum.cpu_milli += kept.cpu_milli;
        sum.mem_bytes += kept.mem_bytes;
        sum.jobs += kept.jobs;
    }
    return (!any_mem || sum.mem_bytes + any_mem <= w->policy.node.mem_bytes) &&
           (!any_cpu || sum.cpu_milli + any_cpu <= w->policy.node.cpu_milli) &&
           (!n.jobs || sum.jobs + n.jobs <= w->policy.node.jobs);
}

/* Equal except for rounding, by at most one per job. */
static bool near(uint64_t a, uint64_t b)
{
    return a < b + JOBS_MAX && b < a + JOBS_MAX;
}

static void check_node_usage(struct world *w, uint64_t id)
{
    struct sched_amount mine = used(w), told = sched_node_used(w->queue, &w->inv);
    const struct sched_node *node = &w->policy.node;
    if (told.mem_bytes > node->mem_bytes || told.cpu_milli > node->cpu_milli)
        wrong(w, id, "makes those that run need more than the machine has");
    if (node->jobs && mine.jobs > node->jobs)
        wrong(w, id, "is one more without a card than may run at once");
    /* defaults shrink in steps of a millionth of one GPU's portion */
    unsigned coarse = node->shrink ? 16 : 0;
    if (!near(told.mem_bytes >> coarse, mine.mem_bytes >> coarse) ||
        !near(told.cpu_milli, mine.cpu_milli) || told.jobs != mine.jobs)
        wrong(w, id, "is counted for another part of the machine than its own");
}

static void check_order(struct world *w, uint64_t id)
{
    const struct job *j = &w->jobs[id];
    for (uint64_t k = 1; k <= w->last_id; k++) {
        const struct job *other = &w->jobs[k];
        bool as_short = j->limit_us == 0 || (other->limit_us && other->limit_us <= j->limit_us);
        bool first = other->nice == j->nice ? other->order < j->order : other->nice < j->nice;
        if (j->next_wall_us || other->next_wall_us)
            continue; /* the order is chosen; a unit test checks it */
        if (other->phase == WAITS && first && other->account == j->account && as_short &&
            asks_same(w, other, j))
            wrong(w, id, "overtook an equal job of its account");
    }
}

static bool is_closed(const struct world *w, uint32_t gpu, int64_t limit_us)
{
    return server_is_closed(w->closed, w->closed_count, gpu, limit_us, w->now);
}

static int64_t wall_of(const struct world *w, int64_t boot_us)
{
    return boot_us == INT64_MAX ? INT64_MAX : w->now.wall_us + (boot_us - w->now.boot_us);
}

/*
 * Returns whether a booking has a part of `item` between these boot times. The present occurrence
 * of booking `own` does not count.
 */
static bool is_booked(const struct world *w, const struct allocation *item, uint32_t own,
                      int64_t from_us, int64_t until_us)
{
    for (const struct booking *b = w->bookings; b < w->bookings + w->booking_count; b++)
        for (int64_t at = b->from_wall_us; at; at = booking_next_start_us(b, at)) {
            bool present = at == b->from_wall_us;
            if (at >= wall_of(w, until_us) || at + b->length_us <= wall_of(w, from_us) ||
                (present && b->id == own))
                continue;
            for (size_t i = 0; i < b->place.count; i++)
                if (!(present && b->states[i] == BOOKED_RELEASED) &&
                    allocation_conflicts(&b->place.items[i].part, item))
                    return true;
        }
    return false;
}

static int64_t end_of(int64_t since_us, int64_t limit_us)
{
    return limit_us ? since_us + limit_us : INT64_MAX;
}

static void check_bookings(struct world *w, uint64_t id, int64_t from_us)
{
    const struct job *j = &w->jobs[id];
    for (size_t i = 0; i < j->place.count; i++)
        if (is_booked(w, &j->place.items[i].part, j->booking, from_us,
                      end_of(j->since_us, j->limit_us)))
            wrong(w, id, "may still run where a booking begins");
}

static void check_windows(struct world *w, const struct sched_decision *d)
{
    for (size_t i = 0; i < d->place.count; i++)
        if (is_closed(w, d->place.items[i].ordinal, w->jobs[d->job_id].limit_us))
            wrong(w, d->job_id, "started where it would still be in a maintenance window");
}

/* The next job in turn inherits a reservation, if it takes all that the holder needs. */
static bool may_inherit(const struct world *w, const struct sched_decision *d,
                        const struct job *holder)
{
    const struct job *j = &w->jobs[d->job_id];
    if (asks_same(w, holder, j))
        return true;
    if (!d->place.count || holder->request.count != j->request.count ||
        server_check_request(&holder->request, &d->place))
        return false;
    struct sched_amount defaults = amount_on(w, &(struct job){ .request = j->request }, &d->place);
    struct sched_amount needs = amount_on(w, holder, &d->place);
    bool has_ram = j->mem_bytes >= holder->mem_bytes || defaults.mem_bytes >= needs.mem_bytes;
    return has_ram && (j->cpu_milli >= holder->cpu_milli || defaults.cpu_milli >= needs.cpu_milli);
}

static void pass_promises_on(struct world *w, const struct sched_decision *d)
{
    for (uint64_t id = 1; id <= w->last_id && !d->backfill; id++) {
        struct job *other = &w->jobs[id];
        if (id != d->job_id && other->phase == WAITS && may_inherit(w, d, other))
            other->promised_us = 0;
    }
}

/* A job ahead of these started earlier than planned, so their reservations may move later. */
static void push_back(struct world *w, size_t turn)
{
    for (uint64_t id = 1; id <= w->last_id; id++)
        if (w->jobs[id].reserved && w->jobs[id].turn > turn)
            w->jobs[id].promised_us = 0;
}

/* Returns the position of the job's reservation, which it may have inherited. */
static size_t turn_of(const struct world *w, const struct sched_decision *d)
{
    size_t turn = SIZE_MAX;
    for (uint64_t id = 1; id <= w->last_id; id++)
        if (w->jobs[id].reserved && w->jobs[id].turn < turn && may_inherit(w, d, &w->jobs[id]))
            turn = w->jobs[id].turn;
    return turn;
}

static void start(struct world *w, const struct sched_decision *d, uint32_t booking)
{
    struct job *j = &w->jobs[d->job_id];
    AUTO(text) struct text t = TEXT_INIT;
    placement_add_text(&t, &d->place);
    tell(w, d->job_id,
         booking       ? "starts in its booking on"
         : d->backfill ? "fills in on"
                       : "starts on",
         t.buf);
    for (const char *p = t.buf; *p; p++)
        w->digest = (w->digest ^ (unsigned char)*p) * UINT64_C(0x100000001b3);
    w->digest = (w->digest ^ d->job_id ^ (uint64_t)w->now.boot_us) * UINT64_C(0x100000001b3);
    if (j->phase != WAITS)
        wrong(w, d->job_id, "started though it does not wait");
    if (j->promised_us && w->now.boot_us > j->promised_us)
        wrong(w, d->job_id, "started later than its reservation said");
    j->booking = booking;
    j->since_us = w->now.boot_us;
    placement_done(&j->place);
    placement_copy(&d->place, &j->place);
    if (!booking)
        check_order(w, d->job_id);
    check_bookings(w, d->job_id, w->now.boot_us);
    check_windows(w, d);
    pass_promises_on(w, d);
    if (server_mixes(&w->inv, &d->place) && !place_mixes_models(&w->inv, &j->request))
        wrong(w, d->job_id, "mixes GPU models although one model has enough");
    const char *bad = server_check_request(&j->request, &d->place);
    bad = bad ? bad : server_apply(&w->inv, d, j->limit_us, w->now);
    if (bad)
        wrong(w, d->job_id, bad);
    if (!d->backfill)
        push_back(w, turn_of(w, d));
    j->phase = RUNS;
    j->ends_us = w->now.boot_us + j->runs_us;
    j->has = granted_on(w, j, &d->place);
    sched_start(w->queue, d->job_id, &d->place, charge_dominant_ppm(&d->place), w->now.boot_us);
    check_node_usage(w, d->job_id);
}

static void forget_promise(struct world *w, uint64_t id)
{
    w->jobs[id].promised_us = 0;
    w->jobs[id].reserved = false;
}

static uint64_t digest_of(const struct sched_reservation *r)
{
    AUTO(text) struct text t = TEXT_INIT;
    uint64_t digest = (uint64_t)r->when_us;
    for (size_t i = 0; i < r->gpu_count; i++)
        digest = (digest ^ r->gpus[i]) * UINT64_C(0x100000001b3);
    if (r->place)
        placement_add_text(&t, r->place);
    for (size_t i = 0; i < t.len; i++)
        digest = (digest ^ (unsigned char)t.buf[i]) * UINT64_C(0x100000001b3);
    return digest;
}

static void tell_promise(const struct world *w, const struct sched_reservation *r)
{
    AUTO(text) struct text t = TEXT_INIT;
    if (!w->loud || w->jobs[r->job_id].kept == digest_of(r))
        return;
    if (r->place) {
        text_addf(&t, "%.1f min on ", (double)(r->when_us - CLOCK_DAY) / (double)CLOCK_MINUTE);
        placement_add_text(&t, r->place);
    } else {
        text_add(&t, "a time that nobody knows");
    }
    tell(w, r->job_id, "is promised", t.buf);
}

static bool is_news(const struct world *w, const struct sched_reservation *r)
{
    return !w->jobs[r->job_id].reserved || w->jobs[r->job_id].kept != digest_of(r);
}

/*
 * Returns whether there is a new reservation with an unknown start. It is listed last, but may be
 * ahead of all others.
 */
static bool another_undated(const struct world *w)
{
    struct sched_reservation r;
    bool news = false;
    for (size_t i = 0; sched_reservation(w->queue, i, &r); i++)
        news = news || (!r.place && !r.estimate_only && is_news(w, &r));
    return news;
}

/*
 * A reservation may move earlier but must not disappear. It may move later only if one ahead of it
 * changes.
 */
static void check_promise(struct world *w)
{
    struct sched_reservation r;
    bool has[JOBS_MAX] = { false }, pushed = another_undated(w);
    size_t count = 0;
    for (size_t i = 0; sched_reservation(w->queue, i, &r) && !r.estimate_only; i++) {
        struct job *j = &w->jobs[r.job_id];
        tell_promise(w, &r);
        count++;
        has[r.job_id] = true;
        bool may_yield = j->nice || (some_go_first && !j->account);
        if (!pushed && !may_yield && j->promised_us && r.when_us > j->promised_us)
            wrong(w, r.job_id, "has a reservation that moved to a later time");
        if (j->phase != WAITS)
            wrong(w, r.job_id, "has a reservation and does not wait");
        pushed = pushed || is_news(w, &r);
        j->reserved = true;
        j->turn = r.place ? i + 1 : 0;
        j->kept = digest_of(&r);
        if (r.when_us != INT64_MAX)
            j->promised_us = r.when_us;
    }
    if (count > w->policy.reservations)
        wrong(w, 0, "there are more reservations than the policy says");
    for (uint64_t id = 1; id <= w->last_id; id++)
        if (w->jobs[id].reserved && !has[id])
            forget_promise(w, id); /* held, cancelled or overtaken */
}

/* Returns whether both reservations would use the same part of a GPU at the same time. */
static bool in_the_way(const struct world *w, const struct sched_reservation *a,
                       const struct sched_reservation *b)
{
    int64_t a_us = w->jobs[a->starts_job_id].limit_us, b_us = w->jobs[b->starts_job_id].limit_us;
    if ((a_us && a->when_us + a_us <= b->when_us) || (b_us && b->when_us + b_us <= a->when_us))
        return false;
    for (size_t i = 0; i < a->place->count; i++)
        for (size_t k = 0; k < b->place->count; k++)
            if (allocation_conflicts(&a->place->items[i].part, &b->place->items[k].part))
                return true;
    return false;
}

/* The estimates of jobs without a reservation must be achievable if no new job arrives. */
static void check_foreseen(struct world *w)
{
    struct sched_reservation r, other;
    (void)sched_estimate_starts(w->queue, &w->inv, w->now);
    for (size_t i = 0; sched_reservation(w->queue, i, &r); i++) {
        if (!r.estimate_only)
            continue;
        if (w->jobs[r.job_id].phase != WAITS)
            wrong(w, r.job_id, "is told a start and does not wait");
        if (i >= SCHED_ESTIMATES_MAX)
            wrong(w, r.job_id, "is told a start, and is not among the first");
        for (size_t k = 0; k < i && sched_reservation(w->queue, k, &other); k++)
            if (other.starts_job_id == r.job_id || (other.place && in_the_way(w, &other, &r)))
                wrong(w, r.job_id, "is told a start that another one has");
    }
}

static bool could_start(struct world *w, const struct job *j)
{
    struct sched_reservation r;
    enum gpu_restriction bans[8] = { RESTRICT_NONE };
    struct placement place;
    struct plan plan;
    for (size_t i = 0; sched_reservation(w->queue, i, &r) && !r.estimate_only; i++) {
        for (size_t k = 0; k < r.gpu_count; k++)
            bans[r.gpus[k]] = RESTRICT_ALL;
        for (size_t k = 0; r.place && k < r.place->count; k++)
            bans[r.place->items[k].ordinal] = RESTRICT_ALL;
    }
    for (size_t i = 0; i < w->inv.gpu_count; i++) {
        struct allocation gpu = allocation_of_gpu(&w->inv.gpus[i].gpu);
        if (is_closed(w, gpu.ordinal, j->limit_us) ||
            is_booked(w, &gpu, 0, w->now.boot_us, end_of(w->now.boot_us, j->limit_us)))
            bans[i] = RESTRICT_ALL;
    }
    struct place_rules rules = { .bans = bans };
    if (place_request(&w->inv, &j->request, &rules, &place, &plan, NULL) != PLACE_NOW)
        return false;
    struct sched_amount needs = amount_on(w, j, &place);
    placement_done(&place);
    plan_done(&plan);
    return machine_has(w, needs);
}

static void check_nothing_idles(struct world *w)
{
    size_t waiting = 0;
    for (uint64_t id = 1; id <= w->last_id; id++) {
        const struct job *j = &w->jobs[id];
        waiting += j->phase == WAITS || j->phase == HELD;
        if (j->phase == WAITS && could_start(w, j))
            wrong(w, id, "waits though it could start beside the reservation");
    }
    if (waiting != sched_pending(w->queue))
        wrong(w, 0, "the queue counts wrongly");
}

/*
 * Explanations must be accurate: after a cycle, no job is about to start or could start with its
 * current time limit.
 */
static void check_reasons(struct world *w)
{
    for (uint64_t id = 1; id <= w->last_id; id++) {
        const struct job *j = &w->jobs[id];
        struct sched_explanation x;
        if (j->phase == UNBORN || j->phase == OVER)
            continue;
        sched_explain(w->queue, &w->inv, id, w->now, &x);
        AUTO(text) struct text said = TEXT_INIT;
        format_reason(&said, &x.reason, w->now);
        if ((x.why == WHY_RUNNING) != (j->phase == RUNS) ||
            (x.why == WHY_HELD) != (j->phase == HELD))
            wrong(w, id, "is told another state than its own");
        if (j->phase == WAITS && (x.why == WHY_UNKNOWN || x.why == WHY_NEXT || !said.len))
            wrong(w, id, "waits, and is not told why");
        if (x.why == WHY_NEXT || (j->limit_us && x.short_limit_us >= j->limit_us))
            tell(w, id, "is told:", said.buf);
        bool booked = w->booking_count && x.reason.clauses[0].code == REASON_NODE_RESERVED;
        if (x.why == WHY_DRAINING && !booked &&
            (!x.reserved_for || x.reserved_for == id || said.buf[0] == ' '))
            wrong(w, id, "is not told what is kept, and for whom");
        if (j->limit_us && x.short_limit_us >= j->limit_us)
            wrong(w, id, "would start now with the limit that it has");
    }
}

static void release_due(struct world *w)
{
    for (uint64_t id = 1; id <= w->last_id; id++)
        if (w->jobs[id].phase == HELD && w->jobs[id].held_until_us <= w->now.boot_us)
            w->jobs[id].phase = WAITS;
}

/* ---- bookings, as divvyd handles them ---- */

static void set_bookings(struct world *w)
{
    sched_set_bookings(w->queue, w->bookings, w->booking_count, w->now);
}

static void drop_booking(struct world *w, size_t at)
{
    booking_done(&w->bookings[at]);
    w->bookings[at] = w->bookings[--w->booking_count];
}

static void partition(struct world *w, const struct booking *b)
{
    struct sched_decision d = { .job_id = 0 };
    for (size_t i = 0; sched_plan_booking(w->queue, &w->inv, b, w->now, &d.plan); i++) {
        const char *bad = i < w->inv.gpu_count ? server_apply(&w->inv, &d, 0, w->now)
                                               : "a booking is partitioned again and again";
        sched_decision_done(&d);
        if (bad) {
            wrong(w, 0, bad);
            return;
        }
    }
}

/* Only maintenance that was planned later may keep a booking from its GPUs. */
static void check_ready(struct world *w, const struct booking *b)
{
    for (size_t i = 0; i < b->place.count; i++) {
        const struct placement_item *item = &b->place.items[i];
        const struct inventory_gpu *c = inventory_gpu(&w->inv, item->ordinal);
        size_t at = server_slice_at(c, item->start);
        bool ready = item->kind == ALLOCATION_GPU
                         ? inventory_gpu_free(c) && !c->gpu.mig_now
                         : at < c->gpu.slice_count && !c->slices[at].holder.kind &&
                               c->gpu.slices[at].profile_id == item->profile_id;
        if (!ready && !is_closed(w, item->ordinal, 1))
            wrong(w, 0, "a booking is not ready on time");
    }
}

static void start_in_booking(struct world *w, struct booking *b, uint64_t id)
{
    struct job *j = &w->jobs[id];
    struct booked_start s;
    bool lacks_time = j->order % 3 == 0;
    if (!sched_place_in_booking(w->queue, &w->inv, b, id, lacks_time ? INT64_MAX : 0, w->now, &s))
        return;
    AUTO(placement) struct placement kept = booking_remaining(b);
    if (!booking_placement_contains(&kept, &s.decision.place))
        wrong(w, id, "started outside its booking");
    if (s.limit_us != j->limit_us && !lacks_time &&
        (!j->limit_us || j->limit_us - s.limit_us > 2 * CLOCK_MINUTE))
        wrong(w, id, "lost much of the time limit that it asked for");
    seen.booked_starts++;
    seen.shortened += s.limit_us != j->limit_us;
    j->limit_us = s.limit_us;
    j->runs_us = s.limit_us && s.limit_us < j->runs_us ? s.limit_us : j->runs_us;
    s.decision.backfill = true; /* so no promise is excused */
    start(w, &s.decision, b->id);
    sched_set_time_limit(w->queue, id, s.limit_us);
    (void)booking_mark_used(b, &s.decision.place);
    sched_decision_done(&s.decision);
}

static void submit(struct world *w, const struct event *ev);

/* The holder submits a few jobs, most of which suit the booking. */
static void arrive(struct world *w, const struct booking *b)
{
    struct dice d = { .state = (uint64_t)b->from_wall_us + b->id };
    for (uint64_t n = dice_below(&d, 4); n > 0 && w->arrivals < JOBS_MAX - EVENTS - 2; n--) {
        struct event ev = roll_event(&d, true, false, false);
        for (ev.account = 0; !text_same(account_names[ev.account], b->account);)
            ev.account++;
        if (dice_below(&d, 4)) {
            ev.request = b->request;
            ev.request.count = 1;
        }
        if (dice_below(&d, 4) == 0)
            ev.limit_us = b->length_us + CLOCK_MINUTE / 2;
        ev.us = ev.limit_us ? ev.limit_us / (int64_t)(1 + dice_below(&d, 2)) : CLOCK_HOUR;
        w->arrivals++;
        submit(w, &ev);
    }
}

static void run_booking(struct world *w, struct booking *b)
{
    if (!b->begun_wall_us) {
        b->begun_wall_us = w->now.wall_us;
        partition(w, b);
        check_ready(w, b);
        arrive(w, b);
    }
    for (uint64_t id = 1; id <= w->last_id && !w->wrong; id++)
        if (w->jobs[id].phase == WAITS && text_same(account_names[w->jobs[id].account], b->account))
            start_in_booking(w, b, id);
    for (size_t i = 0; w->now.wall_us >= b->begun_wall_us + RELEASE_US && i < b->place.count; i++)
        if (b->states[i] == BOOKED_UNUSED) {
            b->states[i] = BOOKED_RELEASED;
            seen.releases++;
        }
}

static void end_occurrences(struct world *w)
{
    for (size_t i = w->booking_count; i-- > 0;)
        if (booking_occurrence_is_over(&w->bookings[i], w->now.wall_us) &&
            !booking_advance(&w->bookings[i], w->now.wall_us))
            drop_booking(w, i);
    set_bookings(w);
}

static void run_bookings(struct world *w)
{
    end_occurrences(w);
    for (struct booking *b = w->bookings; b < w->bookings + w->booking_count; b++)
        if (booking_is_active(b, w->now.wall_us))
            run_booking(w, b);
    end_occurrences(w);
}

/* Returns the boot time of the next start, release or end of a booking; INT64_MAX: none. */
static int64_t next_booking_moment(const struct world *w)
{
    int64_t next = INT64_MAX;
    for (const struct booking *b = w->bookings; b < w->bookings + w->booking_count; b++) {
        const int64_t times[] = { b->from_wall_us, b->begun_wall_us + RELEASE_US,
                                  booking_until_us(b) };
        for (size_t i = 0; i < 3; i++) {
            int64_t at = w->now.boot_us + (times[i] - w->now.wall_us);
            next = at > w->now.boot_us && at < next ? at : next;
        }
    }
    return next;
}

/* ---- a cycle ---- */

static bool decide(struct world *w, struct sched_decision *ret)
{
    if (without_caches)
        drop_caches(w->queue);
    return sched_next(w->queue, &w->inv, w->now, ret) > 0;
}

static void cycle(struct world *w)
{
    struct sched_decision d;
    w->inv.now = w->now;
    release_due(w);
    run_bookings(w);
    sched_cycle(w->queue, w->now);
    while (!w->wrong && decide(w, &d)) {
        start(w, &d, 0);
        sched_decision_done(&d);
    }
    if (w->wrong)
        return;
    check_promise(w);
    check_nothing_idles(w);
    check_foreseen(w);
    check_reasons(w);
}

/* ---- events ------------------------------------------------------------------ */

static void finish(struct world *w, uint64_t id, bool requeue)
{
    struct job *j = &w->jobs[id];
    tell(w, id, requeue ? "is requeued" : "ends", "");
    server_end(&w->inv, id, w->now);
    if (requeue)
        sched_requeue(w->queue, id, w->now.boot_us);
    else
        sched_end(w->queue, id, w->now.boot_us);
    j->phase = requeue ? WAITS : OVER;
    forget_promise(w, id);
}

/* Returns the time of the next timed event; INT64_MAX: none. */
static int64_t next_moment(const struct world *w)
{
    int64_t next = sched_wake_us(w->queue);
    next = next_booking_moment(w) < next ? next_booking_moment(w) : next;
    for (uint64_t id = 1; id <= w->last_id; id++)
        if (w->jobs[id].phase == RUNS && w->jobs[id].ends_us < next)
            next = w->jobs[id].ends_us;
    /* the caller must wake the scheduler when a window ends */
    for (size_t i = 0; i < w->closed_count; i++)
        if (w->closed[i].until_us > w->now.boot_us && w->closed[i].until_us < next)
            next = w->closed[i].until_us;
    return next;
}

static void go_to(struct world *w, int64_t boot_us)
{
    w->now.wall_us += boot_us - w->now.boot_us;
    w->now.boot_us = boot_us;
    for (uint64_t id = 1; id <= w->last_id; id++)
        if (w->jobs[id].phase == RUNS && w->jobs[id].ends_us <= boot_us)
            finish(w, id, false);
    cycle(w);
}

static void pass(struct world *w, int64_t us)
{
    int64_t until = w->now.boot_us + us;
    for (int64_t next; !w->wrong && (next = next_moment(w)) <= until;)
        go_to(w, next);
    if (!w->wrong)
        go_to(w, until);
}

/* IDs increase, except in the one long-running test, which reuses those of finished jobs. */
static uint64_t free_id(struct world *w)
{
    for (uint64_t id = 1; id <= w->last_id; id++)
        if (w->jobs[id].phase == UNBORN)
            return id;
    assert_true(w->last_id + 1 < JOBS_MAX);
    return ++w->last_id;
}

static struct sched_job sched_job_of(const struct world *w, uint64_t id)
{
    const struct job *j = &w->jobs[id];
    return (struct sched_job){ .id = id,
                               .order = j->order,
                               .account = account_names[j->account],
                               .request = j->request,
                               .mem_bytes = j->mem_bytes,
                               .cpu_milli = j->cpu_milli,
                               .exempt = j->aside,
                               .nice = j->nice,
                               .next_wall_us = j->next_wall_us,
                               .next_of_all = j->next_of_all,
                               .limit_us = j->limit_us };
}

static void submit(struct world *w, const struct event *ev)
{
    if (place_possible(&w->inv, &ev->request, NULL, NULL) == PLACE_NEVER)
        return;
    struct sched_job asks = { .request = ev->request,
                              .mem_bytes = ev->mem_bytes,
                              .cpu_milli = ev->cpu_milli,
                              .exempt = ev->aside };
    if (sched_node_check(w->queue, &asks, NULL) < 0)
        return;
    uint64_t id = free_id(w);
    AUTO(text) struct text t = TEXT_INIT;
    placement_done(&w->jobs[id].place);
    w->jobs[id] = (struct job){ .phase = WAITS,
                                .order = ++w->last_order,
                                .account = ev->account,
                                .request = ev->request,
                                .mem_bytes = ev->mem_bytes,
                                .cpu_milli = ev->cpu_milli,
                                .aside = ev->aside,
                                .nice = some_are_nice && ev->which % 4 == 0 ? 1 + ev->which % 3 : 0,
                                .limit_us = ev->limit_us,
                                .runs_us = ev->us };
    request_add_text(&t, &ev->request);
    text_addf(&t, " for %s, limit %.1f min, takes %.1f min", account_names[ev->account],
              (double)ev->limit_us / (double)CLOCK_MINUTE, (double)ev->us / (double)CLOCK_MINUTE);
    text_addf(&t, ", %g GiB, %g CPUs%s", (double)ev->mem_bytes / GIB, ev->cpu_milli / 1000.0,
              ev->aside ? ", aside" : "");
    if (w->jobs[id].nice)
        text_addf(&t, ", nice %u", w->jobs[id].nice);
    tell(w, id, "asks for", t.buf);
    struct sched_job job = sched_job_of(w, id);
    sched_add(w->queue, &job);
}

/* Returns the nth job in this phase, or 0 if there is none. */
static uint64_t pick(const struct world *w, enum phase phase, uint32_t n)
{
    uint32_t count = 0;
    for (uint64_t id = 1; id <= w->last_id; id++)
        count += w->jobs[id].phase == phase;
    for (uint64_t id = 1; id <= w->last_id; id++)
        if (w->jobs[id].phase == phase && n % count-- == 0)
            return id;
    return 0;
}

static void cancel(struct world *w, uint64_t id)
{
    if (!id)
        return;
    tell(w, id, "is cancelled", "");
    sched_remove(w->queue, id);
    w->jobs[id].phase = OVER;
}

static void hold(struct world *w, uint64_t id, int64_t us)
{
    if (!id)
        return;
    tell(w, id, "is held", "");
    w->jobs[id].phase = HELD;
    w->jobs[id].held_until_us = w->now.boot_us + us;
    w->jobs[id].promised_us = 0;
    sched_hold(w->queue, id, w->now.boot_us + us);
}

/* Passes the windows to the scheduler, dropping those that are over. */
static void say_windows(struct world *w)
{
    size_t n = 0;
    for (size_t i = 0; i < w->closed_count; i++)
        if (w->closed[i].until_us > w->now.boot_us)
            w->closed[n++] = w->closed[i];
    w->closed_count = n;
    sched_set_maintenance(w->queue, w->closed, n);
}

/* A new window can invalidate any reservation, so all expected start times are reset. */
static void close_gpu(struct world *w, size_t at, uint32_t gpu, const struct event *ev)
{
    int64_t from_us = w->now.boot_us + ev->us;
    w->closed[at] =
        (struct sched_maintenance){ gpu, from_us, from_us + CLOCK_MINUTE + ev->limit_us };
    for (uint64_t id = 1; id <= w->last_id; id++)
        w->jobs[id].promised_us = 0;
    tell(w, gpu, "is the ordinal of a card that is closed", "");
}

static void change_windows(struct world *w, const struct event *ev)
{
    size_t n = w->closed_count, at = n ? ev->which % n : 0;
    if (ev->kind == EV_CLOSE && n < WINDOWS)
        close_gpu(w, w->closed_count++, ev->which % (uint32_t)w->inv.gpu_count, ev);
    else if (ev->kind == EV_MOVE && n)
        close_gpu(w, at, w->closed[at].ordinal, ev);
    else if (ev->kind == EV_REOPEN && n)
        w->closed[at] = w->closed[--w->closed_count];
    say_windows(w);
}

/* Requests for compute change between shares and GPUs, so all expected start times are reset. */
static void switch_shim(struct world *w)
{
    for (size_t i = 0; i < w->inv.gpu_count; i++)
        w->inv.gpus[i].shim_available = !w->inv.gpus[i].shim_available;
    for (uint64_t id = 1; id <= w->last_id; id++)
        w->jobs[id].promised_us = 0;
    tell(w, 0, "the shim is switched", w->inv.gpus[0].shim_available ? "on" : "off");
}

static struct booking roll_booking(const struct world *w, const struct event *ev)
{
    static const char *const profiles[] = { "1g.10gb", "2g.20gb", "3g.40gb" };
    uint32_t kind = ev->which % 5, count = 1 + ev->which / 5 % 8;
    struct booking_request o = { .request = kind >= 3 ? ask_gpus(1 + count / 7)
                                                      : ask_slices(profiles[kind], count),
                                 .from_wall_us = w->now.wall_us + ev->us,
                                 .length_us = 20 * CLOCK_MINUTE + ev->limit_us,
                                 .weekly = ev->which / 40 % 4 == 0 };
    if (ev->which / 160 % 8 == 0) /* meets a later week of another booking */
        o.from_wall_us += 4 * BOOKING_WEEK_US;
    o.last_wall_us = o.weekly ? o.from_wall_us + 5 * BOOKING_WEEK_US + CLOCK_DAY : 0;
    struct booking b = booking_from_request(&o, w->now.wall_us);
    text_fit(b.account, sizeof b.account, account_names[ev->account]);
    b.for_account = true;
    return b;
}

static void tell_booking(const struct world *w, const struct booking *b)
{
    AUTO(text) struct text t = TEXT_INIT;
    text_addf(&t, "%s from %.1f min for %.1f min%s: ", b->account,
              (double)(b->from_wall_us - w->now.wall_us + w->now.boot_us - CLOCK_DAY) /
                  (double)CLOCK_MINUTE,
              (double)b->length_us / (double)CLOCK_MINUTE, b->weekly.days ? ", weekly" : "");
    placement_add_text(&t, &b->place);
    tell(w, 0, "is no job, but a booking of", t.buf);
}

/* After a conflict it takes the next free time. No expected start time is reset. */
static void book(struct world *w, const struct event *ev)
{
    struct booking b = roll_booking(w, ev);
    struct booking_list others = { w->bookings, w->booking_count };
    if (w->booking_count == BOOKINGS ||
        place_possible(&w->inv, &b.request, NULL, NULL) == PLACE_NEVER)
        return;
    if (!sched_place_booking(w->queue, &w->inv, others, &b, w->now, &b.place)) {
        int64_t next_us = sched_next_free_start(w->queue, &w->inv, others, &b, w->now);
        if (!next_us)
            return;
        seen.conflicts++;
        booking_set_start(&b, next_us);
        if (!sched_place_booking(w->queue, &w->inv, others, &b, w->now, &b.place)) {
            wrong(w, 0, "the next free time of a booking is not free");
            return;
        }
    }
    seen.bookings++;
    b.id = ++w->last_booking;
    w->bookings[w->booking_count++] = b;
    tell_booking(w, &b);
    set_bookings(w);
    if (!sched_booking_is_possible(w->queue, &w->inv, &b, w->now))
        wrong(w, 0, "a new booking is at risk");
}

static void set_holder_limits(struct world *w, uint64_t id)
{
    for (size_t i = 0; i < w->inv.gpu_count; i++) {
        struct inventory_allocation *p;
        for (size_t k = 0; (p = inventory_allocation(&w->inv.gpus[i], k)); k++)
            if (p->holder.kind == HOLDER_JOB && p->holder.job_id == id)
                p->holder.until_boot_us = w->jobs[id].since_us + w->jobs[id].limit_us;
    }
}

/* Prefers jobs in bookings, which are rare. */
static uint64_t pick_to_extend(const struct world *w, uint32_t n)
{
    for (uint64_t id = 1; n % 2 && id <= w->last_id; id++)
        if (w->jobs[id].phase == RUNS && w->jobs[id].booking)
            return id;
    return pick(w, RUNS, n / 2);
}

/* After a refusal it takes what is possible. The job then uses all of its time. */
static void extend(struct world *w, uint64_t id, int64_t us)
{
    struct job *j = &w->jobs[id];
    if (!id || !j->limit_us)
        return;
    struct sched_job job = sched_job_of(w, id);
    int64_t old_end_us = j->since_us + j->limit_us;
    job.limit_us += us;
    struct sched_extension x = sched_extension_check(w->queue, &w->inv, &job, w->now);
    seen.refused_extensions += x.verdict != EXTENSION_FITS;
    job.limit_us = x.max_limit_us;
    if (sched_extension_check(w->queue, &w->inv, &job, w->now).verdict != EXTENSION_FITS)
        wrong(w, id, "is refused the extension that it was offered");
    if (job.limit_us == j->limit_us)
        return;
    seen.extensions++;
    seen.booked_extensions += j->booking != 0;
    AUTO(text) struct text t = TEXT_INIT;
    text_addf(&t, "%.1f min", (double)job.limit_us / (double)CLOCK_MINUTE);
    tell(w, id, "is extended to", t.buf);
    sched_change_time_limit(w->queue, &job);
    j->runs_us = j->limit_us = job.limit_us;
    j->ends_us = j->since_us + j->limit_us;
    set_holder_limits(w, id);
    check_bookings(w, id, old_end_us);
    for (size_t i = 0; i < j->place.count; i++)
        if (server_is_closed(w->closed, w->closed_count, j->place.items[i].ordinal,
                             j->ends_us - old_end_us, (struct now){ .boot_us = old_end_us }))
            wrong(w, id, "was extended into a maintenance window");
}

static void put_first(struct world *w, uint64_t id, bool of_all)
{
    static int64_t requests;
    if (!id || w->jobs[id].account)
        return;
    w->jobs[id].next_wall_us = ++requests;
    w->jobs[id].next_of_all = of_all;
    tell(w, id, "is put first", of_all ? "of all" : "");
    struct sched_job job = sched_job_of(w, id);
    sched_set_next(w->queue, &job);
}

/* ---- restarts ---- */

static void load_job(struct world *w, uint64_t id)
{
    const struct job *j = &w->jobs[id];
    struct sched_job job = sched_job_of(w, id);
    sched_add(w->queue, &job);
    if (j->phase == HELD)
        sched_hold(w->queue, id, j->held_until_us);
    if (j->phase == RUNS)
        sched_start(w->queue, id, &j->place, charge_dominant_ppm(&j->place), j->since_us);
}

/* As in divvyd, the new scheduler gets the usage, the jobs, the windows and the reservations. */
static void restart(struct world *w)
{
    AUTO_PTR(sched_free) struct sched *old = w->queue;
    auto_json json_t *saved = restart_save(old);
    tell(w, 0, "is no job, but a restart", "");
    w->queue = sched_new(&w->policy);
    sched_expect_gpus(w->queue, (uint32_t)w->inv.gpu_count);
    for (int a = 0; a < ACCOUNTS; a++)
        sched_set_usage(w->queue, account_names[a], 0, NULL,
                        sched_usage(old, account_names[a], 0, w->now), w->now.boot_us);
    for (uint64_t id = 1; id <= w->last_id; id++) {
        struct sched_amount granted;
        if (!sched_node_needs(old, &w->inv, id, &granted))
            continue;
        load_job(w, id);
        sched_node_restore(w->queue, id, granted);
    }
    sched_restore_reservations(w->queue, &w->inv, saved, true);
    say_windows(w);
}

/* As `divvy change` does with something that the scheduler does not see, such as the name. */
static void add_again(struct world *w, uint64_t id)
{
    auto_json json_t *saved = sched_save_reservation_of(w->queue, id);
    tell(w, id, "is added again", "");
    sched_remove(w->queue, id);
    load_job(w, id);
    sched_restore_reservations(w->queue, &w->inv, saved, true);
}

/* No reservation is lost or starts later. The other checks then hold the jobs to those starts. */
static void check_restart(struct world *w, uint32_t which)
{
    struct sched_reservation r;
    struct promises before = promises_of(w->queue);
    if (which % 4 == 0 && before.count && sched_reservation(w->queue, which / 4 % before.count, &r))
        add_again(w, r.job_id);
    else
        restart(w);
    cycle(w);
    seen.restarted_reservations += before.count;
    for (size_t i = 0; i < before.count; i++)
        if (w->jobs[before.list[i].job_id].phase != RUNS &&
            !promise_holds(&before.list[i], w->queue))
            wrong(w, before.list[i].job_id, "lost its reserved start in a restart");
}

/* ---- streams of events ---- */

static void happen(struct world *w, const struct event *ev)
{
    uint64_t id;
    switch (ev->kind) {
    case EV_SUBMIT:
        submit(w, ev);
        break;
    case EV_CANCEL:
        if (some_go_first)
            put_first(w, pick(w, WAITS, ev->which / 2), ev->which % 2);
        else
            cancel(w, pick(w, WAITS, ev->which));
        break;
    case EV_REQUEUE:
        id = pick(w, RUNS, ev->which);
        if (id)
            finish(w, id, true);
        break;
    case EV_HOLD:
        hold(w, pick(w, WAITS, ev->which), ev->us);
        break;
    case EV_PASS:
        pass(w, ev->us);
        return;
    case EV_CLOSE:
    case EV_REOPEN:
    case EV_MOVE:
        change_windows(w, ev);
        break;
    case EV_SHIM:
        switch_shim(w);
        break;
    case EV_BOOK:
        book(w, ev);
        break;
    case EV_UNBOOK:
        if (w->booking_count)
            drop_booking(w, ev->which % w->booking_count);
        break;
    case EV_EXTEND:
        extend(w, pick_to_extend(w, ev->which), ev->us);
        break;
    }
    cycle(w);
}

/* After the last submission, every job must run and the server must become free. */
static void drain(struct world *w)
{
    for (int64_t next; !w->wrong && (next = next_moment(w)) != INT64_MAX;)
        go_to(w, next);
    for (uint64_t id = 1; id <= w->last_id; id++)
        if (w->jobs[id].phase != OVER)
            wrong(w, id, "never had its turn");
    for (size_t i = 0; i < w->inv.gpu_count; i++)
        if (!inventory_gpu_free(&w->inv.gpus[i]))
            wrong(w, 0, "a card is held by nobody");
}

/* Returns NULL, or a description of the failure. Also returns a hash of the schedule. */
static const char *play(const struct stream *st, bool loud, uint64_t *ret_digest)
{
    static struct world w;
    world_init(&w, st->seed, loud);
    for (size_t i = 0; !w.wrong && i < st->count; i++) {
        happen(&w, &st->events[i]);
        if (with_restarts && !w.wrong && st->events[i].which % 3 == 0)
            check_restart(&w, st->events[i].which / 3);
    }
    if (!w.wrong)
        drain(&w);
    if (w.wrong && loud)
        printf("#   job %d %s\n", (int)w.wrong_id, w.wrong);
    *ret_digest = w.digest;
    world_done(&w);
    return w.wrong;
}

/* Removes events that are not needed for the failure: halves, quarters, down to single events. */
static void shrink(struct stream *st)
{
    uint64_t digest;
    for (size_t size = st->count / 2; size; size /= 2)
        for (size_t at = 0; at + size <= st->count;) {
            struct stream less = *st;
            less.count -= size;
            memmove(&less.events[at], &less.events[at + size],
                    (less.count - at) * sizeof *less.events);
            if (play(&less, false, &digest))
                *st = less;
            else
                at += size;
        }
}

static void check_stream(uint64_t seed)
{
    struct stream st;
    uint64_t first, again;
    roll_stream(seed, &st);
    const char *bad = play(&st, false, &first);
    if (bad) {
        shrink(&st);
        bad = play(&st, true, &first);
        fail_msg("stream %" PRIu64 ", shrunk to %zu events: a job %s", seed, st.count, bad);
    }
    without_caches = true;
    bad = play(&st, false, &again);
    without_caches = false;
    if (bad || first != again)
        fail_msg("stream %" PRIu64 " has another schedule without the scheduler's caches", seed);
}

static void random_streams_keep_every_promise(void **state)
{
    (void)state;
    struct dice d = dice_new(20260101);
    for (int i = 0; i < dice_cases(STREAMS); i++)
        check_stream(dice_roll(&d));
}

/* Making jobs nice may cost those jobs their reservations, but no other job. */
static void nice_jobs_cost_nobody_else_his_promise(void **state)
{
    (void)state;
    struct dice d = dice_new(20261225);
    some_are_nice = true;
    for (int i = 0; i < dice_cases(STREAMS / 4); i++)
        check_stream(dice_roll(&d));
    some_are_nice = false;
}

static void jobs_that_go_first_delay_no_other_accounts_reservation(void **state)
{
    (void)state;
    struct dice d = dice_new(20261227);
    some_go_first = true;
    for (int i = 0; i < dice_cases(STREAMS / 8); i++)
        check_stream(dice_roll(&d));
    some_go_first = false;
}

/* The memory limits on a shared GPU never exceed its capacity, now or in reservations. */
static void what_is_promised_of_a_gpu_fits_it(void **state)
{
    (void)state;
    struct dice d = dice_new(20261224);
    some_are_shared = true;
    for (int i = 0; i < dice_cases(STREAMS / 2); i++)
        check_stream(dice_roll(&d));
    some_are_shared = false;
}

static void batch_shares_delay_no_reserved_start(void **state)
{
    (void)state;
    struct dice d = dice_new(20261229);
    some_are_shared = batch_shares = true;
    for (int i = 0; i < dice_cases(STREAMS / 8); i++) {
        some_have_terms = i % 2;
        check_stream(dice_roll(&d));
    }
    some_are_shared = some_have_terms = batch_shares = false;
}

/* Guarantees fit their GPU and never meet unscheduled shares, and neither kind starves. */
static void compute_guarantees_hold_and_starve_nobody(void **state)
{
    (void)state;
    struct dice d = dice_new(20261226);
    some_are_shared = some_have_terms = true;
    for (int i = 0; i < dice_cases(STREAMS / 4); i++)
        check_stream(dice_roll(&d));
    check_stream(UINT64_C(6394052312532759219));  /* too few shares for all tasks */
    check_stream(UINT64_C(1067511011353590034));  /* too few slices once the shim is off */
    check_stream(UINT64_C(10181453352864339982)); /* reserved whole GPUs, then the shim comes on */
    check_stream(UINT64_C(3071860856022828050));  /* an untimed reservation joins a full list */
    some_are_shared = some_have_terms = false;
}

/* Nothing is allocated twice, no reserved start is delayed, and every booking is ready on time. */
static void bookings_and_extensions_delay_no_reserved_start(void **state)
{
    (void)state;
    struct dice d = dice_new(20261227);
    some_are_booked = true;
    for (int i = 0; i < dice_cases(STREAMS / 4); i++) {
        some_are_shared = i % 4 == 3;
        check_stream(dice_roll(&d));
    }
    some_are_booked = some_are_shared = false;
    printf(
        "# %zu bookings (%zu after a conflict) with %zu starts (%zu shortened) and %zu releases; "
        "%zu extensions (%zu in bookings) and %zu refusals\n",
        seen.bookings, seen.conflicts, seen.booked_starts, seen.shortened, seen.releases,
        seen.extensions, seen.booked_extensions, seen.refused_extensions);
    assert_true(seen.conflicts && seen.shortened && seen.releases && seen.booked_extensions &&
                seen.refused_extensions);
}

static void a_restart_delays_no_reserved_start(void **state)
{
    (void)state;
    struct dice d = dice_new(20270105);
    with_restarts = true;
    check_stream(UINT64_C(13274258873496769519)); /* the untimed reservation gives up a GPU */
    for (int i = 0; i < dice_cases(STREAMS / 2); i++) {
        some_are_booked = i % 5 == 1;
        some_are_shared = i % 5 >= 3;
        some_have_terms = batch_shares = i % 5 == 4;
        check_stream(dice_roll(&d));
    }
    with_restarts = some_are_booked = some_are_shared = some_have_terms = batch_shares = false;
    assert_true(seen.restarted_reservations > 0);
}

/* Each of these seeds found a bug that hundreds of others miss. */
static void rare_streams_keep_every_promise(void **state)
{
    (void)state;
    check_stream(UINT64_C(0x9a7aa72430f9ca55)); /* free room next to a job's reserved GPUs */
    check_stream(UINT64_C(0xf2ea628332162922)); /* reserved GPUs backfilled as early as allowed */
}

/*
 * A job that needs all GPUs, behind a stream of small jobs, must start once the longest of them has
 * ended and the GPUs have changed mode. Every second round adds a maintenance window, after which
 * the same bound applies.
 */
static void a_wide_job_does_not_starve_behind_small_ones(void **state)
{
    (void)state;
    struct dice d = dice_new(7);
    static struct world w;
    const int64_t longest = 30 * CLOCK_MINUTE;
    for (int round = 0; round < 40; round++) {
        bool endless = dice_bool(&d);
        world_init(&w, dice_roll(&d), false);
        for (size_t i = 0; i < w.inv.gpu_count; i++)
            w.inv.gpus[i].mode = w.inv.gpus[i].gpu.mig_capable ? MODE_AUTO : MODE_WHOLE;
        struct event wide = { .request = ask_gpus((uint32_t)w.inv.gpu_count),
                              .us = CLOCK_HOUR,
                              .limit_us = CLOCK_HOUR };
        uint64_t wide_id = 0;
        for (int i = 0; i < 100 && w.jobs[wide_id].phase != RUNS && !w.wrong; i++) {
            struct event small = { .account = 1,
                                   .request = ask_slices("1g.10gb", 1),
                                   .limit_us = endless ? 0 : longest,
                                   .us = 1 + (int64_t)dice_below(&d, (uint64_t)longest) };
            if (i == 10) {
                submit(&w, &wide);
                wide_id = w.last_id;
            }
            if (i == 20 && round % 2) {
                struct event close = { .kind = EV_CLOSE, .which = dice_u32(&d) };
                close.us = (int64_t)dice_below(&d, 60) * CLOCK_MINUTE;
                close.limit_us = (int64_t)dice_below(&d, 120) * CLOCK_MINUTE;
                happen(&w, &close);
            }
            submit(&w, &small);
            pass(&w, (int64_t)dice_below(&d, 3) * CLOCK_MINUTE);
        }
        if (!w.wrong && w.closed_count && w.closed[0].until_us > w.now.boot_us)
            pass(&w, w.closed[0].until_us - w.now.boot_us);
        if (!w.wrong)
            pass(&w, longest + w.policy.mode_hold_us);
        if (w.wrong)
            fail_msg("round %d: job %d %s", round, (int)w.wrong_id, w.wrong);
        assert_true(w.jobs[wide_id].phase == RUNS || w.jobs[wide_id].phase == OVER);
        world_done(&w);
    }
}

/* ---- fair-share ---- */

static const double weights[ACCOUNTS] = { 1, 2, 4 };

/* Keeps jobs pending for every account, each with its own size; later accounts have longer jobs. */
static void keep_waiting(struct world *w, struct dice *d)
{
    static const char *const profiles[ACCOUNTS] = { "3g.40gb", "1g.10gb", "2g.20gb" };
    uint32_t waiting[ACCOUNTS] = { 0 };
    for (uint64_t id = 1; id <= w->last_id; id++) {
        struct job *j = &w->jobs[id];
        waiting[j->account] += j->phase == WAITS;
        if (j->phase == OVER)
            j->phase = UNBORN;
    }
    for (uint32_t a = 0; a < ACCOUNTS; a++) {
        struct event ev = { .account = a, .request = ask_slices(profiles[a], 1) };
        ev.us = (int64_t)(1 + dice_below(d, 60 * (a + 1))) * CLOCK_MINUTE;
        ev.limit_us = ev.us;
        while (waiting[a]++ < 12)
            submit(w, &ev);
    }
}

static void add_held(struct world *w, double held[ACCOUNTS])
{
    for (int a = 0; a < ACCOUNTS; a++) {
        struct sched_account got;
        assert_true(sched_account(w->queue, account_names[a], w->now, &got));
        held[a] += (double)got.running_ppm;
    }
}

static void share_server(struct world *w, uint64_t seed)
{
    world_init(w, seed, false);
    w->policy.mode_hold_us = 0;
    sched_set_policy(w->queue, &w->policy, w->now);
    for (size_t i = 0; i < w->inv.gpu_count; i++)
        w->inv.gpus[i].mode = w->inv.gpus[i].gpu.mig_capable ? MODE_SLICES : MODE_WHOLE;
    for (int a = 0; a < ACCOUNTS; a++)
        sched_set_weight(w->queue, account_names[a], weights[a]);
}

/* On a full server each account's usage follows its weight, whatever its job sizes and lengths. */
static void a_full_server_is_shared_by_weight(void **state)
{
    (void)state;
    static struct world w;
    struct dice d = dice_new(11);
    double held[ACCOUNTS] = { 0 }, sum = 0;
    share_server(&w, dice_roll(&d));
    for (int i = 0; i < 1200 && !w.wrong; i++) {
        keep_waiting(&w, &d);
        pass(&w, 5 * CLOCK_MINUTE);
        if (i > 200)
            add_held(&w, held);
    }
    if (w.wrong)
        fail_msg("job %d %s", (int)w.wrong_id, w.wrong);
    for (int a = 0; a < ACCOUNTS; a++)
        sum += held[a];
    for (int a = 0; a < ACCOUNTS; a++) {
        double got = held[a] / sum, due = weights[a] / 7;
        printf("# %s: due %.3f of the server, got %.3f\n", account_names[a], due, got);
        assert_true(got > due * 0.9 && got < due * 1.1);
    }
    world_done(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(random_streams_keep_every_promise),
        cmocka_unit_test(nice_jobs_cost_nobody_else_his_promise),
        cmocka_unit_test(jobs_that_go_first_delay_no_other_accounts_reservation),
        cmocka_unit_test(what_is_promised_of_a_gpu_fits_it),
        cmocka_unit_test(batch_shares_delay_no_reserved_start),
        cmocka_unit_test(compute_guarantees_hold_and_starve_nobody),
        cmocka_unit_test(bookings_and_extensions_delay_no_reserved_start),
        cmocka_unit_test(a_restart_delays_no_reserved_start),
        cmocka_unit_test(rare_streams_keep_every_promise),
        cmocka_unit_test(a_wide_job_does_not_starve_behind_small_ones),
        cmocka_unit_test(a_full_server_is_shared_by_weight),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
