/* A user's part of the cards, where first come would be first served: only the part decides. */
#include "lib/queued_server.h"

#include <string.h>

#include "base/strv.h"

enum { ALICE = 1001, BOB, CAROL };

/* `part_ppm` of that many A100 for each user. */
static void begin_lent(size_t gpus, uint32_t part_ppm)
{
    struct sched_policy policy = SCHED_POLICY_DEFAULT;
    struct limits each = LIMITS_NONE;
    policy.mode_hold_us = 0;
    policy.order = (struct sched_priority_weights){ .share = 0 };
    begin_server(&policy);
    for (size_t i = 0; i < gpus; i++)
        (void)inventory_add(&inv, gpu_model_a100_80());
    each.compute_part_ppm = part_ppm;
    sched_set_limits(queue, NULL, &each);
}

static void submit_to(uint64_t id, uid_t uid, const char *qos, int64_t limit_us, struct request r)
{
    static const char *const names[] = { "alice", "bob", "carol" };
    struct sched_job j = { .id = id,
                           .uid = uid,
                           .user = names[uid - ALICE],
                           .account = names[uid - ALICE],
                           .qos = qos,
                           .request = r,
                           .limit_us = limit_us,
                           .submit_us = now.boot_us };
    limits[id] = limit_us;
    assert_int_equal(sched_admit(queue, &inv, &j, now, NULL), 0);
    sched_add(queue, &j);
}

static void submit(uint64_t id, uid_t uid, int64_t limit_us, struct request r)
{
    submit_to(id, uid, NULL, limit_us, r);
}

static void submit_class(uint64_t id, uid_t uid, const char *qos)
{
    submit_to(id, uid, qos, CLOCK_HOUR, ask_gpus(1));
}

static void submit_gpu_types(uint64_t first, uint64_t last, uid_t uid, uint32_t gpus)
{
    for (uint64_t id = first; id <= last; id++)
        submit(id, uid, CLOCK_HOUR, ask_gpus(gpus));
}

static void who_is_alone_has_everything_until_somebody_comes(void **state)
{
    (void)state;
    begin_lent(4, 500000);
    submit_gpu_types(1, 8, ALICE, 1);
    cycle();
    assert_starts(1, 2, 3, 4);
    submit_gpu_types(9, 11, BOB, 1);
    cycle();
    assert_starts(); /* nobody is stopped for it */
    for (uint64_t id = 1; id <= 2; id++) {
        end(id);
        cycle();
    }
    assert_starts(9, 10); /* alice had 4 and then 3 of the 2 that she may have */
    end(3);
    cycle();
    assert_starts(5); /* she has one, and came first */
    end(9);
    cycle();
    assert_starts(11);
    end(10);
    cycle();
    assert_starts(6); /* nobody else waits */
}

static void why_names_the_part_and_who_waits(void **state)
{
    (void)state;
    begin_lent(4, 500000);
    submit_gpu_types(1, 5, ALICE, 1);
    cycle();
    assert_int_equal(why(5).why, WHY_RESERVED);
    submit_gpu_types(6, 6, BOB, 1);
    cycle();
    struct told x = why(5);
    assert_int_equal(x.why, WHY_LIMIT);
    assert_int_equal(x.limit, LIMIT_COMPUTE);
    assert_int_equal(x.limit_frees_us, now.boot_us + CLOCK_HOUR);
    assert_non_null(strstr(x.text,
                           "waits for a limit: alice on this server may have the compute of "
                           "2 cards while bob waits, has 4, and this asks for 1; room by "));
    assert_int_equal(why(6).why, WHY_RESERVED);
    sched_remove(queue, 6);
    assert_int_not_equal(why(5).why, WHY_LIMIT);
}

static void what_nobody_else_can_use_is_lent(void **state)
{
    (void)state;
    begin_lent(4, 250000);
    submit_gpu_types(1, 4, ALICE, 1);
    cycle();
    assert_starts(1, 2, 3, 4);
    submit_gpu_types(5, 5, BOB, 2); /* starts when two are free: in an hour */
    submit(6, ALICE, 2 * CLOCK_HOUR, ask_gpus(1));
    submit(7, ALICE, CLOCK_HOUR / 2, ask_gpus(1));
    pass(10 * CLOCK_MINUTE);
    end(1);
    cycle();
    assert_starts(7); /* over before that; 6 would delay him */
    end(2);
    end(7);
    cycle();
    assert_starts(5);
}

