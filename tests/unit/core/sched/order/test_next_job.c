/* Jobs that are put first, under the policy that `divvy setup` writes. */
#include "lib/queued_server.h"

#include "core/sched/order/next_job.h"

#define HOUR CLOCK_HOUR
enum { ALICE, BOB, CAROL };
enum { BY_OWNER, BY_OPERATOR };

static struct sched_job jobs[16];

static void begin(size_t gpus, uint32_t reservations)
{
    struct sched_policy policy = SCHED_POLICY_DEFAULT;
    policy.long_jobs = (struct sched_long_jobs){ .over_us = CLOCK_DAY, .spare_gpus = 1 };
    policy.gpu_mem = GPU_MEM_GROW;
    policy.shortest_first = true;
    policy.reservations = reservations;
    begin_server(&policy);
    for (size_t i = 0; i < gpus; i++)
        (void)inventory_add(&inv, gpu_model_rtx4090());
}

static struct sched_job *define(uint64_t id, uid_t user, int64_t limit_us, uint32_t gpus)
{
    static const char *const names[] = { "alice", "bob", "carol" };
    limits[id] = limit_us;
    jobs[id] = (struct sched_job){ .id = id,
                                   .uid = 1000 + user,
                                   .user = names[user],
                                   .account = names[user],
                                   .request = ask_gpus(gpus),
                                   .submit_us = now.boot_us,
                                   .limit_us = limit_us };
    return &jobs[id];
}

static void submit(uint64_t id, uid_t user, int64_t limit_us, uint32_t gpus)
{
    sched_add(queue, define(id, user, limit_us, gpus));
    cycle();
}

static void put_first(uint64_t id, int by)
{
    static int64_t requests;
    jobs[id].next_wall_us = now.wall_us + ++requests;
    jobs[id].next_of_all = by == BY_OPERATOR;
    sched_set_next(queue, &jobs[id]);
    cycle();
}

/* Ends the jobs in the order of their starts, until none is left. */
static void run_all(void)
{
    for (size_t i = 0; i < start_count; i++) {
        pass(10 * CLOCK_MINUTE);
        end(started[i]);
        cycle();
    }
}

static void it_passes_its_owners_reserved_and_shorter_jobs(void **state)
{
    const int64_t running[] = { HOUR, 0 };    /* a timed and an untimed reservation */
    const int64_t own[] = { HOUR, 8 * HOUR }; /* which it can and cannot inherit */
    for (size_t i = 0; i < 4; i++) {
        begin(1, 1);
        submit(1, ALICE, running[i / 2], 1);
        submit(2, ALICE, 2 * HOUR, 1);
        submit(3, ALICE, HOUR, 1);
        submit(4, ALICE, own[i % 2], 1);
        put_first(4, BY_OWNER);
        assert_int_equal(why(4).why, WHY_RESERVED);
        assert_int_equal(why(3).ahead, 1);
        run_all();
        assert_starts(1, 4, 3, 2);
        end_server(state);
    }
}

static void the_latest_choice_goes_first(void **state)
{
    (void)state;
    begin(1, 2);
    for (uint64_t id = 1; id <= 5; id++)
        submit(id, ALICE, HOUR, 1);
    put_first(3, BY_OWNER);
    put_first(5, BY_OWNER);
    put_first(4, BY_OWNER);
    put_first(3, BY_OWNER);
    run_all();
    assert_starts(1, 3, 4, 5, 2);
}

static void users_still_alternate_if_one_puts_every_job_first(void **state)
{
    (void)state;
    begin(1, 1);
    for (uint64_t id = 1; id <= 6; id++)
        submit(id, id <= 3 ? ALICE : BOB, HOUR, 1);
    put_first(2, BY_OWNER);
    put_first(3, BY_OWNER);
    run_all();
    assert_starts(1, 4, 3, 5, 2, 6);
}

