/* A starting job leaves room only for jobs that can start too, whether or not they have been tried. */
#include "lib/queued_server.h"

#include "core/sched/order/following_jobs.h"

enum { RUNS = 1, RESERVED, STARTS, TOO_LONG, ENDS_IN_TIME };

static void submit(uint64_t id, int64_t limit_us, struct request r, uint32_t cpus)
{
    struct sched_job job = { .id = id,
                             .uid = 1001,
                             .user = "alice",
                             .account = "lab",
                             .request = r,
                             .cpu_milli = cpus * 1000,
                             .limit_us = limit_us };
    limits[id] = limit_us;
    sched_add(queue, &job);
}

/* A job with this request has a reservation in an hour. No cycle has tried the last three jobs. */
static void begin(struct request reserved, uint32_t reserved_cpus)
{
    struct sched_policy policy = SCHED_POLICY_DEFAULT;
    policy.mode_hold_us = 0;
    policy.node.cpu_milli = 32000;
    begin_server(&policy);
    (void)inventory_add(&inv, gpu_model_a100_80());
    submit(RUNS, CLOCK_HOUR, ask_slices("1g.10gb", 1), 4);
    submit(RESERVED, CLOCK_DAY, reserved, reserved_cpus);
    cycle();
    assert_starts(RUNS);
    submit(STARTS, CLOCK_MINUTE, ask_slices("1g.10gb", 1), 1);
    submit(TOO_LONG, CLOCK_HOUR + 1, ask_slices("2g.20gb", 1), 2);
    submit(ENDS_IN_TIME, CLOCK_HOUR, ask_slices("2g.20gb", 1), 2);
}

/* Returns the ID of the first job that follows. */
static uint64_t first_follower(uint64_t movable)
{
    const struct entry *starting = entries_get(&queue->entries, STARTS);
    AUTO(following_jobs)
    struct following_jobs f = following_jobs_list(queue, &inv, starting, movable, PPM / 4, now);
    const struct entry *first = following_jobs_next(queue, &f, now);
    return first ? first->id : 0;
}

static void a_job_that_would_delay_a_reserved_gpu_does_not_follow(void **state)
{
    (void)state;
    begin(ask_gpus(1), 1);
    assert_int_equal(first_follower(0), ENDS_IN_TIME);
}

static void a_job_that_would_delay_reserved_cpus_does_not_follow(void **state)
{
    (void)state;
    begin(ask_slices("1g.10gb", 1), 31);
    assert_int_equal(first_follower(0), ENDS_IN_TIME);
}

static void a_reservation_that_may_move_is_no_obstacle(void **state)
{
    (void)state;
    begin(ask_gpus(1), 1);
    assert_int_equal(first_follower(1), TOO_LONG);
}

#define TEST(f) cmocka_unit_test_teardown(f, end_server)

int main(void)
{
    const struct CMUnitTest tests[] = { TEST(a_job_that_would_delay_a_reserved_gpu_does_not_follow),
                                        TEST(a_job_that_would_delay_reserved_cpus_does_not_follow),
                                        TEST(a_reservation_that_may_move_is_no_obstacle) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
