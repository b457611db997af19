/* How long a running job may be extended. */
#include "lib/queued_server.h"

#include "core/sched/extension/time_extension.h"

#define HOUR CLOCK_HOUR

static struct sched_job jobs[8];
static uid_t owner;
static uint32_t cpu_milli; /* of the jobs submitted next */

static void begin_with(const struct sched_policy *policy, size_t gpus)
{
    begin_server(policy);
    cpu_milli = 0;
    owner = 1001;
    for (size_t i = 0; i < gpus; i++)
        (void)inventory_add(&inv, gpu_model_a100_80());
}

static void begin(size_t gpus)
{
    begin_with(&(struct sched_policy)SCHED_POLICY_DEFAULT, gpus);
}

static void submit(uint64_t id, struct request r, int64_t limit_us)
{
    limits[id] = limit_us;
    jobs[id] = (struct sched_job){ .id = id,
                                   .uid = owner,
                                   .user = owner == 1001 ? "alice" : "bob",
                                   .account = "lab",
                                   .request = r,
                                   .cpu_milli = cpu_milli,
                                   .limit_us = limit_us };
    sched_add(queue, &jobs[id]);
    cycle();
}

static struct request share(uint64_t gib)
{
    return (struct request){ .kind = REQUEST_BY_SIZE, .count = 1, .mem_bytes = gib * GIB };
}

static struct sched_extension check(uint64_t id, int64_t limit_us)
{
    struct sched_job job = jobs[id];
    job.limit_us = limit_us;
    return sched_extension_check(queue, &inv, &job, now);
}

static void set_limit(uint64_t id, int64_t limit_us)
{
    struct inventory_allocation *a;
    for (size_t i = 0; i < inv.gpu_count; i++)
        for (size_t k = 0; (a = inventory_allocation(&inv.gpus[i], k)); k++)
            if (a->holder.kind == HOLDER_JOB && a->holder.job_id == id)
                a->holder.until_boot_us += limit_us - jobs[id].limit_us;
    jobs[id].limit_us = limit_us;
    sched_change_time_limit(queue, &jobs[id]);
    cycle();
}

static struct sched_extension assert_at_most(uint64_t id, int64_t limit_us,
                                             enum sched_extension_verdict verdict)
{
    struct sched_extension x = check(id, 0);
    assert_int_equal(x.verdict, verdict);
    assert_int_equal(x.max_limit_us, limit_us);
    assert_int_equal(check(id, limit_us).verdict, EXTENSION_FITS);
    assert_int_equal(check(id, limit_us + 1).verdict, verdict);
    return x;
}

static void a_job_may_run_until_the_reserved_start(void **state)
{
    (void)state;
    begin(2);
    submit(1, ask_gpus(1), HOUR);
    submit(2, ask_gpus(1), 3 * HOUR);
    assert_int_equal(check(1, 0).verdict, EXTENSION_FITS);
    submit(3, ask_gpus(2), HOUR);
    int64_t start_us = why(3).expected_boot_us;
    assert_int_equal(assert_at_most(1, 3 * HOUR, EXTENSION_RESERVED).reserved_for, 3);
    assert_int_equal(assert_at_most(2, 3 * HOUR, EXTENSION_RESERVED).ordinal, 1);
    set_limit(1, 3 * HOUR);
    assert_int_equal(why(3).expected_boot_us, start_us);
    set_limit(1, HOUR);
    set_limit(2, 2 * HOUR);
    assert_int_equal(why(3).expected_boot_us, start_us - HOUR);
}

static void a_slice_beside_the_reserved_one_is_not_in_the_way(void **state)
{
    (void)state;
    begin(1);
    submit(1, ask_slices("3g.40gb", 1), HOUR);
    submit(2, ask_slices("3g.40gb", 1), 2 * HOUR);
    submit(3, ask_slices("3g.40gb", 1), 5 * HOUR);
    (void)assert_at_most(1, HOUR, EXTENSION_RESERVED);
    assert_int_equal(check(2, 0).verdict, EXTENSION_FITS);
}

static void only_one_of_two_shares_may_stay_beside_a_reservation(void **state)
{
    (void)state;
    begin(0);
    inventory_add(&inv, gpu_model_rtx4090())->mode = MODE_SHARED;
    submit(1, share(5), HOUR);
    submit(2, share(5), HOUR);
    submit(3, share(12), 2 * HOUR);
    submit(4, share(15), HOUR);
    assert_int_equal(check(2, 9 * HOUR).verdict, EXTENSION_FITS);
    assert_int_equal(check(1, 9 * HOUR).verdict, EXTENSION_FITS);
    set_limit(1, 9 * HOUR);
    (void)assert_at_most(2, 2 * HOUR, EXTENSION_RESERVED);
}

