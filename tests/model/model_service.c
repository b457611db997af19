/*
 * Random commands, failures, moves and restarts of divvyd against the controller of a service. Its
 * guarantees are checked at every step, and it must converge once the disturbances end. The reports
 * of several services that take turns on a GPU are checked against the fate of their requests.
 *
 *     DIVVY_TEST_SEED=N model_service    repeats a run
 */
#include "lib/gpu_owner.h"

#include "lib/random.h"

#define RUNS 300
#define EVENTS 120
#define TURN_RUNS 20
#define HOLD_US (9 * CLOCK_MINUTE) /* as in the endpoint */

static uint64_t seed;
static uint64_t steps_seen[STEP_WAKE + 1];

#define EXPECT(condition)                                                                          \
    do {                                                                                           \
        if (!(condition))                                                                          \
            fail_msg("seed %" PRIu64 ": not true: %s", seed, #condition);                          \
    } while (0)

static uint32_t roll(struct dice *d, uint32_t n)
{
    return (uint32_t)dice_below(d, n);
}

/* ---- invariants ---- */

static void check_stop(const struct world *w, const struct replica *r)
{
    bool runs = r->seen.job == REPLICA_JOB_RUNNING;
    EXPECT(r->number == REPLICA_ENDPOINT || !replica_has_loaded(r));
    if (r->state == REPLICA_DRAINING && runs)
        EXPECT((r->seen.drain_seen && !r->seen.open) ||
               w->now_us - r->since_us >= w->goal.drain_us);
}

/* An update takes a ready replica away only for a ready one, or else to make room for one. */
static void check_update(const struct world *w, const struct replica *r)
{
    const struct replica *successor = replica_partner(&w->state, r);
    if (r->state != REPLICA_READY || r->successor)
        return;
    EXPECT(successor);
    if (!successor)
        return;
    const struct replica *blocker = controller_update_blocker(&w->state);
    EXPECT(!blocker || !blocker->held || r->held || r->version == successor->version);
    if (successor->state == REPLICA_READY)
        return;
    EXPECT(successor->seen.no_room && !successor->failures && !r->seen.irreplaceable);
    EXPECT(w->state.gap || world_count(w, REPLICA_READY) > 1);
    for (size_t i = 0; i < w->state.count; i++) {
        const struct replica *other = &w->state.replicas[i];
        EXPECT(other->state != REPLICA_DRAINING || other->version != r->version || r->held);
    }
    EXPECT(!world_count(w, REPLICA_LOADING));
}

/* While an update is held, the number of a replica that has worked keeps that version. */
static void check_move(const struct world *w, const struct service_step *step)
{
    const struct replica *r = step->replica, *blocker = controller_update_blocker(&w->state);
    if (!w->state.trial || !blocker || !blocker->held || r->held || r->version == w->state.version)
        return;
    const struct replica *partner = replica_partner(&w->state, r);
    EXPECT(step->returns || (partner && partner->version != w->state.version));
}

static void check_sleep(const struct world *w)
{
    const struct controller_state *s = &w->state;
    EXPECT(s->sleep == SLEEP_ASKING && s->seen.sleep_confirmed == s->sleep_request);
    EXPECT(!s->seen.open && (!s->seen.held || w->goal.yield));
    EXPECT(!w->goal.cannot_start && s->version != w->bad_version);
    EXPECT(world_count(w, REPLICA_READY) + world_count(w, REPLICA_UNREADY) > 0);
}

static void check_step(struct world *w, const struct service_step *step)
{
    const struct replica *r = step->replica;
    steps_seen[step->kind]++;
    if (step->kind == STEP_STOP)
        check_stop(w, r);
    if (step->kind == STEP_DRAIN && step->cause == CAUSE_UPDATE)
        check_update(w, r);
    if (step->kind == STEP_DRAIN && step->cause == CAUSE_MOVE)
        check_move(w, step);
    if (step->kind == STEP_FAIL && r->seen.job == REPLICA_JOB_RUNNING && replica_has_loaded(r))
        EXPECT(r->seen.activity != GPU_ACTIVITY_BUSY ||
               (step->cause == CAUSE_FAILING && !r->seen.open));
    if (step->kind == STEP_UNREADY && r->seen.slow)
        EXPECT(world_count(w, REPLICA_READY) > 1);
    if (step->kind == STEP_SLEEP)
        check_sleep(w);
}

/* What users are shown agrees with what the world would do with a request. */
static void check_reports(const struct world *w)
{
    enum service_state shown = controller_shown_state(&w->state, &w->goal);
    const struct replica *endpoint = controller_state_endpoint(&w->state);
    bool serves = false, starts = !w->goal.cannot_start && w->state.version != w->bad_version;
    for (const struct world_job *j = w->jobs; j < w->jobs + WORLD_JOBS; j++)
        serves = serves || (j->id && j->number && j->loaded && j->seen.job == REPLICA_JOB_RUNNING);
    if (shown == SERVICE_READY || shown == SERVICE_DEGRADED)
        EXPECT(serves);
    if (shown == SERVICE_SLEEPING)
        EXPECT(starts && controller_would_wake(&w->state, &w->goal));
    if (controller_would_wake(&w->state, &w->goal)) /* /health returns 200 */
        EXPECT(serves || starts);
    if (shown == SERVICE_DOWN && endpoint && endpoint->state == REPLICA_READY)
        EXPECT(!controller_would_wake(&w->state, &w->goal));
    if (shown == SERVICE_DOWN && w->state.sleep != SLEEP_ASLEEP)
        EXPECT(!world_count(w, REPLICA_READY));
}

static void check_state(struct world *w)
{
    uint32_t incumbents[32] = { 0 }, successors[32] = { 0 }, numbers = 0, jobs = 0;
    for (size_t i = 0; i < w->state.count; i++) {
        const struct replica *r = &w->state.replicas[i];
        if (r->state == REPLICA_READY) /* it has links */
            EXPECT(world_find(w, r->job_id)->seen.job == REPLICA_JOB_RUNNING);
        EXPECT(!r->job_id == (r->state == REPLICA_BACKOFF));
        jobs += r->job_id != 0;
        if (replica_is_active(r))
            (r->successor ? successors : incumbents)[r->number]++;
    }
    for (size_t number = 0; number < 32; number++) {
        EXPECT(incumbents[number] <= 1 && successors[number] <= incumbents[number]);
        numbers += incumbents[number];
    }
    EXPECT(numbers == (w->state.sleep == SLEEP_ASLEEP ? 0 : w->goal.replicas));
    for (size_t i = 0; i < WORLD_JOBS; i++)
        jobs -= w->jobs[i].id != 0;
    EXPECT(jobs == 0);
    check_reports(w);
}

/* ---- events ---- */

static void command(struct world *w, struct dice *d)
{
    switch (roll(d, 5)) {
    case 0:
        w->goal.replicas = roll(d, 6);
        break;
    case 1:
        (void)controller_update(&w->state, true, dice_bool(d));
        w->bad_version = dice_bool(d) ? w->state.version : w->bad_version;
        break;
    case 2:
        if (w->state.previous_version)
            controller_undo(&w->state, dice_bool(d));
        break;
    case 3:
        controller_restart(&w->state, dice_bool(d));
        break;
    default:
        w->state.endpoint_version++;
    }
    controller_resume(&w->state, w->now_us);
}

static void disturb_job(struct world *w, struct dice *d)
{
    struct world_job *j = &w->jobs[roll(d, 8)];
    struct replica_observation *seen = &j->seen;
    if (!j->id || seen->job != REPLICA_JOB_RUNNING)
        return;
    switch (roll(d, j->loaded && j->number ? 7 : 1)) {
    case 0:
        seen->job = REPLICA_JOB_ENDING;
        seen->blameless = !roll(d, 4);
        break;
    case 1:
        seen->passing = !seen->passing;
        seen->ready_failures = seen->passing ? 0 : 3;
        seen->slow = roll(d, 4);
        break;
    case 2:
        seen->alive_failures = roll(d, 12);
        seen->activity = (enum gpu_activity)roll(d, 3);
        seen->activity_from_us = seen->alive_failing_us = w->now_us - CLOCK_MINUTE;
        seen->activity_until_us = w->now_us;
        break;
    case 3:
        seen->failing_us = w->now_us;
        seen->outcomes.ended += 3;
        seen->outcomes.failed += 3;
        seen->probe_failures = dice_bool(d) ? 0 : roll(d, 4);
        break;
    case 4:
        seen->outcomes.ended += roll(d, 40);
        seen->failing_us = seen->probe_failures = 0;
        break;
    default:
        seen->open = roll(d, 2);
        seen->irreplaceable = !roll(d, 3);
    }
}

static void disturb_endpoint(struct world *w, struct dice *d)
{
    struct endpoint_observation *seen = &w->state.seen;
    seen->open = !roll(d, 5);
    seen->held = !roll(d, 5);
    seen->idle_since_us = roll(d, 5) ? seen->idle_since_us : w->now_us;
    w->goal.cannot_start = !roll(d, 5);
    w->goal.yield = !roll(d, 4);
}

static void disturb(struct world *w, struct dice *d)
{
    uint32_t gpu = roll(d, w->gpus);
    switch (roll(d, 12)) {
    case 0:
    case 1:
        command(w, d);
        break;
    case 2:
        w->closed[gpu] = dice_bool(d) ? MOVE_NONE : (enum move_urgency)roll(d, 4);
        break;
    case 3:
        w->taken[gpu] = 0;
        w->taken[gpu] = roll(d, w->slices - world_used(w, gpu) + 1);
        break;
    case 4:
        world_reload(w);
        break;
    case 5:
        w->refuses = !roll(d, 6);
        w->now_us += roll(d, 3) ? 0 : roll(d, 400) * CLOCK_SECOND;
        break;
    case 6:
        disturb_endpoint(w, d);
        break;
    default:
        disturb_job(w, d);
    }
}

static void run_checked(struct world *w, struct dice *d, uint32_t ticks)
{
    for (; ticks; ticks--) {
        if (dice_bool(d))
            w->state.seen.sleep_confirmed = w->state.sleep_request;
        world_tick(w);
        check_state(w);
    }
}

/* Ends all disturbances. There is room for every replica, but not always for one more. */
static void calm(struct world *w)
{
    for (struct world_job *j = w->jobs; j < w->jobs + WORLD_JOBS; j++)
        j->seen = (struct replica_observation){ .job = j->seen.job,
                                                .gpu = j->seen.gpu,
                                                .passing = j->loaded };
    for (uint32_t gpu = 0; gpu < w->gpus; gpu++) {
        w->taken[gpu] = 0;
        w->closed[gpu] = MOVE_NONE;
    }
    if (w->goal.replicas > w->gpus * w->slices)
        w->goal.replicas = w->gpus * w->slices;
    w->bad_version = 0;
    w->refuses = w->goal.cannot_start = w->goal.yield = false;
    w->goal.sleep_after_us = 0;
    w->state.gap = w->state.gap || w->goal.replicas == 1;
}

static void settle(struct world *w, struct dice *d)
{
    for (int i = 0; i < 7; i++) { /* each new replica may wait for requests */
        for (struct world_job *j = w->jobs; j < w->jobs + WORLD_JOBS; j++)
            j->seen.outcomes.ended = j->loaded ? 100 : 0;
        w->now_us += BACKOFF_MAX_US;
        run_checked(w, d, 80);
    }
}

static void check_converged(struct world *w)
{
    EXPECT(world_count(w, REPLICA_READY) == w->goal.replicas);
    EXPECT(w->state.count == w->goal.replicas + w->goal.endpoint);
    EXPECT(!controller_is_updating(&w->state));
    EXPECT(world_decide(w) == INT64_MAX);
}

static struct world random_world(struct dice *d)
{
    struct world w = world_new(1 + roll(d, 3), 1 + roll(d, 3), 1 + roll(d, 5));
    w.check = check_step;
    w.load_us = roll(d, 4) * CLOCK_SECOND;
    w.goal.drain_us = roll(d, 5) * CLOCK_SECOND;
    return w;
}

static void it_keeps_its_guarantees_and_converges(void **state)
{
    (void)state;
    uint64_t first = dice_new(1).state;
    for (seed = first; seed < first + RUNS; seed++) {
        struct dice d = { .state = seed };
        AUTO(world) struct world w = random_world(&d);
        w.goal.endpoint = dice_bool(&d);
        w.goal.sleep_after_us = w.goal.endpoint ? roll(&d, 20) * CLOCK_SECOND : 0;
        for (int i = 0; i < EVENTS; i++) {
            disturb(&w, &d);
            run_checked(&w, &d, roll(&d, 8));
        }
        calm(&w);
        settle(&w, &d);
        const struct replica *blocker = controller_update_blocker(&w.state);
        if (blocker) { /* no working replica makes room for one that has failed before */
            EXPECT(blocker->successor && blocker->seen.no_room);
            controller_restart(&w.state, w.state.gap);
            settle(&w, &d);
        }
        check_converged(&w);
    }
    for (size_t kind = STEP_START; kind <= STEP_WAKE; kind++)
        assert_true(steps_seen[kind] > 0);
}

/* Without other failures, only a lack of room costs a replica: one, however often it is updated. */
static void updates_keep_the_promised_number_ready(void **state)
{
    (void)state;
    uint64_t first = dice_new(1).state;
    for (seed = first; seed < first + RUNS; seed++) {
        struct dice d = { .state = seed };
        AUTO(world) struct world w = random_world(&d);
        uint32_t room = w.gpus * w.slices;
        w.goal.replicas = 1 + roll(&d, room);
        run_checked(&w, &d, 20);
        w.fewest_ready = w.goal.replicas;
        for (int i = 0; i < 6; i++) {
            if (i && !roll(&d, 3))
                controller_undo(&w.state, false);
            else
                (void)controller_update(&w.state, true, false);
            w.bad_version = roll(&d, 3) || w.bad_version || !w.state.trial ? w.bad_version
                                                                           : w.state.last_version;
            for (uint32_t ticks = roll(&d, 60); ticks; ticks--) {
                if (!roll(&d, 10))
                    world_reload(&w);
                run_checked(&w, &d, 1);
            }
        }
        EXPECT(w.fewest_ready >= w.goal.replicas - (room == w.goal.replicas && room > 1));
    }
}

/* ---- services that take turns ---- */

/* As divvyd forecasts it: without a loaded replica, it needs a place that no other one keeps. */
static bool cannot_start(const struct gpu_owner *o, size_t i)
{
    uint32_t kept = 0;
    for (const struct world *w = o->worlds; w < o->worlds + SERVICES; w++)
        if (w != &o->worlds[i] && w->state.sleep != SLEEP_ASLEEP &&
            !yield_is_expected(&w->state, &w->goal, HOLD_US, w->now_us))
            kept += held_by(w);
    return !world_count(&o->worlds[i], REPLICA_READY) && kept >= o->places;
}

/* Every request for a version that has loaded is served in time, so nothing may say otherwise. */
static void check_turns(struct gpu_owner *o)
{
    for (size_t i = 0; i < SERVICES; i++) {
        struct world *w = &o->worlds[i];
        w->goal.cannot_start = cannot_start(o, i);
        check_reports(w);
        if (w->state.version != w->state.proven_version) {
            o->waiting_us[i] = 0;
            continue;
        }
        EXPECT(controller_shown_state(&w->state, &w->goal) != SERVICE_DOWN);
        EXPECT(controller_would_wake(&w->state, &w->goal) && o->waiting_us[i] < HOLD_US);
    }
}

/* New requests, or a new version for a sleeping or broken service. */
static void disturb_turns(struct gpu_owner *o, struct dice *d)
{
    size_t i = roll(d, SERVICES);
    struct world *w = &o->worlds[i];
    if (roll(d, 3)) {
        o->busy[i] = dice_bool(d);
    } else if (w->state.sleep == SLEEP_ASLEEP || w->state.version == w->bad_version) {
        (void)controller_update(&w->state, true, true);
        controller_resume(&w->state, w->now_us);
        w->bad_version = roll(d, 3) ? 0 : w->state.version;
    }
}

static void services_that_take_turns_report_what_a_request_gets(void **state)
{
    (void)state;
    uint64_t first = dice_new(1).state;
    for (seed = first; seed < first + TURN_RUNS; seed++) {
        struct dice d = { .state = seed };
        AUTO(gpu_owner) struct gpu_owner o = { .places = 0 };
        uint32_t places = 1 + roll(&d, SERVICES - 1);
        begin(&o, places, (1 + roll(&d, 30)) * CLOCK_SECOND);
        for (size_t i = 0; i < SERVICES; i++) /* those that begin asleep have loaded before */
            o.worlds[i].state.proven_version = 1;
        for (int i = 0; i < EVENTS; i++) {
            disturb_turns(&o, &d);
            for (uint32_t ticks = roll(&d, 100); ticks; ticks--) {
                tick(&o);
                check_turns(&o);
            }
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_keeps_its_guarantees_and_converges),
        cmocka_unit_test(updates_keep_the_promised_number_ready),
        cmocka_unit_test(services_that_take_turns_report_what_a_request_gets),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
