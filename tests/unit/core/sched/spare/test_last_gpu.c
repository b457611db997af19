/* One user's sweep leaves a GPU to the others. */
#include "lib/queued_server.h"

#include "core/sched/extension/time_extension.h"
#include "core/sched/services/kept_places.h"

#define TASK_US (12 * CLOCK_HOUR)
#define TEST_US (10 * CLOCK_MINUTE)
#define WEEK_US (7 * CLOCK_DAY)
enum { OWNER, COLLEAGUE };

static void begin(size_t gpus)
{
    struct sched_policy policy = SCHED_POLICY_DEFAULT;
    policy.long_jobs =
        (struct sched_long_jobs){ .over_us = CLOCK_DAY, .spare_gpus = 1, .spare_auto = true };
    policy.reservations = 4;
    begin_server(&policy);
    for (size_t i = 0; i < gpus; i++)
        (void)inventory_add(&inv, gpu_model_a100_80());
}

static struct sched_job job_of(uint64_t id, uid_t user, int64_t limit_us, struct request request)
{
    const char *name = user == OWNER ? "alice" : "bob";
    return (struct sched_job){ .id = id,
                               .uid = 1000 + user,
                               .user = name,
                               .account = name,
                               .request = request,
                               .submit_us = now.boot_us,
                               .limit_us = limit_us };
}

static void submit(uint64_t id, uid_t user, int64_t limit_us, struct request request)
{
    struct sched_job job = job_of(id, user, limit_us, request);
    limits[id] = limit_us;
    sched_add(queue, &job);
    cycle();
}

static void sweep(uint64_t first, uint64_t last, struct request request)
{
    for (uint64_t id = first; id <= last; id++) {
        pass(CLOCK_MINUTE);
        submit(id, OWNER, TASK_US, request);
    }
}

static void colleague_ran(struct request request)
{
    struct sched_job job = job_of(100, COLLEAGUE, TEST_US, request);
    sched_restore_ended(queue, &job, true);
}

static void begin_with_colleague(size_t gpus)
{
    begin(gpus);
    colleague_ran(ask_gpus(1));
}

static void finish(uint64_t id)
{
    end(id);
    cycle();
}

static void the_last_gpu_takes_short_tasks_and_other_users(void **state)
{
    (void)state;
    begin_with_colleague(4);
    sweep(1, 4, ask_gpus(1));
    assert_starts(1, 2, 3);
    assert_int_equal(why(4).short_limit_us, 4 * CLOCK_HOUR);
    assert_int_equal(why(4).limit_frees_us, now.boot_us + TASK_US - 3 * CLOCK_MINUTE);
    submit(5, OWNER, 4 * CLOCK_HOUR, ask_gpus(1));
    finish(5);
    submit(6, COLLEAGUE, TASK_US, ask_gpus(1));
    finish(1);
    assert_starts(5, 6, 4);
}

static void the_only_gpu_user_gets_all_gpus(void **state)
{
    (void)state;
    begin(4);
    colleague_ran((struct request){ .kind = REQUEST_NOTHING });
    sweep(1, 4, ask_gpus(1));
    assert_starts(1, 2, 3, 4);
}

static void a_small_server_leaves_none(void **state)
{
    (void)state;
    begin_with_colleague(3);
    sweep(1, 3, ask_gpus(1));
    assert_starts(1, 2, 3);
}

static void the_limit_ends_a_week_after_the_last_colleague(void **state)
{
    (void)state;
    begin_with_colleague(4);
    pass(WEEK_US - 5 * CLOCK_MINUTE);
    sweep(1, 4, ask_gpus(1));
    assert_starts(1, 2, 3);
    assert_int_equal(sched_wake_us(queue), now.boot_us + CLOCK_MINUTE);
    pass(CLOCK_MINUTE);
    cycle();
    assert_starts(4);
}

static void jobs_with_several_gpus_are_not_delayed(void **state)
{
    (void)state;
    begin_with_colleague(4);
    sweep(1, 1, ask_gpus(4));
    sweep(2, 3, ask_gpus(2));
    finish(1);
    assert_starts(1, 2, 3);
}

static void the_gpu_that_is_left_is_also_the_spare(void **state)
{
    (void)state;
    begin(4);
    for (uint64_t id = 100; id < 120; id++) {
        struct sched_job job = job_of(id, COLLEAGUE, TEST_US, ask_gpus(1));
        sched_restore_ended(queue, &job, true);
    }
    for (uint64_t id = 1; id <= 4; id++)
        submit(id, OWNER, WEEK_US, ask_gpus(1));
    assert_int_equal(sched_spare(queue).rule, SPARE_WANTED);
    assert_starts(1, 2, 3);
}

