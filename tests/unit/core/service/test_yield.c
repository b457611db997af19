/* Services of one owner that take turns on a GPU (core/service/controller/yield.h). */
#include "lib/gpu_owner.h"

/* One letter for each service: ready, asleep, or neither; a digit for several replicas. */
static void assert_states(const struct gpu_owner *o, const char *expected)
{
    char got[SERVICES + 1] = "";
    for (size_t i = 0; i < SERVICES; i++) {
        const struct world *w = &o->worlds[i];
        got[i] = "-r23s"[w->state.sleep == SLEEP_ASLEEP ? 4 : world_count(w, REPLICA_READY)];
    }
    assert_string_equal(got, expected);
}

static void only_the_longest_idle_service_yields(void **state)
{
    (void)state;
    for (size_t used = 0; used < 2; used++) {
        AUTO(gpu_owner) struct gpu_owner o = { .places = 0 };
        begin(&o, 2, CLOCK_SECOND);
        o.worlds[used].state.seen.idle_since_us = o.worlds[used].now_us - 10 * CLOCK_SECOND;
        o.busy[2] = true;
        run(&o, 5 * CLOCK_SECOND);
        assert_states(&o, used ? "srr" : "rsr");
    }
}

static void none_yields_in_vain_or_without_leave_or_for_good(void **state)
{
    (void)state;
    for (int way = 0; way < 3; way++) {
        AUTO(gpu_owner) struct gpu_owner o = { .places = 0 };
        begin(&o, 1, CLOCK_SECOND);
        o.others = way == 0;
        o.worlds[0].goal.may_yield = way != 1;
        o.worlds[0].goal.cannot_start = way == 2;
        o.busy[1] = true;
        run(&o, 10 * CLOCK_MINUTE);
        assert_states(&o, "r-s");
        assert_int_equal(o.worlds[0].state.sleep_request, 0);
    }
}

static void busy_services_neither_starve_nor_thrash(void **state)
{
    (void)state;
    for (uint32_t places = 1; places <= 2; places++)
        for (int64_t load_us = 2 * CLOCK_SECOND; load_us < 2 * CLOCK_MINUTE; load_us *= 6) {
            AUTO(gpu_owner) struct gpu_owner o = { .places = 0 };
            int64_t served_us = 0;
            begin(&o, places, load_us);
            for (size_t i = 0; i <= places; i++)
                o.busy[i] = true;
            run(&o, CLOCK_HOUR);
            for (size_t i = 0; i <= places; i++) {
                assert_true(o.served_us[i] > CLOCK_HOUR / 4);
                served_us += o.served_us[i];
            }
            assert_true(served_us > places * CLOCK_HOUR * 2 / 3);
            assert_true(o.longest_wait_us < YIELD_TURN_MAX_US + 2 * load_us + 10 * CLOCK_SECOND);
        }
}

static void a_busy_service_yields_only_for_a_request(void **state)
{
    (void)state;
    AUTO(gpu_owner) struct gpu_owner o = { .places = 0 };
    begin(&o, 1, CLOCK_SECOND);
    o.busy[0] = true;
    run(&o, CLOCK_SECOND);
    controller_resume(&o.worlds[1].state, o.worlds[1].now_us);
    run(&o, 10 * CLOCK_MINUTE);
    assert_states(&o, "r-s");
    o.busy[0] = false;
    run(&o, 10 * CLOCK_SECOND);
    assert_states(&o, "srs");
}

static void a_busy_service_resumes_when_the_request_for_the_other_is_abandoned(void **state)
{
    (void)state;
    AUTO(gpu_owner) struct gpu_owner o = { .places = 0 };
    struct yield_group g = { o.parties, SERVICES, has_room, &o };
    struct world *w = &o.worlds[0];
    begin(&o, 1, CLOCK_SECOND);
    o.busy[0] = o.busy[1] = true;
    while (w->state.sleep == SLEEP_AWAKE)
        tick(&o);
    w->state.seen = (struct endpoint_observation){ .open = 1, .held = 1 };
    for (int held = 1; held >= 0; held--) {
        o.worlds[1].state.seen.held = (uint32_t)held;
        (void)yield_choose(&g, w->now_us);
        w->goal.yield = o.parties[0].yields;
        (void)world_decide(w);
        assert_int_equal(w->state.sleep, held ? SLEEP_ASKING : SLEEP_AWAKE);
    }
    assert_int_equal(w->state.yield_failed_us, 0);
}

