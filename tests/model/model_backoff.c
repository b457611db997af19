/*
 * Random streams of tests and urgent jobs against preemptible trainings, with restarts of the
 * scheduler in between. No training may be reloaded again and again, and neither the trainings nor
 * the tests may wait for longer than core/sched/preemption_backoff.h allows. Time passes only up to
 * sched_wake_us.
 *
 *     DIVVY_TEST_SEED=N model_backoff    repeats a run
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/macros.h"
#include "base/parse/json_fields.h"
#include "base/strv.h"
#include "core/sched/preemption_backoff.h"
#include "lib/random.h"
#include "lib/server.h"

#define RUNS 200
#define JOBS 80
#define HALF_HOUR (30 * CLOCK_MINUTE)

enum tier : uint32_t { SPOT = 0, TEST, URGENT };
static const char *const qos_names[] = { "spot", "normal", "urgent" };

struct job {
    enum tier tier;
    bool runs, ended;
    int64_t since_us, length_us;
    struct placement place;
    int64_t preempted_us, protected_until_us;
    enum tier preempted_by, protected_from;
    bool backs_off;
};

struct world {
    struct inventory inv;
    struct sched *queue;
    struct now now;
    struct job jobs[JOBS + 1];
    uint64_t last;
    int64_t disturbed_us; /* when a test or an urgent job last started or ended */
    bool restarted_early; /* in this cycle */
};

static uint64_t seed;
static struct {
    size_t quiet, longest, early, refused, overruled;
} seen;