static void a_leased_gpu_is_not_the_one_that_is_left(void **state)
{
    (void)state;
    begin_with_colleague(4);
    inv.gpus[0].holder.kind = HOLDER_LEASE;
    sweep(1, 3, ask_gpus(1));
    assert_starts(1, 2);
    inv.gpus[0].holder.kind = HOLDER_NOBODY;
    cycle();
    assert_starts(3);
}

static void the_kept_place_of_a_service_is_not_the_gpu_that_is_left(void **state)
{
    (void)state;
    begin_with_colleague(4);
    struct sched_job replica = job_of(10, COLLEAGUE, 0, ask_gpus(1));
    text_fit(replica.service, sizeof replica.service, "chat");
    replica.replica = 1;
    AUTO(placement) struct placement place = { .items = NULL };
    AUTO(plan) struct plan plan = { .steps = NULL };
    assert_int_equal(place_request(&inv, &replica.request, NULL, &place, &plan, NULL), PLACE_NOW);
    const struct kept_place kept = { .number = 1, .placement = &place };
    assert_true(sched_keep_places(queue, &inv, &replica, &kept, 1, now));
    sweep(1, 3, ask_gpus(1));
    assert_starts(1, 2);
    submit(4, COLLEAGUE, TEST_US, ask_gpus(1));
    assert_starts(4);
}

static void a_promised_start_is_kept(void **state)
{
    (void)state;
    begin(4);
    sweep(1, 5, ask_gpus(1));
    colleague_ran(ask_gpus(1));
    sweep(6, 6, ask_gpus(1));
    finish(1);
    finish(2);
    assert_starts(1, 2, 3, 4, 5);
}

static void reservations_do_not_add_up_to_all_gpus(void **state)
{
    (void)state;
    begin(4);
    submit(9, COLLEAGUE, CLOCK_HOUR, ask_gpus(4));
    sweep(1, 6, ask_gpus(1));
    finish(9);
    assert_starts(9, 1, 2, 3);
}

static void slices_on_all_gpus_drain_one(void **state)
{
    (void)state;
    begin(4);
    sweep(1, 8, ask_slices("3g.40gb", 1));
    assert_starts(1, 2, 3, 4, 5, 6, 7, 8);
    colleague_ran(ask_gpus(1));
    sweep(9, 12, ask_slices("3g.40gb", 1));
    for (uint64_t id = 1; id <= 3; id++)
        finish(id);
    submit(13, COLLEAGUE, TEST_US, ask_gpus(1));
    assert_starts(9, 13);
}

static void slices_do_not_starve_their_owners_job_for_a_whole_gpu(void **state)
{
    (void)state;
    begin_with_colleague(4);
    sweep(1, 6, ask_slices("3g.40gb", 1));
    sweep(7, 7, ask_gpus(1));
    sweep(8, 12, ask_slices("3g.40gb", 1));
    for (uint64_t id = 1; id <= 3; id++)
        finish(id);
    assert_starts(1, 2, 3, 4, 5, 6, 7, 8);
}

static void an_extension_does_not_take_the_last_gpu(void **state)
{
    (void)state;
    begin_with_colleague(4);
    sweep(1, 3, ask_gpus(1));
    submit(4, OWNER, CLOCK_HOUR, ask_gpus(1));
    struct sched_job longer = job_of(4, OWNER, CLOCK_DAY, ask_gpus(1));
    assert_int_equal(sched_extension_check(queue, &inv, &longer, now).max_limit_us, 4 * CLOCK_HOUR);
    longer.id = 3;
    assert_int_equal(sched_extension_check(queue, &inv, &longer, now).verdict, EXTENSION_FITS);
}

#define TEST(f) cmocka_unit_test_teardown(f, end_server)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_last_gpu_takes_short_tasks_and_other_users),
        TEST(the_only_gpu_user_gets_all_gpus),
        TEST(a_small_server_leaves_none),
        TEST(the_limit_ends_a_week_after_the_last_colleague),
        TEST(jobs_with_several_gpus_are_not_delayed),
        TEST(the_gpu_that_is_left_is_also_the_spare),
        TEST(a_leased_gpu_is_not_the_one_that_is_left),
        TEST(the_kept_place_of_a_service_is_not_the_gpu_that_is_left),
        TEST(a_promised_start_is_kept),
        TEST(reservations_do_not_add_up_to_all_gpus),
        TEST(slices_on_all_gpus_drain_one),
        TEST(slices_do_not_starve_their_owners_job_for_a_whole_gpu),
        TEST(an_extension_does_not_take_the_last_gpu),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
