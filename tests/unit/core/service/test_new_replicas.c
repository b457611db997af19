/* What the controller does about replicas whose requests fail. */
#include "lib/replica_world.h"

enum outcome { NO_REQUESTS, SERVES, FAILS, FAILS_SOME };

static void note_outcome(struct replica_observation *seen, enum outcome outcome, int64_t now_us)
{
    if (outcome == SERVES || outcome == FAILS_SOME)
        seen->served_us = now_us;
    if (outcome == FAILS || outcome == FAILS_SOME)
        seen->failed_us = now_us;
    if (outcome != NO_REQUESTS && (outcome != FAILS || !seen->failing_us))
        seen->failing_us = outcome == FAILS ? now_us : 0;
}

/* Clients send requests all the time. Version 1 is the old one. */
static void run_with_clients(struct world *w, int64_t us, enum outcome old, enum outcome new)
{
    for (int64_t end_us = w->now_us + us; w->now_us < end_us; world_tick(w))
        for (struct world_job *j = w->jobs; j < w->jobs + WORLD_JOBS; j++)
            if (j->id && j->loaded)
                note_outcome(&j->seen, j->version == 1 ? old : new, w->now_us);
}

static struct world rejecting_world(uint32_t slices, uint32_t replicas)
{
    struct world w = ready_world(1, slices, replicas);
    (void)controller_update(&w.state, true, false);
    run_with_clients(&w, SETTLE_US, SERVES, FAILS);
    assert_true(controller_update_blocker(&w.state)->rejected);
    assert_int_equal(ready_with_version(&w, 2), 1);
    assert_int_equal(w.state.restarts, 0);
    return w;
}

static void an_update_stops_until_its_new_replica_serves_requests(void **state)
{
    (void)state;
    static const uint32_t cases[][3] = { { 4, 3, 3 }, { 3, 3, 2 }, { 2, 1, 1 } };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        uint32_t slices = cases[i][0], replicas = cases[i][1], kept = cases[i][2];
        AUTO(world) struct world w = rejecting_world(slices, replicas);
        for (struct world_job *j = w.jobs; j < w.jobs + WORLD_JOBS; j++)
            j->seen.served_us = j->seen.failed_us = j->seen.failing_us = 0;
        world_reload(&w);
        run_with_clients(&w, CLOCK_HOUR, FAILS_SOME, NO_REQUESTS);
        assert_int_equal(ready_with_version(&w, 1), kept);
        run_with_clients(&w, SETTLE_US, SERVES, SERVES);
        assert_int_equal(ready_with_version(&w, 2), replicas);
        assert_false(controller_is_updating(&w.state) || w.state.trial);
    }
}

static void a_rejected_version_spreads_by_no_other_way(void **state)
{
    (void)state;
    AUTO(world) struct world w = rejecting_world(3, 3);
    (void)crash(&w, 3);
    (void)crash(&w, 1);
    run_with_clients(&w, SETTLE_US, SERVES, NO_REQUESTS);
    assert_int_equal(ready_with_version(&w, 1), 2);

    assert_false(controller_update(&w.state, true, false)); /* `undo` skips the rejected version */
    run_with_clients(&w, SETTLE_US, SERVES, FAILS);
    assert_int_equal(ready_with_version(&w, 1), 2);
    assert_int_equal(ready_with_version(&w, 3), 1);

    w.goal.replicas = 2;
    run_with_clients(&w, WORLD_TICK_US, SERVES, FAILS);
    assert_int_equal(ready_with_version(&w, 1), 2);
    controller_undo(&w.state, false);
    run_with_clients(&w, SETTLE_US, SERVES, FAILS);
    assert_false(controller_is_updating(&w.state));
}

static void a_service_with_a_rejected_replica_stays_awake(void **state)
{
    (void)state;
    AUTO(world) struct world w = rejecting_world(2, 1);
    w.goal.endpoint = true;
    w.goal.sleep_after_us = CLOCK_SECOND;
    world_run(&w, SETTLE_US);
    assert_int_equal(w.state.sleep_request, 0);
}

static void requests_that_fail_on_old_replicas_too_stop_no_update(void **state)
{
    (void)state;
    for (enum outcome old = FAILS; old <= FAILS_SOME; old++) {
        AUTO(world) struct world w = ready_world(1, 4, 3);
        (void)controller_update(&w.state, true, false);
        for (int i = 0; i < 120; i++) {
            run_with_clients(&w, WORLD_TICK_US, old, FAILS);
            assert_null(controller_update_blocker(&w.state));
        }
        assert_false(controller_is_updating(&w.state));
        assert_int_equal(w.state.restarts, 0);
    }
}

static void a_burst_of_bad_requests_only_delays_an_update(void **state)
{
    (void)state;
    AUTO(world) struct world w = ready_world(1, 2, 1);
    (void)controller_update(&w.state, true, false);
    run_with_clients(&w, w.load_us + 12 * CLOCK_SECOND, SERVES, FAILS);
    assert_int_equal(world_count(&w, REPLICA_READY), 2);
    assert_null(controller_update_blocker(&w.state));
    run_with_clients(&w, 3 * CLOCK_SECOND, SERVES, SERVES);
    assert_false(controller_is_updating(&w.state));
}

static void a_new_replica_waits_for_a_request_only_while_the_service_is_in_use(void **state)
{
    (void)state;
    for (enum outcome old = NO_REQUESTS; old <= SERVES; old++) {
        AUTO(world) struct world w = ready_world(1, 2, 1);
        w.load_us = 40 * CLOCK_SECOND;
        (void)controller_update(&w.state, true, false);
        run_with_clients(&w, 70 * CLOCK_SECOND, old, NO_REQUESTS);
        assert_int_equal(controller_is_updating(&w.state), old == SERVES);
        run_with_clients(&w, 20 * CLOCK_SECOND, old, NO_REQUESTS);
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_update_stops_until_its_new_replica_serves_requests),
        cmocka_unit_test(a_rejected_version_spreads_by_no_other_way),
        cmocka_unit_test(a_service_with_a_rejected_replica_stays_awake),
        cmocka_unit_test(requests_that_fail_on_old_replicas_too_stop_no_update),
        cmocka_unit_test(a_burst_of_bad_requests_only_delays_an_update),
        cmocka_unit_test(a_new_replica_waits_for_a_request_only_while_the_service_is_in_use),
        cmocka_unit_test(three_failed_probes_restart_a_replica_that_is_not_working),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
