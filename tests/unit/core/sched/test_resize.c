/* Resizing of running shares, and placement beside borrowed memory. */
#include "lib/queued_server.h"

#include <math.h>

#include "core/gpu/shared_gpu_capacity.h"
#include "core/sched/resize.h"

#define MIB (UINT64_C(1) << 20)

static struct sched_job jobs[8];

static struct inventory_gpu *add_shared(void)
{
    struct inventory_gpu *c = inventory_add(&inv, gpu_model_rtx4090());
    c->mode = MODE_SHARED;
    c->recall_us = 2 * CLOCK_MINUTE;
    return c;
}

static int begin(void **state)
{
    (void)state;
    struct sched_policy policy = SCHED_POLICY_DEFAULT;
    policy.half_life_us = 0;
    begin_server(&policy);
    (void)add_shared();
    return 0;
}

static void submit(uint64_t id, uint64_t gib, int64_t minutes)
{
    limits[id] = minutes * CLOCK_MINUTE;
    jobs[id] = (struct sched_job){
        .id = id,
        .uid = 1001,
        .user = "alice",
        .account = "alice",
        .request = { .kind = REQUEST_BY_SIZE, .count = 1, .mem_bytes = gib * GIB },
        .limit_us = limits[id],
        .submit_us = now.boot_us,
    };
    sched_add(queue, &jobs[id]);
    cycle();
}

static struct placement share_of(uint64_t gib)
{
    struct placement p = { .items = NULL };
    placement_add(&p)->part = allocation_of_share(&inv.gpus[0].gpu, gib * GIB);
    return p;
}

static struct sched_resize_check check(uint64_t id, uint64_t gib)
{
    struct placement p = share_of(gib);
    struct sched_resize_check x = sched_resize_check(queue, &inv, id, &p, now);
    placement_done(&p);
    return x;
}

/* The job must hold the first share. */
static void resize(uint64_t id, uint64_t gib)
{
    struct placement p = share_of(gib);
    jobs[id].request.mem_bytes = inv.gpus[0].shares[0].mem_bytes = gib * GIB;
    sched_resize(queue, &jobs[id], &p, charge_dominant_ppm(&p), now.boot_us);
    placement_done(&p);
}

static void assert_most_leaves(uint64_t id, uint64_t gib)
{
    uint64_t rest = sharing_capacity_bytes(&inv.gpus[0].gpu) - gib * GIB;
    assert_int_equal(sched_resize_max_bytes(queue, &inv, id, 100 * GIB, now), rest / MIB * MIB);
}

static void a_share_grows_into_memory_that_is_really_free(void **state)
{
    (void)state;
    submit(1, 4, 60);
    submit(2, 8, 60);
    assert_int_equal(check(1, 15).verdict, RESIZE_FITS);
    assert_int_equal(check(1, 16).verdict, RESIZE_NO_ROOM);
    assert_most_leaves(1, 8);
    inv.gpus[0].shares[0].borrowed_bytes = 2 * GIB;
    inv.gpus[0].shares[1].borrowed_bytes = 5 * GIB;
    assert_int_equal(check(1, 11).verdict, RESIZE_BORROWED);
    assert_most_leaves(1, 13);
    inv.gpus[0].quarantined = true;
    assert_int_equal(check(1, 5).verdict, RESIZE_CLOSED);
    assert_int_equal(check(1, 2).verdict, RESIZE_FITS);
}

static void growth_delays_no_reserved_start(void **state)
{
    (void)state;
    submit(1, 2, 120);
    submit(2, 2, 30);
    submit(3, 8, 60);
    submit(4, 18, 60);
    assert_starts(1, 2, 3);
    assert_int_equal(check(1, 6).verdict, RESIZE_RESERVED);
    assert_int_equal(check(1, 6).reserved_for, 4);
    assert_most_leaves(1, 18);
    assert_int_equal(check(2, 13).verdict, RESIZE_FITS); /* it ends before that start */
}

static void growth_takes_nothing_from_a_job_without_a_start_time(void **state)
{
    (void)state;
    submit(1, 2, 0);
    submit(2, 8, 0);
    submit(3, 18, 0);
    assert_int_equal(check(1, 3).verdict, RESIZE_RESERVED);
    assert_int_equal(check(2, 10).verdict, RESIZE_FITS); /* it must end first in any case */
}