static void a_failed_service_displaces_idle_ones_until_it_has_failed_three_times(void **state)
{
    (void)state;
    for (uint32_t failures = 1; failures <= 3; failures++) {
        AUTO(gpu_owner) struct gpu_owner o = { .places = 0 };
        begin(&o, 1, CLOCK_SECOND);
        controller_resume(&o.worlds[1].state, o.worlds[1].now_us);
        (void)world_decide(&o.worlds[1]);
        world_replica(&o.worlds[1], 1)->failures = failures;
        run(&o, CLOCK_MINUTE);
        assert_states(&o, failures < 3 ? "srs" : "r-s");
        o.busy[1] = true;
        run(&o, CLOCK_MINUTE);
        assert_states(&o, "srs");
    }
}

static void a_waiting_service_without_requests_blocks_no_later_one(void **state)
{
    (void)state;
    for (int broken = 0; broken < 2; broken++) {
        AUTO(gpu_owner) struct gpu_owner o = { .places = 0 };
        begin(&o, 1, CLOCK_SECOND);
        o.busy[0] = !broken;
        controller_resume(&o.worlds[1].state, o.worlds[1].now_us);
        (void)world_decide(&o.worlds[1]);
        o.last_id = o.worlds[1].last_id;
        o.worlds[1].bad_version = (uint32_t)broken;
        world_replica(&o.worlds[1], 1)->failures = broken ? YIELD_FAILURES_MAX : 0;
        run(&o, CLOCK_MINUTE);
        assert_states(&o, "r-s");
        o.busy[2] = true;
        run(&o, CLOCK_MINUTE);
        assert_true(o.served_us[2] > 0);
    }
}

static void a_request_that_outlasts_the_drain_time_is_not_cut(void **state)
{
    (void)state;
    AUTO(gpu_owner) struct gpu_owner o = { .places = 0 };
    struct world *w = &o.worlds[0];
    begin(&o, 1, CLOCK_SECOND);
    w->goal.yield = true;
    w->state.seen.open = 1;
    (void)world_decide(w);
    w->state.seen.sleep_confirmed = w->state.sleep_request;
    assert_int_equal(world_decide(w), w->now_us + w->goal.drain_us);
    w->now_us += w->goal.drain_us;
    (void)world_decide(w);
    assert_int_equal(w->state.sleep, SLEEP_AWAKE);
    assert_int_equal(world_count(w, REPLICA_READY), 1);

    o.worlds[1].now_us = o.worlds[2].now_us = w->now_us;
    o.busy[0] = o.busy[1] = true;
    run(&o, YIELD_RETRY_US - CLOCK_SECOND);
    assert_int_equal(w->state.sleep_request, 1);
    run(&o, 10 * CLOCK_SECOND);
    assert_true(o.served_us[1] > 0);
}

/* The first service fills the GPU with three replicas. */
static void begin_with_three(struct gpu_owner *o)
{
    begin(o, 3, CLOCK_SECOND);
    o->worlds[1].state.sleep = o->worlds[2].state.sleep = SLEEP_ASLEEP;
    o->worlds[0].goal.replicas = 3;
    run(o, CLOCK_MINUTE);
    assert_states(o, "3ss");
}

static void replicas_yield_one_at_a_time_without_a_turn_and_return(void **state)
{
    (void)state;
    for (int busy = 0; busy < 2; busy++) {
        AUTO(gpu_owner) struct gpu_owner o = { .places = 0 };
        begin_with_three(&o);
        o.busy[0] = busy;
        o.busy[1] = true;
        run(&o, 10 * CLOCK_MINUTE);
        assert_states(&o, "2rs");
        o.busy[2] = true;
        run(&o, 10 * CLOCK_MINUTE);
        assert_states(&o, "rrr");
        assert_int_equal(o.worlds[0].state.sleep_request, 0);
        assert_true(o.longest_wait_us < YIELD_TURN_MIN_US);
        o.worlds[1].goal.replicas = o.worlds[2].goal.replicas = 0;
        run(&o, CLOCK_MINUTE);
        assert_states(&o, "3--");
    }
}

static void an_idle_service_yields_before_a_replica_of_a_busy_one(void **state)
{
    (void)state;
    AUTO(gpu_owner) struct gpu_owner o = { .places = 0 };
    begin_with_three(&o);
    o.busy[0] = true;
    controller_resume(&o.worlds[1].state, o.worlds[1].now_us);
    run(&o, CLOCK_MINUTE);
    o.busy[2] = true;
    run(&o, CLOCK_MINUTE);
    assert_states(&o, "2sr");
}

