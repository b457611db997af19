/* Jobs that outgrow their default RAM, on a server with 4 GPUs and 256 GiB: 64 GiB for each GPU. */
#include "lib/queued_server.h"

#include <string.h>

#include "core/sched/bookings/sched_bookings.h"
#include "core/sched/node/ram_growth.h"

#define HOUR CLOCK_HOUR
enum { ALICE, BOB };

static void begin_with(uint64_t gib, bool dominant)
{
    struct sched_policy policy = SCHED_POLICY_DEFAULT;
    policy.dominant_charge = dominant;
    policy.node = (struct sched_node){ .mem_bytes = gib * GIB, .mem_shares = true, .shrink = true };
    begin_server(&policy);
    now.wall_us -= now.wall_us % CLOCK_MINUTE;
    for (size_t i = 0; i < 4; i++)
        (void)inventory_add(&inv, gpu_model_a100_80());
}

static void submit(uint64_t id, uid_t user, int64_t limit_us, uint32_t gpus, uint64_t gib)
{
    static const char *const names[] = { "alice", "bob" };
    struct sched_job job = { .id = id,
                             .uid = 1000 + user,
                             .user = names[user],
                             .account = names[user],
                             .request = ask_gpus(gpus),
                             .mem_bytes = gib * GIB,
                             .submit_us = now.boot_us,
                             .limit_us = limit_us };
    limits[id] = limit_us;
    sched_add(queue, &job);
    cycle();
}

/* Job 1 has one GPU for five hours. */
static void begin(void)
{
    begin_with(256, true);
    submit(1, ALICE, 5 * HOUR, 1, 0);
}

/* As divvyd does. Returns the new reservation in GiB, or 0. */
static uint64_t use(uint64_t id, uint64_t gib)
{
    (void)sched_ram_set_used(queue, id, gib * GIB);
    uint64_t bytes = sched_ram_grown_bytes(queue, &inv, id, now);
    if (bytes)
        sched_ram_reserve(queue, id, bytes, now.boot_us);
    cycle();
    return bytes / GIB;
}

static uint64_t reserved_gib(uint64_t id)
{
    struct sched_amount a;
    assert_true(sched_node_needs(queue, &inv, id, &a));
    return a.mem_bytes / GIB;
}

static uint64_t held_gib(void)
{
    return sched_node_used(queue, &inv).mem_bytes / GIB;
}

static uint64_t rate_of_alice(void)
{
    struct sched_account a;
    assert_true(sched_account(queue, "alice", now, &a));
    return a.running_ppm;
}

static void use_within_the_default_changes_nothing(void **state)
{
    (void)state;
    begin();
    assert_false(sched_ram_set_used(queue, 1, 64 * GIB));
    assert_int_equal(use(1, 64), 64);
    assert_int_equal(rate_of_alice(), PPM);
}

static void a_newcomer_waits_until_the_grown_job_ends(void **state)
{
    (void)state;
    begin();
    assert_int_equal(use(1, 100), 110);
    assert_int_equal(use(1, 10), 110);
    submit(2, BOB, HOUR, 3, 192);
    assert_starts(1);
    end(1);
    assert_int_equal(held_gib(), 0);
    cycle();
    assert_starts(2);
}

static void the_default_of_a_newcomer_shrinks_to_what_is_left(void **state)
{
    (void)state;
    begin();
    assert_int_equal(use(1, 116), 128);
    submit(2, BOB, HOUR, 3, 0);
    assert_starts(1, 2);
    assert_int_equal(reserved_gib(2), 128);
}

static void without_room_for_a_margin_the_use_is_reserved(void **state)
{
    (void)state;
    begin();
    submit(2, BOB, HOUR, 1, 155);
    assert_int_equal(use(1, 100), 100);
}

static void ram_of_another_job_is_only_borrowed_but_not_given_away(void **state)
{
    (void)state;
    begin();
    submit(2, BOB, HOUR, 1, 160);
    assert_int_equal(use(1, 100), 0);
    assert_int_equal(reserved_gib(1), 64);
    assert_int_equal(held_gib(), 260);
    assert_int_equal(rate_of_alice(), PPM);
    submit(3, BOB, HOUR, 1, 30);
    assert_starts(1, 2);
    assert_int_equal(use(1, 60), 64);
    assert_starts(3);
}

static void borrowed_ram_is_reserved_once_it_is_free(void **state)
{
    (void)state;
    begin();
    submit(2, BOB, HOUR, 1, 160);
    assert_int_equal(use(1, 100), 0);
    end(2);
    assert_int_equal(use(1, 100), 110);
}

