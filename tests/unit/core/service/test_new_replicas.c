/* What the controller does about replicas whose requests fail. */
#include "lib/replica_world.h"

#include "base/macros.h"

/* Of five requests, how many fail. */
enum { SERVES = 0, FAILS_SOME = 2, FAILS = 5, NO_REQUESTS, HANGS };

static void send_request(struct replica_observation *seen, uint32_t fails)
{
    seen->asked = seen->asked || fails != NO_REQUESTS;
    if (fails > FAILS)
        return;
    struct request_outcomes *o = &seen->outcomes;
    if (o->ended < 100) /* the failures come last */
        o->failed += o->ended++ % 5 >= 5 - fails;
    else if (o->failed != fails * 20)
        o->failed = o->failed < fails * 20 ? o->failed + 1 : o->failed - 1;
}

/* Each replica gets two requests a second. Version 1 is the old one. */
static void run_with_clients(struct world *w, int64_t us, uint32_t old, uint32_t new)
{
    for (int64_t end_us = w->now_us + us; w->now_us < end_us; world_tick(w)) {
        w->state.seen.used_us = w->now_us;
        for (struct world_job *j = w->jobs; j < w->jobs + WORLD_JOBS; j++)
            if (j->id && j->loaded)
                send_request(&j->seen, j->version == 1 ? old : new);
    }
}

static struct world updated_world(uint32_t slices, uint32_t replicas, uint32_t old, uint32_t new)
{
    struct world w = ready_world(1, slices, replicas);
    run_with_clients(&w, SETTLE_US, old, old);
    (void)controller_update(&w.state, true, false);
    run_with_clients(&w, 5 * CLOCK_MINUTE, old, new);
    return w;
}

static void an_update_waits_while_its_new_replica_fails_more_requests(void **state)
{
    (void)state;
    static const uint32_t rooms[][3] = { { 4, 3, 3 }, { 3, 3, 2 }, { 2, 1, 1 } };
    static const uint32_t rates[][2] = {
        { SERVES, FAILS }, { SERVES, FAILS_SOME }, { 1, FAILS }, { SERVES, HANGS }
    };
    for (size_t i = 0; i < ARRAY_LEN(rooms) * ARRAY_LEN(rates); i++) {
        const uint32_t *room = rooms[i / ARRAY_LEN(rates)], *rate = rates[i % ARRAY_LEN(rates)];
        AUTO(world) struct world w = updated_world(room[0], room[1], rate[0], rate[1]);
        assert_int_equal(ready_with_version(&w, 1), room[2]);
        assert_int_equal(controller_awaited_replica(&w.state, w.now_us)->version, 2);
        run_with_clients(&w, 5 * CLOCK_MINUTE, SERVES, SERVES);
        assert_int_equal(ready_with_version(&w, 2), room[1]);
        assert_false(controller_is_updating(&w.state) || w.state.trial);
    }
}

static void a_hold_outlasts_the_counts_and_an_idle_night(void **state)
{
    (void)state;
    AUTO(world) struct world w = updated_world(2, 1, SERVES, FAILS_SOME);
    w.goal.endpoint = true;
    w.goal.sleep_after_us = CLOCK_SECOND;
    for (struct world_job *j = w.jobs; j < w.jobs + WORLD_JOBS; j++) {
        j->seen.outcomes = (struct request_outcomes){ 0 };
        j->seen.asked = false;
    }
    world_reload(&w);
    world_run(&w, CLOCK_HOUR);
    assert_int_equal(ready_with_version(&w, 1), 1);
    assert_int_equal(w.state.sleep_request, 0);
}

static void a_failing_version_spreads_by_no_other_way(void **state)
{
    (void)state;
    static const uint32_t faults[] = { FAILS, HANGS };
    for (size_t i = 0; i < ARRAY_LEN(faults); i++) {
        AUTO(world) struct world w = updated_world(3, 3, SERVES, faults[i]);
        (void)crash(&w, 3);
        (void)crash(&w, 1);
        run_with_clients(&w, 2 * SETTLE_US, SERVES, faults[i]);
        assert_int_equal(ready_with_version(&w, 1), 2);

        controller_restart(&w.state, false);
        run_with_clients(&w, 2 * SETTLE_US, SERVES, faults[i]);
        assert_int_equal(ready_with_version(&w, 1), 2);

        assert_false(controller_update(&w.state, true, false)); /* `undo` skips that version */
        run_with_clients(&w, 2 * SETTLE_US, SERVES, faults[i]);
        assert_int_equal(ready_with_version(&w, 1), 2);
        assert_int_equal(ready_with_version(&w, 4), 1);

        w.goal.replicas = 2;
        run_with_clients(&w, WORLD_TICK_US, SERVES, faults[i]);
        assert_int_equal(ready_with_version(&w, 1), 2);
        controller_undo(&w.state, false);
        run_with_clients(&w, SETTLE_US, SERVES, faults[i]);
        assert_false(controller_is_updating(&w.state));
    }
}

enum event { MAINTENANCE, FAULT, REBOOT, BETTER_PLACE, EVENTS };