#define EXPECT(condition)                                                                          \
    do {                                                                                           \
        if (!(condition))                                                                          \
            fail_msg("seed %" PRIu64 ": not true: %s", seed, #condition);                          \
    } while (0)
#define EACH_JOB(j, w) for (struct job * (j) = (w)->jobs + 1; (j) <= (w)->jobs + (w)->last; (j)++)

static uint64_t id_of(const struct world *w, const struct job *j)
{
    return (uint64_t)(j - w->jobs);
}

static struct sched *new_queue(void)
{
    struct sched *s = sched_new(&(struct sched_policy)SCHED_POLICY_DEFAULT);
    for (uint32_t tier = SPOT; tier <= URGENT; tier++) {
        struct qos q;
        qos_init(&q, qos_names[tier]);
        q.priority = tier;
        q.preempt = tier == SPOT ? PREEMPT_REQUEUE : PREEMPT_NEVER;
        if (tier != SPOT)
            strv_add(&q.preempts, "spot");
        sched_set_qos(s, &q);
        qos_done(&q);
    }
    return s;
}

static void add(struct world *w, const struct job *j)
{
    sched_add(w->queue, &(struct sched_job){ .id = id_of(w, j),
                                             .account = "lab",
                                             .qos = qos_names[j->tier],
                                             .request = ask_gpus(1),
                                             .limit_us = j->length_us });
}

static void submit(struct world *w, enum tier tier, int64_t length_us)
{
    w->jobs[++w->last] = (struct job){ .tier = tier, .length_us = length_us };
    add(w, &w->jobs[w->last]);
}

static void restart_scheduler(struct world *w)
{
    auto_json json_t *saved = sched_save_preemptions(w->queue);
    sched_free(w->queue);
    w->queue = new_queue();
    sched_restore_preemptions(w->queue, saved, w->now.boot_us);
    EACH_JOB(j, w)
    {
        if (!j->ended)
            add(w, j);
        if (j->runs)
            sched_start(w->queue, id_of(w, j), &j->place, PPM, j->since_us);
    }
}

static int64_t may_restart_us(const struct world *w, const struct job *j)
{
    int64_t quiet_us = MAX_OF(w->disturbed_us, j->preempted_us) + 5 * CLOCK_MINUTE;
    return j->backs_off ? MIN_OF(quiet_us, j->preempted_us + HALF_HOUR) : 0;
}

static void start(struct world *w, const struct sched_decision *d)
{
    struct job *j = &w->jobs[d->job_id];
    int64_t now_us = w->now.boot_us;
    EXPECT(!server_apply(&w->inv, d, j->length_us, w->now));
    if (j->backs_off) {
        w->restarted_early = w->restarted_early || now_us < may_restart_us(w, j);
        seen.longest += now_us == j->preempted_us + HALF_HOUR;
        seen.quiet += now_us == w->disturbed_us + 5 * CLOCK_MINUTE;
        j->protected_until_us = now_us + HALF_HOUR;
    }
    w->disturbed_us = j->tier == SPOT ? w->disturbed_us : now_us;
    j->runs = true;
    j->backs_off = false;
    j->since_us = now_us;
    placement_copy(&d->place, &j->place);
    sched_start(w->queue, d->job_id, &d->place, PPM, now_us);
}

static void release(struct world *w, struct job *j)
{
    server_end(&w->inv, id_of(w, j), w->now);
    placement_done(&j->place);
    j->runs = false;
}

static bool is_protected(const struct job *j, enum tier from, int64_t at_us)
{
    return at_us < j->protected_until_us && from <= j->protected_from;
}

static void preempt(struct world *w, struct job *j, enum tier by)
{
    int64_t now_us = w->now.boot_us;
    EXPECT(!is_protected(j, by, now_us));
    seen.overruled += now_us < j->protected_until_us;
    j->backs_off = j->preempted_us && now_us - j->preempted_us <= HALF_HOUR;
    j->protected_from = MIN_OF(by, j->preempted_by);
    j->protected_until_us = 0;
    j->preempted_us = now_us;
    j->preempted_by = by;
    release(w, j);
    sched_requeue(w->queue, id_of(w, j), now_us);
}

static bool cycle(struct world *w)
{
    struct sched_decision d;
    AUTO(sched_preemption) struct sched_preemption p = {};
    w->inv.now = w->now;
    sched_cycle(w->queue, w->now);
    for (; sched_next(w->queue, &w->inv, w->now, &d) > 0; sched_decision_done(&d))
        start(w, &d);
    if (!sched_preempt(w->queue, &w->inv, w->now, &p))
        return false;
    sched_record_preemption(w->queue, &p, w->now.boot_us);
    EXPECT(p.count == 1);
    preempt(w, &w->jobs[p.victims[0]], w->jobs[p.job_id].tier);
    return true;
}

static bool waits(const struct job *j)
{
    return !j->runs && !j->ended;
}

static size_t free_gpus(struct world *w)
{
    size_t count = w->inv.gpu_count;
    EACH_JOB(j, w)
    count -= j->runs;
    return count;
}

/* Nothing happens between two cycles, so this holds until just before the next one. */
static void check_waits(struct world *w, int64_t at_us)
{
    EACH_JOB(j, w)
    {
        if (!waits(j) || at_us < may_restart_us(w, j))
            continue;
        EXPECT(!free_gpus(w));
        EACH_JOB(v, w)
        if (j->tier != SPOT && v->tier == SPOT && v->runs)
            EXPECT(is_protected(v, j->tier, at_us));
    }
}

/* Only the threat of losing its GPU to another training ends a wait early. */
static void check_early_restart(struct world *w)
{
    bool has_competitor = false;
    EACH_JOB(j, w)
    has_competitor =
        has_competitor || (j->tier == SPOT && (waits(j) || j->since_us == w->now.boot_us) &&
                           j->protected_until_us != w->now.boot_us + HALF_HOUR);
    EXPECT(!w->restarted_early || has_competitor);
    seen.early += w->restarted_early;
    w->restarted_early = false;
}

static void check_reason(struct world *w, const struct job *j)
{
    struct sched_explanation x;
    bool runs_training = false;
    EACH_JOB(v, w)
    runs_training = runs_training || (v->tier == SPOT && v->runs);
    sched_explain(w->queue, &w->inv, id_of(w, j), w->now, &x);
    const struct reason_clause *last = &x.reason.clauses[x.reason.count - 1];
    if (j->tier == SPOT && free_gpus(w))
        EXPECT(last->code == REASON_PREEMPTED_TWICE && last->from_wall_us == may_restart_us(w, j));
    EXPECT((last->code == REASON_PROTECTED) == (j->tier != SPOT && runs_training));
    if (last->code == REASON_PROTECTED)
        EXPECT(last->until_wall_us == w->jobs[last->job].protected_until_us);
    seen.refused += last->code == REASON_PROTECTED;
}

static void schedule(struct world *w)
{
    while (cycle(w))
        continue;
    check_early_restart(w);
    EACH_JOB(j, w)
    if (waits(j))
        check_reason(w, j);
}

static void pass_time(struct world *w, int64_t us)
{
    for (int64_t until_us = w->now.boot_us + us; w->now.boot_us < until_us; schedule(w)) {
        int64_t next_us = MIN_OF(until_us, sched_wake_us(w->queue));
        EACH_JOB(j, w)
        if (j->runs)
            next_us = MIN_OF(next_us, j->since_us + j->length_us);
        EXPECT(next_us > w->now.boot_us);
        check_waits(w, next_us - 1);
        w->now = (struct now){ .boot_us = next_us, .wall_us = next_us };
        EACH_JOB(j, w)
        if (j->runs && j->since_us + j->length_us == next_us) {
            release(w, j);
            j->ended = true;
            w->disturbed_us = next_us;
            sched_end(w->queue, id_of(w, j), next_us);
        }
    }
}

static struct world world_new(uint64_t gpus, uint64_t trainings)
{
    struct world w = { .queue = new_queue(), .now = { CLOCK_DAY, CLOCK_DAY } };
    for (uint64_t i = 0; i < gpus; i++)
        (void)inventory_add(&w.inv, gpu_model_rtx4090());
    for (uint64_t i = 0; i < trainings; i++)
        submit(&w, SPOT, 30 * CLOCK_DAY);
    schedule(&w);
    return w;
}

static void world_done(struct world *w)
{
    EACH_JOB(j, w)
    placement_done(&j->place);
    inventory_done(&w->inv);
    sched_free(w->queue);
}

static int64_t roll_seconds(struct dice *d, uint64_t most)
{
    return (int64_t)(1 + dice_below(d, most)) * CLOCK_SECOND;
}

static void trainings_and_tests_wait_only_as_long_as_the_rule_says(void **state)
{
    (void)state;
    uint64_t first = dice_new(1).state;
    for (seed = first; seed < first + RUNS; seed++) {
        struct dice d = { .state = seed };
        uint64_t gpus = 1 + dice_below(&d, 3), longest_gap_s = 120 + dice_below(&d, 900);
        AUTO(world) struct world w = world_new(gpus, gpus + !dice_below(&d, 4));
        while (w.last < JOBS) {
            pass_time(&w, roll_seconds(&d, longest_gap_s));
            if (!dice_below(&d, 4))
                restart_scheduler(&w);
            submit(&w, dice_below(&d, 12) ? TEST : URGENT,
                   roll_seconds(&d, dice_below(&d, 10) ? 60 : 900));
            schedule(&w);
        }
    }
    assert_true(seen.quiet && seen.longest && seen.early && seen.refused && seen.overruled);
}

static void a_later_training_does_not_take_the_place_of_one_that_waits(void **state)
{
    (void)state;
    AUTO(world) struct world w = world_new(1, 2);
    for (int i = 0; i < 2; i++) {
        submit(&w, TEST, CLOCK_SECOND);
        schedule(&w);
        pass_time(&w, CLOCK_MINUTE);
    }
    assert_true(w.jobs[1].runs && w.jobs[1].protected_until_us && !w.jobs[2].since_us);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(trainings_and_tests_wait_only_as_long_as_the_rule_says),
        cmocka_unit_test(a_later_training_does_not_take_the_place_of_one_that_waits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