static void only_a_stop_or_a_fault_cuts_a_request_off_when_making_room(void **state)
{
    (void)state;
    const struct {
        enum replica_cause cause;
        enum move_urgency move;
        bool beyond_limit, stopped;
        int minutes;
        enum replica_state then;
    } cases[] = {
        { CAUSE_YIELD, MOVE_NONE, false, false, 1, REPLICA_DRAINING },
        { CAUSE_YIELD, MOVE_NONE, false, false, 2, REPLICA_READY },
        { CAUSE_YIELD, MOVE_NONE, false, true, 2, REPLICA_STOPPING },
        { CAUSE_YIELD, MOVE_NOW, false, false, 2, REPLICA_STOPPING },
        { CAUSE_MOVE, MOVE_SOON, false, false, 2, REPLICA_STOPPING },
        { CAUSE_MOVE, MOVE_NONE, false, false, 59, REPLICA_DRAINING },
        { CAUSE_MOVE, MOVE_NONE, false, false, 60, REPLICA_STOPPING },
        { CAUSE_MOVE, MOVE_SOON, true, false, 59, REPLICA_DRAINING },
        { CAUSE_MOVE, MOVE_SOON, true, false, 60, REPLICA_STOPPING },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        AUTO(gpu_owner) struct gpu_owner o = { .places = 0 };
        begin_with_three(&o);
        struct world *w = &o.worlds[0];
        struct replica *r = &w->state.replicas[w->state.count - 1];
        struct service_step step = { .kind = STEP_DRAIN, .replica = r, .cause = cases[i].cause };
        int64_t then_us = w->now_us + cases[i].minutes * CLOCK_MINUTE, wake_us;
        (void)controller_apply(&w->state, &step, w->now_us);
        r->seen.open = 1;
        r->seen.move = cases[i].move;
        r->seen.beyond_limit = cases[i].beyond_limit;
        w->goal.replicas = cases[i].stopped ? 0 : 3;
        w->goal.holds_back = true;
        step = controller_next(&w->state, &w->goal, then_us, &wake_us);
        (void)controller_apply(&w->state, &step, then_us);
        assert_int_equal(r->state, cases[i].then);
        assert_int_equal(w->state.yield_failed_us, r->state == REPLICA_READY ? then_us : 0);
    }
}

/* A bit for each replica number of the first service. */
static unsigned yielding_replicas(const struct yield_group *g)
{
    const struct controller_state *s = g->parties[0].state;
    unsigned set = 0;
    for (size_t i = 0; i < s->count; i++)
        set |= s->replicas[i].seen.yields ? 1u << (s->replicas[i].number - 1) : 0;
    return set;
}

static bool way_is_clear(const struct yield_group *g, size_t wanted)
{
    (void)wanted;
    return g->parties[0].yields || !(*(const unsigned *)g->arg & ~yielding_replicas(g));
}

static void only_the_replicas_in_the_way_yield_and_all_only_after_a_turn(void **state)
{
    (void)state;
    AUTO(gpu_owner) struct gpu_owner o = { .places = 0 };
    begin_with_three(&o);
    o.busy[0] = o.busy[1] = true;
    while (!o.parties[0].holds_back)
        tick(&o);
    for (unsigned in_the_way = 0; in_the_way <= 7; in_the_way++)
        for (int turns = 0; turns < 2; turns++) {
            struct yield_group g = { o.parties, SERVICES, way_is_clear, &in_the_way };
            (void)yield_choose(&g, o.worlds[0].now_us + turns * YIELD_TURN_MAX_US);
            assert_int_equal(yielding_replicas(&g), in_the_way == 7 ? 0 : in_the_way);
            assert_int_equal(o.parties[0].yields, in_the_way == 7 && turns);
        }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_longest_idle_service_yields),
        cmocka_unit_test(none_yields_in_vain_or_without_leave_or_for_good),
        cmocka_unit_test(busy_services_neither_starve_nor_thrash),
        cmocka_unit_test(a_busy_service_yields_only_for_a_request),
        cmocka_unit_test(a_busy_service_resumes_when_the_request_for_the_other_is_abandoned),
        cmocka_unit_test(a_failed_service_displaces_idle_ones_until_it_has_failed_three_times),
        cmocka_unit_test(a_waiting_service_without_requests_blocks_no_later_one),
        cmocka_unit_test(a_request_that_outlasts_the_drain_time_is_not_cut),
        cmocka_unit_test(replicas_yield_one_at_a_time_without_a_turn_and_return),
        cmocka_unit_test(an_idle_service_yields_before_a_replica_of_a_busy_one),
        cmocka_unit_test(only_a_stop_or_a_fault_cuts_a_request_off_when_making_room),
        cmocka_unit_test(only_the_replicas_in_the_way_yield_and_all_only_after_a_turn),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