static void reboot(struct world *w, uint32_t gpus)
{
    for (struct world_job *j = w->jobs; j < w->jobs + WORLD_JOBS; j++)
        if (j->placed && gpus >> j->seen.gpu & 1) {
            j->seen.job = REPLICA_JOB_ENDED;
            j->placed = false;
        }
    controller_recover(&w->state, true, w->now_us);
}

/* The event takes these GPUs for five minutes. Clients come only if the update is not held yet. */
static void lose_gpus(struct world *w, enum event event, uint32_t gpus, bool is_held)
{
    static const enum move_urgency urgency[] = { MOVE_SOON, MOVE_NOW, MOVE_SOON, MOVE_IF_ROOM };
    if (event == REBOOT)
        reboot(w, gpus);
    for (int back = 0; back < 2; back++) {
        for (uint32_t gpu = 0; gpu < w->gpus; gpu++)
            w->closed[gpu] = gpus >> gpu & 1 && !back ? urgency[event] : MOVE_NONE;
        if (is_held)
            world_run(w, 5 * CLOCK_MINUTE);
        else
            run_with_clients(w, 5 * CLOCK_MINUTE, SERVES, FAILS);
        world_reload(w);
    }
}

/* Until the first new replica loads, or until the update is held. */
static struct world world_on_trial(uint32_t slices, uint32_t replicas, bool is_held)
{
    struct world w = ready_world(2, slices, replicas);
    run_with_clients(&w, SETTLE_US, SERVES, SERVES);
    (void)controller_update(&w.state, true, false);
    while (!world_count(&w, REPLICA_LOADING))
        run_with_clients(&w, WORLD_TICK_US, SERVES, FAILS);
    run_with_clients(&w, is_held ? 5 * CLOCK_MINUTE : 0, SERVES, FAILS);
    return w;
}

static void a_trial_keeps_its_versions_whatever_takes_their_gpus(void **state)
{
    (void)state;
    /* Slices on each of two GPUs, replicas, and old replicas that remain. */
    static const uint32_t rooms[][3] = {
        { 1, 1, 1 }, { 2, 1, 1 }, { 1, 2, 1 }, { 2, 3, 3 }, { 2, 4, 3 }, { 4, 4, 4 },
    };
    for (uint32_t i = 0; i < ARRAY_LEN(rooms) * EVENTS * 6; i++) {
        const uint32_t *room = rooms[i / 6 / EVENTS];
        bool is_held = i % 2;
        AUTO(world) struct world w = world_on_trial(room[0], room[1], is_held);
        enum event event = (enum event)(i / 6 % EVENTS);
        /* While every old replica serves, the update may go on without its spare slice. */
        bool all_serve = event == BETTER_PLACE || room[1] <= room[0];
        bool may_replace_one = all_serve && !is_held && room[1] > 1;
        uint32_t remaining = may_replace_one ? room[1] - 1 : room[2];
        lose_gpus(&w, event, 1 + i / 2 % 3, is_held);
        const struct replica *blocker = controller_update_blocker(&w.state);
        if (ready_with_version(&w, 1) < remaining || !blocker || !blocker->held)
            fail_msg("case %u: %u old replicas serve", i, ready_with_version(&w, 1));
        run_with_clients(&w, 10 * CLOCK_MINUTE, SERVES, SERVES);
        assert_int_equal(ready_with_version(&w, 2), room[1]);
    }
}

static void a_held_replica_leaves_the_last_gpu_to_the_version_that_works(void **state)
{
    (void)state;
    for (uint32_t replicas = 1; replicas <= 2; replicas++)
        for (uint32_t gpu = 0; gpu < 2; gpu++) {
            AUTO(world) struct world w = world_on_trial(1, replicas, true);
            w.closed[gpu] = MOVE_NOW;
            world_run(&w, SETTLE_US);
            uint64_t jobs = w.last_id;
            world_run(&w, CLOCK_HOUR);
            assert_int_equal(ready_with_version(&w, 1), 1);
            assert_int_equal(w.last_id, jobs);
        }
}

static void the_old_version_moves_although_the_new_one_fails_to_load(void **state)
{
    (void)state;
    AUTO(world) struct world w = ready_world(2, 2, 1);
    (void)controller_update(&w.state, true, false);
    w.bad_version = 2;
    world_run(&w, SETTLE_US);
    w.closed[world_job(&w, 1)->seen.gpu] = MOVE_SOON;
    world_run(&w, SETTLE_US);
    assert_int_equal(ready_with_version(&w, 1), 1);
}

static void the_last_old_replica_stays_while_an_earlier_new_one_has_failed(void **state)
{
    (void)state;
    for (int crashes = 0; crashes < 2; crashes++) {
        AUTO(world) struct world w = ready_world(1, 3, 2);
        w.load_us = CLOCK_MINUTE;
        (void)controller_update(&w.state, true, false);
        world_run(&w, 90 * CLOCK_SECOND);
        assert_int_equal(ready_with_version(&w, 2), 1);
        struct replica_observation *first = &world_job(&w, 1)->seen;
        first->passing = false;
        first->ready_failures = 3;
        if (crashes)
            (void)crash(&w, 1);
        world_run(&w, 45 * CLOCK_SECOND);
        assert_int_equal(ready_with_version(&w, 2), 1);
        assert_int_equal(ready_with_version(&w, 1), 1);
        world_job(&w, 1)->seen.passing = true;
        world_run(&w, SETTLE_US);
        assert_false(controller_is_updating(&w.state));
    }
}