static void reserved_cpus_count(void **state)
{
    (void)state;
    struct sched_policy policy = SCHED_POLICY_DEFAULT;
    policy.node.cpu_milli = 8000;
    begin_with(&policy, 3);
    cpu_milli = 4000;
    submit(1, ask_gpus(1), HOUR);
    submit(2, (struct request){ .kind = REQUEST_NOTHING, .count = 1 }, 30 * CLOCK_MINUTE);
    cpu_milli = 8000;
    submit(3, ask_gpus(1), HOUR);
    assert_true(assert_at_most(2, HOUR, EXTENSION_RESERVED).node);
}

static void maintenance_counts_only_on_its_gpu(void **state)
{
    (void)state;
    begin(2);
    submit(1, ask_gpus(1), HOUR);
    submit(2, ask_gpus(1), HOUR);
    struct sched_maintenance m = { 1, now.boot_us + 4 * HOUR, now.boot_us + 5 * HOUR };
    sched_set_maintenance(queue, &m, 1);
    assert_int_equal(check(1, 0).verdict, EXTENSION_FITS);
    assert_int_equal(assert_at_most(2, 4 * HOUR, EXTENSION_MAINTENANCE).from_us, m.from_us);
}

static void an_untimed_reservation_allows_what_it_allows_backfill(void **state)
{
    (void)state;
    begin(2);
    submit(1, ask_gpus(1), 0);
    submit(2, ask_gpus(1), HOUR);
    pass(50 * CLOCK_MINUTE);
    submit(3, ask_gpus(2), HOUR);
    assert_int_equal(assert_at_most(2, 100 * CLOCK_MINUTE, EXTENSION_RESERVED).reserved_for, 3);
}

static void an_extended_job_counts_as_a_long_one(void **state)
{
    (void)state;
    struct sched_policy policy = SCHED_POLICY_DEFAULT;
    policy.long_jobs = (struct sched_long_jobs){ PPM / 2, 4 * HOUR, QOS_DEFAULT };
    begin_with(&policy, 2);
    submit(1, ask_gpus(1), HOUR);
    submit(2, ask_gpus(1), HOUR);
    assert_int_equal(check(1, 9 * HOUR).verdict, EXTENSION_FITS);
    set_limit(1, 9 * HOUR);
    assert_int_equal(assert_at_most(2, 4 * HOUR, EXTENSION_LIMIT).limit.scope, SCOPE_LONG);
    assert_int_equal(check(1, 20 * HOUR).verdict, EXTENSION_FITS);
    set_limit(1, 2 * HOUR);
    assert_int_equal(check(2, 9 * HOUR).verdict, EXTENSION_FITS);
}

static void the_shortest_time_limit_of_its_scopes_applies(void **state)
{
    (void)state;
    struct limits server = LIMITS_NONE, account = LIMITS_NONE;
    server.time_us = 6 * HOUR;
    account.time_us = 8 * HOUR;
    begin(1);
    sched_set_limits(queue, NULL, &server);
    sched_set_account(
        queue, &(struct sched_account_config){ .name = "lab", .weight = 1, .limits = &account });
    submit(1, ask_gpus(1), HOUR);
    assert_int_equal(assert_at_most(1, 6 * HOUR, EXTENSION_LIMIT).limit.limit, LIMIT_TIME);
}

static void only_the_remaining_time_makes_a_job_long(void **state)
{
    (void)state;
    struct sched_policy policy = SCHED_POLICY_DEFAULT;
    policy.long_jobs = (struct sched_long_jobs){ .over_us = 24 * HOUR, .spare_gpus = 1 };
    begin_with(&policy, 2);
    submit(1, ask_gpus(1), 72 * HOUR);
    submit(2, ask_gpus(1), 24 * HOUR);
    (void)assert_at_most(2, 24 * HOUR, EXTENSION_LIMIT);
    now.boot_us += jobs[2].spent_us = 20 * HOUR;
    (void)assert_at_most(2, 44 * HOUR, EXTENSION_LIMIT);
    set_limit(2, 44 * HOUR);
    (void)assert_at_most(2, 44 * HOUR, EXTENSION_LIMIT);
}

#define TEST(name) cmocka_unit_test_teardown(name, end_server)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_job_may_run_until_the_reserved_start),
        TEST(a_slice_beside_the_reserved_one_is_not_in_the_way),
        TEST(only_one_of_two_shares_may_stay_beside_a_reservation),
        TEST(reserved_cpus_count),
        TEST(only_the_remaining_time_makes_a_job_long),
        TEST(maintenance_counts_only_on_its_gpu),
        TEST(an_untimed_reservation_allows_what_it_allows_backfill),
        TEST(an_extended_job_counts_as_a_long_one),
        TEST(the_shortest_time_limit_of_its_scopes_applies),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