/* Bob has used less, so he gets the reservation if Alice gives it up. */
static void only_a_job_that_fits_a_reservation_inherits_it(void **state)
{
    const struct {
        int64_t limit_us;
        uint64_t reserved;
    } cases[] = { { 2 * HOUR, 4 }, { 3 * HOUR, 3 } };
    for (size_t i = 0; i < 2; i++) {
        begin(1, 1);
        submit(1, ALICE, HOUR, 1);
        submit(2, ALICE, 2 * HOUR, 1);
        submit(3, BOB, 4 * HOUR, 1);
        submit(4, ALICE, cases[i].limit_us, 1);
        put_first(4, BY_OWNER);
        assert_int_equal(why(cases[i].reserved).why, WHY_RESERVED);
        end_server(state);
    }
}

static void it_keeps_a_reservation_that_it_has(void **state)
{
    (void)state;
    begin(1, 1);
    submit(1, ALICE, HOUR, 1);
    submit(2, ALICE, 2 * HOUR, 1);
    submit(3, BOB, 4 * HOUR, 1);
    put_first(2, BY_OWNER);
    assert_int_equal(why(2).why, WHY_RESERVED);
}

static void an_operators_choice_follows_only_the_reserved_start(void **state)
{
    for (int64_t running_us = 0; running_us <= HOUR; running_us += HOUR) {
        struct qos high;
        begin(1, 1);
        qos_init(&high, "high");
        high.priority = 5;
        sched_set_qos(queue, &high);
        qos_done(&high);
        submit(1, ALICE, running_us, 1);
        submit(2, BOB, HOUR, 1);
        submit(3, CAROL, HOUR, 1);
        submit(4, ALICE, HOUR, 1);
        put_first(4, BY_OPERATOR);
        pass(10 * CLOCK_MINUTE);
        end(1);
        cycle();
        define(5, CAROL, HOUR, 1)->qos = "high";
        sched_add(queue, &jobs[5]);
        assert_starts(1, 2);
        end(2);
        cycle();
        run_all();
        assert_starts(4, 5, 3);
        end_server(state);
    }
}

static void it_does_not_take_a_gpu_that_is_kept_for_another_user(void **state)
{
    (void)state;
    begin(2, 1);
    submit(1, CAROL, HOUR, 1);
    submit(2, BOB, HOUR, 2);
    submit(3, ALICE, 8 * HOUR, 1);
    int64_t reserved_us = why(2).expected_boot_us;
    put_first(3, BY_OPERATOR);
    assert_starts(1);
    assert_int_equal(why(2).why, WHY_RESERVED);
    assert_int_equal(why(2).expected_boot_us, reserved_us);
}

static void in_a_fifo_account_only_an_operators_choice_counts(void **state)
{
    (void)state;
    begin(1, 1);
    sched_set_account(queue, &(struct sched_account_config){
                                 .name = "lab", .weight = 1, .inside = ACCOUNT_POLICY_FIFO });
    for (uint64_t id = 1; id <= 5; id++) {
        define(id, id <= 3 ? BOB : ALICE, HOUR, 1)->account = "lab";
        sched_add(queue, &jobs[id]);
        cycle();
    }
    put_first(4, BY_OWNER);
    put_first(5, BY_OPERATOR);
    run_all();
    assert_starts(1, 2, 5, 3, 4);
}

#define TEST(f) cmocka_unit_test_teardown(f, end_server)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(it_passes_its_owners_reserved_and_shorter_jobs),
        TEST(the_latest_choice_goes_first),
        TEST(users_still_alternate_if_one_puts_every_job_first),
        TEST(only_a_job_that_fits_a_reservation_inherits_it),
        TEST(it_keeps_a_reservation_that_it_has),
        TEST(an_operators_choice_follows_only_the_reserved_start),
        TEST(it_does_not_take_a_gpu_that_is_kept_for_another_user),
        TEST(in_a_fifo_account_only_an_operators_choice_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