static void requests_that_fail_on_old_replicas_too_stop_no_update(void **state)
{
    (void)state;
    for (uint32_t fails = SERVES; fails <= FAILS; fails++) {
        AUTO(world) struct world w = updated_world(4, 3, fails, fails);
        assert_int_equal(ready_with_version(&w, 2), 3);
    }
}

static void force_continues_only_the_update_that_it_is_given_for(void **state)
{
    (void)state;
    AUTO(world) struct world w = updated_world(4, 3, SERVES, FAILS_SOME);
    controller_force(&w.state);
    run_with_clients(&w, SETTLE_US, SERVES, FAILS_SOME);
    assert_int_equal(ready_with_version(&w, 2), 3);
    (void)controller_update(&w.state, true, false);
    run_with_clients(&w, 5 * CLOCK_MINUTE, SERVES, HANGS);
    assert_int_equal(ready_with_version(&w, 2), 3);
}

static void a_restart_is_not_judged(void **state)
{
    (void)state;
    AUTO(world) struct world w = ready_world(1, 4, 3);
    controller_restart(&w.state, false);
    run_with_clients(&w, 15 * CLOCK_SECOND, SERVES, FAILS);
    assert_int_equal(ready_with_version(&w, 2), 3);
}

static void a_new_replica_waits_for_a_request_only_while_the_service_is_in_use(void **state)
{
    (void)state;
    for (int in_use = 0; in_use < 2; in_use++) {
        AUTO(world) struct world w = ready_world(1, 2, 1);
        w.state.seen.used_us = w.now_us - CLOCK_MINUTE;
        w.state.seen.open = (uint32_t)in_use;
        (void)controller_update(&w.state, true, false);
        world_run(&w, 50 * CLOCK_SECOND);
        assert_int_equal(controller_is_updating(&w.state), in_use);
        world_run(&w, 20 * CLOCK_SECOND);
        assert_false(controller_is_updating(&w.state));
    }
}

static void three_failed_probes_restart_a_replica_that_is_not_working(void **state)
{
    (void)state;
    AUTO(world) struct world w = ready_world(1, 1, 1);
    struct replica_observation *seen = &world_job(&w, 1)->seen;
    seen->probe_failures = 2;
    run_with_clients(&w, CLOCK_HOUR, FAILS, FAILS);
    seen->probe_failures = 3;
    seen->open = 1;
    seen->activity = GPU_ACTIVITY_BUSY;
    world_run(&w, SETTLE_US);
    assert_int_equal(w.last_id, 1);
    seen->open = 0;
    world_tick(&w);
    assert_int_equal(world_replica(&w, 1)->cause, CAUSE_FAILING);
    world_run(&w, SETTLE_US);
    assert_int_equal(w.state.restarts, 1);
}

static void a_drain_in_the_only_spare_place_delays_no_undo_or_correction(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 6; i++) {
        uint32_t replicas = i / 2 + 1;
        AUTO(world) struct world w = ready_world(1, replicas + 1, replicas);
        struct world_job *old = world_job(&w, 1);
        uint64_t id = old->id;
        old->seen.open = 1;
        (void)controller_update(&w.state, true, false);
        world_run(&w, 10 * CLOCK_MINUTE);
        assert_int_equal(ready_with_version(&w, 2), 1);
        if (i % 2)
            controller_undo(&w.state, replicas == 1);
        else
            (void)controller_update(&w.state, true, replicas == 1);
        world_run(&w, 10 * CLOCK_MINUTE);
        assert_int_equal(ready_with_version(&w, 2), 0);
        assert_int_equal(world_count(&w, REPLICA_READY), replicas);
        assert_non_null(world_find(&w, id));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_update_waits_while_its_new_replica_fails_more_requests),
        cmocka_unit_test(a_hold_outlasts_the_counts_and_an_idle_night),
        cmocka_unit_test(a_failing_version_spreads_by_no_other_way),
        cmocka_unit_test(a_trial_keeps_its_versions_whatever_takes_their_gpus),
        cmocka_unit_test(a_held_replica_leaves_the_last_gpu_to_the_version_that_works),
        cmocka_unit_test(the_old_version_moves_although_the_new_one_fails_to_load),
        cmocka_unit_test(the_last_old_replica_stays_while_an_earlier_new_one_has_failed),
        cmocka_unit_test(requests_that_fail_on_old_replicas_too_stop_no_update),
        cmocka_unit_test(force_continues_only_the_update_that_it_is_given_for),
        cmocka_unit_test(a_restart_is_not_judged),
        cmocka_unit_test(a_new_replica_waits_for_a_request_only_while_the_service_is_in_use),
        cmocka_unit_test(three_failed_probes_restart_a_replica_that_is_not_working),
        cmocka_unit_test(a_drain_in_the_only_spare_place_delays_no_undo_or_correction),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
