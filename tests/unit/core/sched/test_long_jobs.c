/* Each user's jobs longer than 4 hours may hold half of the GPUs. */
#include "lib/queued_server.h"

#include <string.h>

#include "base/strv.h"

#define WEEK (7 * CLOCK_DAY)
enum { ALICE = 1001, BOB, CAROL, DAVE };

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

/* ---- a preemptor gets the place of its victim ---- */

enum { STAYS = 1, VICTIM, WIDE, PREEMPTOR, LATE };

static void set_qos(const char *name, uint32_t priority, const char *preempts)
{
    struct qos q;
    qos_init(&q, name);
    q.priority = priority;
    q.preempt = PREEMPT_REQUEUE;
    if (preempts)
        strv_add(&q.preempts, preempts);
    sched_set_qos(queue, &q);
    qos_done(&q);
}

/* A long job and a spot job fill one of two GPUs. Another job has the only reservation. */
static void begin_with_victim(bool spare_auto, const struct limits *each_user)
{
    struct sched_policy policy = SCHED_POLICY_DEFAULT;
    policy.reservations = 1;
    policy.shortest_first = true;
    policy.gpu_mem = GPU_MEM_GROW;
    policy.long_jobs = (struct sched_long_jobs){ 0, 4 * CLOCK_HOUR, QOS_DEFAULT, spare_auto, 1 };
    begin_server(&policy);
    sched_set_limits(queue, NULL, each_user);
    set_qos("spot", 0, NULL);
    set_qos(QOS_DEFAULT, 1, "spot");
    set_qos("urgent", 2, NULL);
    (void)inventory_add(&inv, gpu_model_a100_80());
    enqueue(STAYS, ALICE, NULL, WEEK, ask_slices("3g.40gb", 1));
    enqueue(VICTIM, CAROL, "spot", WEEK, ask_slices("3g.40gb", 1));
    cycle();
    assert_starts(STAYS, VICTIM);
    (void)inventory_add(&inv, gpu_model_a100_80());
    submit(WIDE, DAVE, NULL, CLOCK_HOUR, 2);
    cycle();
}

static void preempt_with(struct request r)
{
    struct sched_preemption p;
    enqueue(PREEMPTOR, BOB, NULL, 2 * WEEK, r);
    cycle();
    assert_int_equal(start_count, 0);
    assert_int_equal(sched_preempt(queue, &inv, now, &p), 1);
    assert_int_equal(p.job_id, PREEMPTOR);
    sched_preemption_done(&p);
}

static void assert_preemptor_follows_victim(void)
{
    server_end(&inv, VICTIM, now);
    sched_requeue(queue, VICTIM, now.boot_us);
    cycle();
    assert_true(start_count > 0);
    assert_int_equal(started[0], PREEMPTOR);
}

static void a_new_first_long_job_does_not_displace_the_preemptor(void **state)
{
    (void)state;
    begin_with_victim(false, NULL);
    preempt_with(ask_slices("3g.40gb", 1));
    submit(LATE, ALICE, "urgent", WEEK, 1);
    assert_preemptor_follows_victim();
}

static void a_preemptor_does_not_take_the_spare_gpu_instead(void **state)
{
    (void)state;
    begin_with_victim(false, NULL);
    preempt_with(ask_slices("3g.40gb", 1));
    cycle();
    cycle();
    assert_int_equal(start_count, 0);
    assert_preemptor_follows_victim();
}

static void no_start_fills_a_limit_of_the_preemptor(void **state)
{
    struct limits each_user = LIMITS_NONE;
    (void)state;
    each_user.running = 1;
    begin_with_victim(false, &each_user);
    preempt_with(ask_slices("3g.40gb", 1));
    enqueue(LATE, BOB, NULL, CLOCK_HOUR, ask_slices("1g.10gb", 1));
    cycle();
    assert_int_equal(start_count, 0);
    assert_preemptor_follows_victim();
}