static void who_has_nothing_runs_whatever_he_asks_for(void **state)
{
    (void)state;
    begin_lent(4, 250000);
    submit_gpu_types(1, 4, BOB, 1);
    cycle();
    assert_starts(1, 2, 3, 4);
    submit_gpu_types(5, 5, ALICE, 3);
    submit_gpu_types(6, 9, CAROL, 1);
    cycle();
    assert_int_equal(why(5).why, WHY_RESERVED);
    for (uint64_t id = 1; id <= 4; id++)
        end(id);
    cycle();
    assert_starts(5, 6);
}

/* Each has his card of four, and all want more: first come, first served again. */
static void among_those_who_are_over_it_decides_nothing(void **state)
{
    (void)state;
    begin_lent(4, 250000);
    submit_gpu_types(1, 2, ALICE, 1);
    submit_gpu_types(3, 3, BOB, 1);
    submit_gpu_types(4, 4, CAROL, 1);
    cycle();
    assert_starts(1, 3, 4, 2);
    submit_gpu_types(5, 5, ALICE, 1);
    submit_gpu_types(6, 6, BOB, 1);
    cycle();
    assert_int_equal(why(5).why, WHY_RESERVED);
    end(4);
    cycle();
    assert_starts(5);
}

static void slices_count_by_their_compute_and_one_gpu_is_the_least(void **state)
{
    (void)state;
    begin_lent(2, 100000);
    for (uint64_t id = 1; id <= 14; id++)
        submit(id, ALICE, CLOCK_HOUR, ask_slices("1g.10gb", 1));
    cycle();
    assert_int_equal(start_count, 14);
    start_count = 0;
    submit(15, ALICE, CLOCK_HOUR, ask_slices("1g.10gb", 1));
    for (uint64_t id = 16; id <= 24; id++)
        submit(id, BOB, CLOCK_HOUR, ask_slices("1g.10gb", 1));
    for (uint64_t id = 1; id <= 7; id++)
        end(id);
    cycle();
    assert_starts(16, 17, 18, 19, 20, 21, 22); /* a card for each */
    end(8);
    cycle();
    assert_starts(15); /* 6 of 7, and bob has his 7 */
}

/* Bob waits for a card that is gone: nobody need wait for him. */
static void who_can_never_start_holds_nobody_back(void **state)
{
    (void)state;
    begin_lent(2, 500000);
    submit_gpu_types(1, 2, ALICE, 1);
    cycle();
    assert_starts(1, 2);
    submit_gpu_types(3, 3, BOB, 2);
    inv.gpus[1].pool = POOL_OFF;
    submit_gpu_types(4, 4, ALICE, 1);
    cycle();
    cycle();
    assert_int_equal(why(4).why, WHY_RESERVED);
    end(1);
    cycle();
    assert_starts(4);
}

static void nobody_goes_for_who_has_his_part(void **state)
{
    (void)state;
    struct sched_preemption p;
    begin_lent(4, 250000);
    struct qos urgent, spare;
    qos_init(&spare, "spare");
    spare.preempt = PREEMPT_REQUEUE;
    qos_init(&urgent, "urgent");
    urgent.priority = 1;
    strv_add(&urgent.preempts, "spare");
    sched_set_qos(queue, &spare);
    sched_set_qos(queue, &urgent);
    submit_class(1, ALICE, "urgent");
    for (uint64_t id = 2; id <= 4; id++)
        submit_class(id, BOB, "spare");
    cycle();
    assert_starts(1, 2, 3, 4);
    submit_class(5, CAROL, "normal");
    submit_class(6, ALICE, "urgent");
    cycle();
    assert_int_equal(sched_preempt(queue, &inv, now, &p), 0); /* carol waits */
    sched_remove(queue, 5);
    cycle();
    assert_int_equal(sched_preempt(queue, &inv, now, &p), 1);
    assert_int_equal(p.job_id, 6);
    sched_preemption_done(&p);
    qos_done(&spare);
    qos_done(&urgent);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(who_is_alone_has_everything_until_somebody_comes, end_server),
        cmocka_unit_test_teardown(why_names_the_part_and_who_waits, end_server),
        cmocka_unit_test_teardown(what_nobody_else_can_use_is_lent, end_server),
        cmocka_unit_test_teardown(who_has_nothing_runs_whatever_he_asks_for, end_server),
        cmocka_unit_test_teardown(among_those_who_are_over_it_decides_nothing, end_server),
        cmocka_unit_test_teardown(slices_count_by_their_compute_and_one_gpu_is_the_least,
                                  end_server),
        cmocka_unit_test_teardown(who_can_never_start_holds_nobody_back, end_server),
        cmocka_unit_test_teardown(nobody_goes_for_who_has_his_part, end_server),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
