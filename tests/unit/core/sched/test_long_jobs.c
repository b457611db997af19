/* Each user's jobs longer than 4 hours may hold half of the GPUs. */
#include "lib/queued_server.h"

#include <string.h>

#define WEEK (7 * CLOCK_DAY)
enum { ALICE = 1001, BOB };

static void begin(size_t gpus)
{
    struct sched_policy policy = SCHED_POLICY_DEFAULT;
    policy.mode_hold_us = 0;
    policy.long_jobs = (struct sched_long_jobs){ PPM / 2, 4 * CLOCK_HOUR, QOS_DEFAULT };
    begin_server(&policy);
    for (size_t i = 0; i < gpus; i++)
        (void)inventory_add(&inv, gpu_model_a100_80());
}

static void enqueue(uint64_t id, uid_t uid, const char *qos, int64_t limit_us, struct request r)
{
    struct sched_job j = { .id = id,
                           .uid = uid,
                           .user = uid == ALICE ? "alice" : "bob",
                           .account = "lab",
                           .qos = qos,
                           .request = r,
                           .limit_us = limit_us };
    limits[id] = limit_us;
    assert_int_equal(sched_admit(queue, &inv, &j, now, NULL), 0);
    sched_add(queue, &j);
}

static void submit(uint64_t id, uid_t uid, const char *qos, int64_t limit_us, uint32_t gpus)
{
    enqueue(id, uid, qos, limit_us, ask_gpus(gpus));
}

static void sweep(uint64_t count, const char *qos, int64_t limit_us)
{
    for (uint64_t id = 1; id <= count; id++)
        submit(id, ALICE, qos, limit_us, 1);
    cycle();
}

static void a_long_sweep_leaves_half_to_short_jobs_and_other_users(void **state)
{
    (void)state;
    begin(4);
    sweep(4, NULL, WEEK);
    assert_starts(1, 2);
    struct told x = why(3);
    assert_int_equal(x.why, WHY_LIMIT);
    assert_int_equal(x.short_limit_us, 4 * CLOCK_HOUR);
    assert_non_null(strstr(x.text, "alice's jobs longer than 4h may use 2 GPUs in total"));
    submit(5, ALICE, NULL, 4 * CLOCK_HOUR, 1);
    cycle();
    submit(6, BOB, NULL, WEEK, 1);
    cycle();
    assert_starts(5, 6);
}

static void a_job_without_a_time_limit_is_long(void **state)
{
    (void)state;
    begin(4);
    sweep(4, NULL, 0);
    assert_starts(1, 2);
}

static void a_single_gpu_is_used(void **state)
{
    (void)state;
    begin(1);
    sweep(2, NULL, WEEK);
    end(1);
    cycle();
    assert_starts(1, 2);
}

static void jobs_of_a_day_wait_for_a_single_gpu_in_order(void **state)
{
    (void)state;
    begin(1);
    sweep(2, NULL, CLOCK_DAY);
    submit(3, ALICE, NULL, CLOCK_HOUR, 1);
    cycle();
    assert_int_not_equal(why(2).why, WHY_LIMIT);
    assert_null(strstr(why(2).text, "long_jobs"));
    end(1);
    cycle();
    assert_starts(1, 2);
}

static void half_of_a_single_gpu_is_lent_for_at_most_a_day(void **state)
{
    (void)state;
    begin(1);
    for (uint64_t id = 1; id <= 7; id++)
        enqueue(id, ALICE, NULL, id <= 5 ? WEEK : CLOCK_DAY, ask_slices("1g.10gb", 1));
    cycle();
    assert_starts(1, 2, 3, 6, 7);
    struct told x = why(4);
    assert_non_null(strstr(x.text, "alice's jobs longer than 1d may use 0.5 GPUs in total"));
    enqueue(8, BOB, NULL, WEEK, ask_slices("1g.10gb", 1));
    cycle();
    assert_starts(8);
}

static void slices_with_double_memory_count_by_their_memory(void **state)
{
    (void)state;
    begin(2);
    for (uint64_t id = 1; id <= 7; id++)
        enqueue(id, ALICE, NULL, WEEK, ask_slices("1g.20gb", 1));
    cycle();
    assert_starts(1, 2, 3, 4);
    submit(8, BOB, NULL, WEEK, 1);
    cycle();
    assert_starts(8);
}

static void a_job_larger_than_the_limit_is_not_starved_by_later_ones(void **state)
{
    (void)state;
    begin(8);
    sweep(1, NULL, WEEK);
    submit(2, ALICE, NULL, WEEK, 8);
    submit(3, ALICE, NULL, WEEK, 1);
    cycle();
    assert_starts(1);
    struct told x = why(3);
    assert_non_null(strstr(x.text, "#2 goes first"));
    end(1);
    cycle();
    assert_starts(2);
    end(2);
    cycle();
    assert_starts(3);
}

static void a_job_that_cannot_run_holds_up_nothing(void **state)
{
    (void)state;
    begin(4);
    submit(1, ALICE, NULL, WEEK, 4);
    submit(2, ALICE, NULL, WEEK, 1);
    inv.gpus[3].quarantined = true;
    cycle();
    assert_starts(2);
}

/* Three GPUs are healthy, but one of them cannot be allocated whole. */
static void a_job_that_needs_a_failed_gpu_holds_up_nothing(void **state)
{
    (void)state;
    begin(4);
    inv.gpus[0].mode = MODE_SLICES;
    submit(1, ALICE, NULL, WEEK, 3);
    submit(2, ALICE, NULL, WEEK, 1);
    inv.gpus[3].quarantined = true;
    cycle();
    assert_starts(2);
}

static void sweep_preemptible_by(const char *preemptor)
{
    char *victims[] = { (char *)"spot", NULL };
    struct qos q = { .name = victims[0],
                     .charge = 1,
                     .limits = LIMITS_NONE,
                     .user_limits = LIMITS_NONE,
                     .preempt = PREEMPT_REQUEUE };
    begin(2);
    sched_set_qos(queue, &q);
    q.name = (char *)preemptor;
    q.priority = 1;
    q.preempts = victims;
    sched_set_qos(queue, &q);
    sweep(2, "spot", WEEK);
}

static void preemptible_jobs_borrow_all_gpus_and_return_them(void **state)
{
    struct sched_preemption p;
    (void)state;
    sweep_preemptible_by(QOS_DEFAULT);
    assert_starts(1, 2);
    submit(3, BOB, NULL, WEEK, 1);
    cycle();
    assert_int_equal(sched_preempt(queue, &inv, now, &p), 1);
    assert_int_equal(p.count, 1);
    sched_preemption_done(&p);
}

static void preemption_by_a_special_class_is_no_exemption(void **state)
{
    (void)state;
    sweep_preemptible_by("urgent");
    assert_starts(1);
}

#define TEST(f) cmocka_unit_test_teardown(f, end_server)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_long_sweep_leaves_half_to_short_jobs_and_other_users),
        TEST(a_job_without_a_time_limit_is_long),
        TEST(a_single_gpu_is_used),
        TEST(jobs_of_a_day_wait_for_a_single_gpu_in_order),
        TEST(half_of_a_single_gpu_is_lent_for_at_most_a_day),
        TEST(slices_with_double_memory_count_by_their_memory),
        TEST(a_job_larger_than_the_limit_is_not_starved_by_later_ones),
        TEST(a_job_that_cannot_run_holds_up_nothing),
        TEST(a_job_that_needs_a_failed_gpu_holds_up_nothing),
        TEST(preemptible_jobs_borrow_all_gpus_and_return_them),
        TEST(preemption_by_a_special_class_is_no_exemption),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