static void no_start_takes_the_room_that_a_victim_frees_under_a_limit(void **state)
{
    struct sched_policy policy = SCHED_POLICY_DEFAULT;
    struct limits each_user = LIMITS_NONE;
    (void)state;
    each_user.compute_ppm = PPM;
    begin_server(&policy);
    sched_set_limits(queue, NULL, &each_user);
    set_qos("spot", 0, NULL);
    set_qos(QOS_DEFAULT, 1, "spot");
    for (size_t i = 0; i < 2; i++)
        (void)inventory_add(&inv, gpu_model_a100_80());
    enqueue(STAYS, BOB, NULL, WEEK, ask_slices("3g.40gb", 1));
    enqueue(VICTIM, BOB, "spot", WEEK, ask_slices("2g.20gb", 1));
    cycle();
    assert_starts(STAYS, VICTIM);
    preempt_with(ask_slices("4g.40gb", 1));
    enqueue(LATE, BOB, "spot", CLOCK_HOUR, ask_slices("1g.10gb", 1));
    cycle();
    assert_int_equal(start_count, 0);
    assert_preemptor_follows_victim();
}

static void a_preemptor_keeps_its_reservation_while_the_victim_fills_a_limit(void **state)
{
    struct sched_policy policy = SCHED_POLICY_DEFAULT;
    struct limits each_user = LIMITS_NONE;
    struct sched_reservation r;
    (void)state;
    each_user.running = 1;
    begin_server(&policy);
    sched_set_limits(queue, NULL, &each_user);
    set_qos("spot", 0, NULL);
    set_qos(QOS_DEFAULT, 1, "spot");
    (void)inventory_add(&inv, gpu_model_a100_80());
    enqueue(VICTIM, BOB, "spot", WEEK, ask_slices("3g.40gb", 1));
    cycle();
    assert_starts(VICTIM);
    preempt_with(ask_slices("3g.40gb", 1));
    cycle();
    assert_true(sched_reservation(queue, 0, &r));
    assert_int_equal(r.job_id, PREEMPTOR);
    assert_preemptor_follows_victim();
}

static void a_preemptor_does_not_take_a_reserved_whole_gpu_instead(void **state)
{
    (void)state;
    begin_with_victim(true, NULL);
    inv.gpus[1].mode = MODE_WHOLE;
    preempt_with((struct request){ .kind = REQUEST_BY_SIZE, .count = 1, .mem_bytes = 30 * GIB });
    cycle();
    assert_int_equal(start_count, 0);
    assert_preemptor_follows_victim();
}

static void the_spare_gpu_does_not_return_before_the_preemptor_starts(void **state)
{
    (void)state;
    begin_with_victim(true, NULL);
    end(VICTIM);
    submit(VICTIM, CAROL, "spot", CLOCK_DAY, 1);
    cycle();
    assert_starts(VICTIM);
    preempt_with(ask_gpus(1));
    for (uint64_t id = LATE; id < LATE + 5; id++)
        submit(id, BOB, NULL, CLOCK_HOUR, 1);
    assert_preemptor_follows_victim();
    assert_int_equal(sched_spare(queue).rule, SPARE_WANTED);
}

static void a_job_that_displaces_a_reservation_starts_before_later_ones(void **state)
{
    enum { BRIEF = 1, RUNS, FIRST, WHOLE, LAST };
    struct sched_policy policy = SCHED_POLICY_DEFAULT;
    struct limits each_user = LIMITS_NONE;
    (void)state;
    policy.reservations = 1;
    each_user.running = 1;
    begin_server(&policy);
    sched_set_limits(queue, NULL, &each_user);
    set_qos("spot", 0, NULL);
    set_qos(QOS_DEFAULT, 1, NULL);
    (void)inventory_add(&inv, gpu_model_a100_80());
    enqueue(BRIEF, ALICE, NULL, CLOCK_HOUR, ask_slices("1g.10gb", 1));
    enqueue(RUNS, BOB, NULL, 2 * CLOCK_HOUR, ask_slices("1g.10gb", 1));
    cycle();
    enqueue(FIRST, ALICE, NULL, WEEK, ask_slices("1g.10gb", 1));
    submit(WHOLE, CAROL, "spot", CLOCK_HOUR, 1);
    cycle();
    enqueue(LAST, DAVE, "spot", WEEK, ask_slices("2g.20gb", 1));
    cycle();
    assert_starts(BRIEF, RUNS);
    end(BRIEF);
    cycle();
    assert_starts(FIRST, LAST);
}