static void growth_counts_against_limits(void **state)
{
    (void)state;
    struct limits half = LIMITS_NONE;
    half.mem_ppm = PPM / 2;
    sched_set_limits(queue, NULL, &half);
    submit(1, 4, 60);
    assert_int_equal(check(1, 13).verdict, RESIZE_LIMIT);
    assert_int_equal(check(1, 11).verdict, RESIZE_FITS);
    resize(1, 11);
    submit(2, 4, 60);
    assert_starts(1);
    resize(1, 4);
    cycle();
    assert_starts(2);
}

static void growth_leaves_room_for_the_first_job_under_a_limit(void **state)
{
    (void)state;
    struct limits one = LIMITS_NONE;
    one.mem_ppm = PPM;
    sched_set_limits(queue, &one, NULL);
    (void)add_shared();
    submit(1, 10, 60);
    submit(2, 18, 60);
    submit(3, 2, 600);
    submit(4, 2, 30);
    assert_starts(1, 3, 4);
    assert_int_equal(check(3, 8).verdict, RESIZE_LIMIT);
    assert_int_equal(check(3, 8).reserved_for, 2);
    assert_int_equal(check(3, 3).verdict, RESIZE_FITS);
    assert_int_equal(check(4, 8).verdict, RESIZE_FITS); /* it ends before job 1 */
    end(1);
    cycle();
    assert_starts(2);
}

static double hours_at(uint64_t gib)
{
    return allocation_of_share(&inv.gpus[0].gpu, gib * GIB).mem_ppm / 1e6 * (double)CLOCK_HOUR;
}

static void each_period_is_charged_at_its_size(void **state)
{
    (void)state;
    submit(1, 4, 0);
    pass(CLOCK_HOUR);
    resize(1, 16);
    pass(2 * CLOCK_HOUR);
    double expected = hours_at(4) + 2 * hours_at(16);
    assert_true(fabs(sched_usage(queue, "alice", 1001, now) - expected) < 1);
    assert_true(fabs(sched_attained_service(queue, 1, now.boot_us) - expected) < 1);
}

static void a_wait_for_memory_is_not_charged(void **state)
{
    (void)state;
    submit(1, 4, 0);
    pass(CLOCK_HOUR);
    sched_restart_clock(queue, 1, now.boot_us);
    pass(CLOCK_HOUR);
    assert_true(fabs(sched_usage(queue, "alice", 1001, now) - hours_at(4)) < 1);
}

static void a_requeued_job_keeps_its_new_size(void **state)
{
    (void)state;
    submit(1, 4, 60);
    resize(1, 16);
    server_end(&inv, 1, now);
    sched_requeue(queue, 1, now.boot_us);
    cycle();
    assert_starts(1, 1);
    assert_int_equal(inventory_share_limits_bytes(&inv.gpus[0], INT64_MIN), 16 * GIB);
}

static void a_share_avoids_borrowed_memory_if_it_can(void **state)
{
    (void)state;
    (void)add_shared();
    submit(1, 4, 60);
    inv.gpus[0].shares[0].borrowed_bytes = 12 * GIB;
    submit(2, 16, 60);
    assert_int_equal(inv.gpus[1].share_count, 1);
    submit(3, 16, 60);
    assert_int_equal(inv.gpus[0].share_count, 2);
}

static void backfill_on_borrowed_memory_leaves_time_for_the_recall(void **state)
{
    (void)state;
    submit(1, 2, 600);
    submit(2, 8, 60);
    submit(3, 20, 60);
    assert_starts(1, 2);
    inv.gpus[0].shares[0].borrowed_bytes = 12 * GIB;
    submit(4, 6, 59);
    assert_starts();
    assert_int_equal(why(4).why, WHY_DRAINING);
    submit(5, 6, 58);
    assert_starts(5);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end_server)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_share_grows_into_memory_that_is_really_free),
        TEST(growth_delays_no_reserved_start),
        TEST(growth_takes_nothing_from_a_job_without_a_start_time),
        TEST(growth_counts_against_limits),
        TEST(growth_leaves_room_for_the_first_job_under_a_limit),
        TEST(each_period_is_charged_at_its_size),
        TEST(a_wait_for_memory_is_not_charged),
        TEST(a_requeued_job_keeps_its_new_size),
        TEST(a_share_avoids_borrowed_memory_if_it_can),
        TEST(backfill_on_borrowed_memory_leaves_time_for_the_recall),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
