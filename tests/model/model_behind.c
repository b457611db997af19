/*
 * Checks that jobs behind a job in the queue never delay its start or its start estimate.
 *
 * Random job lists run in FIFO order, once in full and once truncated after each job; that job must
 * not be worse off in the full list. Also checks that computing start estimates for jobs without a
 * reservation changes no start time.
 *
 * Every job runs until its limit, because an early end frees resources in a way that backfill
 * cannot foresee.
 *
 *     DIVVY_TEST_SEED=N model_behind    repeats a run
 */
#include "lib/random.h"
#include "lib/queued_server.h"
#include "lib/share_requests.h"

#define LISTS 1500
#define JOBS 9             /* at most eight are pending, so each gets a reservation */
#define BEGIN_US CLOCK_DAY /* as begin_server sets it */

struct listed {
    int64_t submit_us; /* since BEGIN_US; ascending */
    int64_t limit_us;
    struct request request;
};

struct list {
    struct listed jobs[JOBS];
    size_t count;
    size_t a100s, others; /* GPU counts */
    int64_t mode_hold_us;
    uint32_t reservations;
    bool shared; /* all GPUs are shared, with the shim */
    bool tells;  /* compute start estimates after each cycle */
};

/* Times by job ID, since BEGIN_US; INT64_MAX: never. */
struct outcome {
    int64_t promised_us[JOBS + 1]; /* the first estimate that was given */
    int64_t started_us[JOBS + 1];
};

static struct request random_request(struct dice *d, const struct list *l)
{
    static const char *const profiles[] = { "1g.10gb", "2g.20gb", "3g.40gb", "4g.40gb", "7g.80gb" };
    size_t most = l->a100s > l->others ? l->a100s : l->others;
    if (dice_below(d, 2))
        return ask_gpus(1 + (uint32_t)dice_below(d, most));
    return ask_slices(profiles[dice_below(d, 5)], 1 + (uint32_t)dice_below(d, l->a100s));
}

static void roll_list(struct dice *d, struct list *l)
{
    int64_t at_us = 0;
    *l = (struct list){ .count = JOBS, .reservations = 8 };
    l->a100s = 1 + dice_below(d, 3);
    l->others = dice_below(d, 3);
    l->mode_hold_us = dice_bool(d) ? 0 : 10 * CLOCK_MINUTE;
    for (size_t i = 0; i < JOBS; i++) {
        at_us += (int64_t)dice_below(d, 4) * 7 * CLOCK_MINUTE;
        l->jobs[i] =
            (struct listed){ .submit_us = at_us,
                             .limit_us = (1 + (int64_t)dice_below(d, 9)) * 10 * CLOCK_MINUTE,
                             .request = random_request(d, l) };
    }
}

/* One or two shared GPUs, and mostly requests for shares. */
static void roll_share_list(struct dice *d, struct list *l)
{
    roll_list(d, l);
    l->shared = true;
    l->a100s = 0;
    l->others = 1 + dice_below(d, 2);
    for (size_t i = 0; i < JOBS; i++) {
        l->jobs[i].request = dice_below(d, 10) ? roll_share_request(d) : ask_gpus(1);
        l->jobs[i].request.count = l->others == 1 ? 1 : l->jobs[i].request.count;
    }
}

static void begin(const struct list *l)
{
    struct sched_policy policy = SCHED_POLICY_DEFAULT;
    policy.order = (struct sched_priority_weights){ .share = 0 };
    policy.mode_hold_us = l->mode_hold_us;
    policy.reservations = l->reservations;
    begin_server(&policy);
    for (size_t i = 0; i < l->a100s; i++)
        (void)inventory_add(&inv, gpu_model_a100_80());
    for (size_t i = 0; i < l->others; i++)
        (void)inventory_add(&inv, gpu_model_rtx4090());
    for (size_t i = 0; l->shared && i < inv.gpu_count; i++) {
        inv.gpus[i].mode = MODE_SHARED;
        inv.gpus[i].shim_available = true;
    }
}

static int64_t since_begin_us(void)
{
    return now.boot_us - BEGIN_US;
}

static void submit(uint64_t id, const struct listed *it)
{
    struct sched_job j = { .id = id,
                           .uid = 1001,
                           .user = "alice",
                           .account = "alice",
                           .request = it->request,
                           .limit_us = it->limit_us,
                           .submit_us = now.boot_us };
    limits[id] = it->limit_us;
    sched_add(queue, &j);
}

static void end_due(const struct outcome *o, size_t come)
{
    for (uint64_t id = 1; id <= come; id++)
        if (o->started_us[id] != INT64_MAX && o->started_us[id] + limits[id] == since_begin_us())
            end(id);
}

static void note_starts(struct outcome *o)
{
    struct sched_reservation r;
    for (size_t i = 0; i < start_count; i++)
        o->started_us[started[i]] = since_begin_us();
    start_count = 0;
    for (size_t i = 0; sched_reservation(queue, i, &r); i++)
        if (o->promised_us[r.job_id] == INT64_MAX && r.when_us != INT64_MAX)
            o->promised_us[r.job_id] = r.when_us - BEGIN_US;
}

/* Returns the time of the next submission or job end; INT64_MAX: none. */
static int64_t next_us(const struct list *l, size_t count, size_t come, const struct outcome *o)
{
    int64_t next = come < count ? l->jobs[come].submit_us : INT64_MAX;
    for (uint64_t id = 1; id <= come; id++) {
        int64_t end_us = o->started_us[id] == INT64_MAX ? 0 : o->started_us[id] + limits[id];
        if (end_us > since_begin_us() && end_us < next)
            next = end_us;
    }
    return next;
}