static void a_reserved_start_waits_only_while_the_ram_is_in_use(void **state)
{
    (void)state;
    begin();
    submit(2, BOB, HOUR, 3, 10);
    submit(3, BOB, HOUR, 3, 192);
    assert_int_equal(why(3).why, WHY_RESERVED);
    assert_int_equal(use(1, 100), 0);
    pass(HOUR);
    end(2);
    cycle();
    assert_starts(1, 2);
    assert_int_equal(use(1, 60), 64);
    assert_starts(3);
}

static void the_ram_of_a_booking_is_not_reserved_for_a_job_that_runs_into_it(void **state)
{
    (void)state;
    begin();
    struct booking_request r = { .request = ask_gpus(3),
                                 .from_wall_us = now.wall_us + 2 * HOUR,
                                 .length_us = HOUR };
    struct booking b = booking_from_request(&r, now.wall_us);
    text_fit(b.user, sizeof b.user, "bob");
    assert_true(
        sched_place_booking(queue, &inv, (struct booking_list){ &b, 0 }, &b, now, &b.place));
    b.id = 1;
    sched_set_bookings(queue, &b, 1, now);
    assert_int_equal(use(1, 100), 0);
    sched_set_time_limit(queue, 1, HOUR);
    assert_int_equal(use(1, 100), 110);
    sched_set_bookings(queue, NULL, 0, now);
    booking_done(&b);
}

static void a_grown_reservation_is_charged_from_then_on(void **state)
{
    (void)state;
    begin();
    assert_int_equal(use(1, 116), 128);
    assert_int_equal(rate_of_alice(), 2 * PPM);
    end(1);
    assert_int_equal(rate_of_alice(), 0);
}

static void without_dominant_charge_it_is_free(void **state)
{
    (void)state;
    begin_with(256, false);
    submit(1, ALICE, HOUR, 1, 0);
    assert_int_equal(use(1, 116), 128);
    assert_int_equal(rate_of_alice(), PPM);
}

static void a_recount_keeps_the_growth(void **state)
{
    (void)state;
    begin();
    assert_int_equal(use(1, 116), 128);
    (void)inventory_add(&inv, gpu_model_a100_80());
    assert_int_equal(held_gib(), 128);
}

static void nothing_is_reserved_where_ram_is_not_counted(void **state)
{
    (void)state;
    begin_with(0, true);
    submit(1, ALICE, HOUR, 1, 0);
    assert_int_equal(use(1, 100), 0);
    assert_int_equal(held_gib(), 0);
}

static void the_reservation_does_not_grow_past_a_quota(void **state)
{
    struct limits each = LIMITS_NONE;
    (void)state;
    each.compute_ppm = 2 * PPM;
    begin_with(256, true);
    sched_set_limits(queue, NULL, &each);
    submit(1, ALICE, 5 * HOUR, 1, 0);
    assert_int_equal(use(1, 100), 110);
    submit(2, ALICE, HOUR, 1, 0);
    assert_int_equal(why(2).why, WHY_LIMIT);
    assert_int_equal(use(1, 125), 125);
    assert_int_equal(use(1, 130), 0);
    assert_int_equal(reserved_gib(1), 125);
    end(1);
    submit(3, ALICE, HOUR, 1, 0);
    assert_starts(1, 2, 3);
}

static void it_leaves_room_for_the_first_job_under_a_limit(void **state)
{
    struct limits all = LIMITS_NONE;
    (void)state;
    all.compute_ppm = 3 * PPM;
    begin_with(1024, true);
    for (size_t i = 0; i < 12; i++)
        (void)inventory_add(&inv, gpu_model_a100_80());
    sched_set_limits(queue, &all, NULL);
    submit(1, ALICE, HOUR, 1, 0);
    submit(2, ALICE, 5 * HOUR, 1, 0);
    submit(3, BOB, HOUR, 2, 0);
    assert_int_equal(use(2, 100), 0);
    end(1);
    cycle();
    assert_starts(1, 2, 3);
}

#define TEST(name) cmocka_unit_test_teardown(name, end_server)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(use_within_the_default_changes_nothing),
        TEST(a_newcomer_waits_until_the_grown_job_ends),
        TEST(the_default_of_a_newcomer_shrinks_to_what_is_left),
        TEST(without_room_for_a_margin_the_use_is_reserved),
        TEST(ram_of_another_job_is_only_borrowed_but_not_given_away),
        TEST(borrowed_ram_is_reserved_once_it_is_free),
        TEST(a_reserved_start_waits_only_while_the_ram_is_in_use),
        TEST(the_ram_of_a_booking_is_not_reserved_for_a_job_that_runs_into_it),
        TEST(a_grown_reservation_is_charged_from_then_on),
        TEST(without_dominant_charge_it_is_free),
        TEST(a_recount_keeps_the_growth),
        TEST(nothing_is_reserved_where_ram_is_not_counted),
        TEST(the_reservation_does_not_grow_past_a_quota),
        TEST(it_leaves_room_for_the_first_job_under_a_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