static void begin_with_spare_gpu(void)
{
    struct sched_policy policy = SCHED_POLICY_DEFAULT;
    policy.mode_hold_us = 0;
    policy.reservations = 4;
    policy.long_jobs = (struct sched_long_jobs){ .over_us = 4 * CLOCK_HOUR, .spare_gpus = 1 };
    begin_server(&policy);
    for (size_t i = 0; i < 4; i++)
        (void)inventory_add(&inv, gpu_model_a100_80());
}

static void an_older_reservation_does_not_move_to_the_first_long_jobs_gpu(void **state)
{
    enum { LEFT = 1, RIGHT, BRIEF, SHORT, OTHER_SHORT, CANCELLED, SMALL, FIRST };
    (void)state;
    begin_with_spare_gpu();
    enqueue(LEFT, ALICE, NULL, 4 * CLOCK_HOUR, ask_slices("3g.40gb", 1));
    enqueue(RIGHT, ALICE, NULL, WEEK, ask_slices("2g.20gb", 1));
    submit(BRIEF, ALICE, NULL, CLOCK_HOUR, 1);
    submit(SHORT, ALICE, NULL, 2 * CLOCK_HOUR, 1);
    submit(OTHER_SHORT, ALICE, NULL, 3 * CLOCK_HOUR, 1);
    cycle();
    assert_starts(LEFT, RIGHT, BRIEF, SHORT, OTHER_SHORT);
    pass(CLOCK_MINUTE);
    submit(CANCELLED, BOB, NULL, 2 * WEEK, 2);
    enqueue(SMALL, ALICE, NULL, WEEK, ask_slices("3g.40gb", 1));
    cycle();
    sched_remove(queue, CANCELLED);
    submit(FIRST, BOB, NULL, 2 * WEEK, 2);
    cycle();
    end(BRIEF);
    cycle();
    assert_int_equal(start_count, 0);
    end(SHORT);
    cycle();
    assert_starts(FIRST);
}

static void a_reserved_job_starts_although_an_equivalent_one_must_wait(void **state)
{
    enum { LONG = 1, BRIEF, SHORT, OTHER_SHORT, WAITS, STARTS, FIRST };
    struct request halves = { .kind = REQUEST_BY_SIZE, .count = 2, .mem_bytes = 30 * GIB };
    (void)state;
    begin_with_spare_gpu();
    submit(LONG, ALICE, NULL, WEEK, 1);
    cycle();
    submit(BRIEF, ALICE, NULL, CLOCK_HOUR, 1);
    submit(SHORT, ALICE, NULL, 2 * CLOCK_HOUR, 1);
    submit(OTHER_SHORT, ALICE, NULL, 3 * CLOCK_HOUR, 1);
    cycle();
    assert_starts(LONG, BRIEF, SHORT, OTHER_SHORT);
    pass(CLOCK_MINUTE);
    enqueue(WAITS, ALICE, NULL, WEEK, halves);
    halves.mem_bytes += GIB;
    enqueue(STARTS, ALICE, NULL, WEEK, halves);
    cycle();
    submit(FIRST, BOB, NULL, 2 * WEEK, 2);
    cycle();
    end(SHORT);
    cycle();
    assert_starts(STARTS);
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
        TEST(a_new_first_long_job_does_not_displace_the_preemptor),
        TEST(a_preemptor_does_not_take_the_spare_gpu_instead),
        TEST(no_start_fills_a_limit_of_the_preemptor),
        TEST(no_start_takes_the_room_that_a_victim_frees_under_a_limit),
        TEST(a_preemptor_keeps_its_reservation_while_the_victim_fills_a_limit),
        TEST(a_preemptor_does_not_take_a_reserved_whole_gpu_instead),
        TEST(the_spare_gpu_does_not_return_before_the_preemptor_starts),
        TEST(a_job_that_displaces_a_reservation_starts_before_later_ones),
        TEST(an_older_reservation_does_not_move_to_the_first_long_jobs_gpu),
        TEST(a_reserved_job_starts_although_an_equivalent_one_must_wait),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