/* Runs the first `count` jobs until all have ended. */
static void play(const struct list *l, size_t count, struct outcome *ret)
{
    size_t come = 0;
    begin(l);
    for (size_t i = 0; i <= JOBS; i++)
        ret->promised_us[i] = ret->started_us[i] = INT64_MAX;
    for (int64_t at; (at = next_us(l, count, come, ret)) != INT64_MAX;) {
        pass(at - since_begin_us());
        end_due(ret, come);
        for (; come < count && l->jobs[come].submit_us == at; come++)
            submit(come + 1, &l->jobs[come]);
        cycle();
        if (l->tells)
            sched_estimate_starts(queue, &inv, now);
        note_starts(ret);
    }
    for (uint64_t id = 1; id <= count; id++)
        assert_true(ret->started_us[id] != INT64_MAX);
    (void)end_server(NULL);
}

static int minutes(int64_t us)
{
    return (int)(us / CLOCK_MINUTE);
}

static void tell(const struct list *l, const struct outcome *all)
{
    printf("# %zu A100, %zu RTX 4090, mode_hold %d min\n", l->a100s, l->others,
           minutes(l->mode_hold_us));
    for (size_t i = 0; i < l->count; i++) {
        AUTO(text) struct text t = TEXT_INIT;
        request_add_text(&t, &l->jobs[i].request);
        printf("# %zu comes at %d min for %d min, asks for %s; starts at %d\n", i + 1,
               minutes(l->jobs[i].submit_us), minutes(l->jobs[i].limit_us), t.buf,
               minutes(all->started_us[i + 1]));
    }
}

/* Returns whether a job ahead of job n started earlier, which may legitimately delay n. */
static bool is_pushed(const struct outcome *all, const struct outcome *less, size_t n)
{
    bool pushed = false;
    for (size_t i = 1; i < n; i++)
        pushed = pushed || all->started_us[i] < less->started_us[i];
    return pushed;
}

/* Returns whether later jobs delayed job n beyond its start or estimate without them. */
static bool notices(const struct outcome *all, const struct outcome *less, size_t n)
{
    if (is_pushed(all, less, n))
        return false;
    int64_t by_us = less->started_us[n];
    if (less->promised_us[n] != INT64_MAX && less->promised_us[n] > by_us)
        by_us = less->promised_us[n];
    return all->started_us[n] > by_us || all->promised_us[n] > less->promised_us[n];
}

/* Returns the first job that later jobs delay, or 0. */
static size_t who_notices(const struct list *l, struct outcome *all, struct outcome *less)
{
    play(l, l->count, all);
    for (size_t n = 1; n < l->count; n++) {
        play(l, n, less);
        if (notices(all, less, n))
            return n;
    }
    return 0;
}

/* Removes the jobs that are not needed to reproduce the failure. */
static void shrink(struct list *l)
{
    struct outcome all, less;
    for (size_t i = 0; i < l->count;) {
        struct list fewer = *l;
        fewer.count--;
        memmove(&fewer.jobs[i], &fewer.jobs[i + 1], (fewer.count - i) * sizeof *fewer.jobs);
        if (who_notices(&fewer, &all, &less))
            *l = fewer;
        else
            i++;
    }
}

static void check_lists(struct dice d, void (*roll)(struct dice *, struct list *), int lists)
{
    struct outcome all, less;
    int waited = 0;
    for (int i = 0; i < lists; i++) {
        struct list l;
        roll(&d, &l);
        if (who_notices(&l, &all, &less)) {
            shrink(&l);
            size_t n = who_notices(&l, &all, &less);
            tell(&l, &all);
            fail_msg("list %d: job %zu starts at %d min and not at %d, for those behind it", i, n,
                     minutes(all.started_us[n]), minutes(less.started_us[n]));
        }
        for (size_t k = 0; k < l.count; k++)
            waited += all.started_us[k + 1] > l.jobs[k].submit_us;
    }
    assert_true(waited > lists); /* otherwise the test proved nothing */
}

static void nobody_notices_who_is_behind_him(void **state)
{
    (void)state;
    check_lists(dice_new(20261224), roll_list, dice_cases(LISTS));
}

static void later_shares_delay_no_earlier_share(void **state)
{
    (void)state;
    check_lists(dice_new(20261226), roll_share_list, dice_cases(LISTS / 2));
}

static void starts_that_are_told_change_none(void **state)
{
    (void)state;
    struct dice d = dice_new(20261225);
    struct outcome silent, told;
    size_t more = 0;
    for (int i = 0; i < dice_cases(LISTS); i++) {
        struct list l;
        roll_list(&d, &l);
        l.reservations = 1 + (uint32_t)i % 4;
        play(&l, l.count, &silent);
        l.tells = true;
        play(&l, l.count, &told);
        assert_memory_equal(told.started_us, silent.started_us, sizeof told.started_us);
        for (size_t k = 1; k <= l.count; k++)
            more += told.promised_us[k] != INT64_MAX && silent.promised_us[k] == INT64_MAX;
    }
    assert_true(more > (size_t)dice_cases(LISTS / 2)); /* otherwise too few estimates were given */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nobody_notices_who_is_behind_him),
        cmocka_unit_test(later_shares_delay_no_earlier_share),
        cmocka_unit_test(starts_that_are_told_change_none),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
