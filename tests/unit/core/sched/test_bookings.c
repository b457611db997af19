/* The occurrences of bookings, their placement, and the jobs around and in them. */
#include "lib/queued_server.h"

#include <errno.h>
#include <string.h>
#include <time.h>

#include "core/sched/bookings/sched_bookings.h"
#include "core/sched/windows/recurring_windows.h"

#define GIB (UINT64_C(1) << 30)
#define HOUR CLOCK_HOUR

static struct booking bookings[4];
static size_t booking_count;

static void set_zone(const char *zone)
{
    assert_int_equal(setenv("TZ", zone, 1), 0);
    tzset();
}

static void begin_with(size_t gpus, struct sched_node node)
{
    struct sched_policy policy = SCHED_POLICY_DEFAULT;
    policy.node = node;
    set_zone("UTC");
    begin_server(&policy);
    now.wall_us -= now.wall_us % CLOCK_MINUTE;
    for (size_t i = 0; i < gpus; i++)
        (void)inventory_add(&inv, gpu_model_a100_80());
}

static void begin(size_t gpus)
{
    begin_with(gpus, (struct sched_node){ .mem_bytes = 0 });
}

static int finish(void **state)
{
    while (booking_count)
        booking_done(&bookings[--booking_count]);
    return end_server(state);
}

static struct booking wanted(struct request r, int64_t in_us, int64_t length_us, bool weekly)
{
    struct booking_request o = {
        .request = r, .from_wall_us = now.wall_us + in_us, .length_us = length_us, .weekly = weekly
    };
    struct booking b = booking_from_request(&o, now.wall_us);
    text_fit(b.user, sizeof b.user, "alice");
    return b;
}

static struct booking_list all(void)
{
    return (struct booking_list){ bookings, booking_count };
}

static bool book(struct booking b)
{
    if (!sched_place_booking(queue, &inv, all(), &b, now, &b.place))
        return false;
    b.id = (uint32_t)booking_count + 1;
    bookings[booking_count++] = b;
    sched_set_bookings(queue, bookings, booking_count, now);
    return true;
}

static int64_t next_free_in(struct booking b)
{
    int64_t at_us = sched_next_free_start(queue, &inv, all(), &b, now);
    return at_us ? at_us - now.wall_us : -1;
}

static void add(struct sched_job j)
{
    j.account = "lab";
    limits[j.id] = j.limit_us;
    sched_add(queue, &j);
}

static void submit(uint64_t id, struct request r, int64_t limit_us)
{
    add((struct sched_job){ .id = id, .request = r, .limit_us = limit_us });
    cycle();
}

/* Returns the time limit with which the job started in the first booking, or -1. */
static int64_t start_booked(uint64_t id, int64_t longest_us)
{
    struct booked_start s;
    sched_set_bookings(queue, bookings, booking_count, now);
    if (!sched_place_in_booking(queue, &inv, &bookings[0], id, longest_us, now, &s))
        return -1;
    assert_null(server_apply(&inv, &s.decision, s.limit_us, now));
    sched_start(queue, id, &s.decision.place, charge_dominant_ppm(&s.decision.place), now.boot_us);
    sched_set_time_limit(queue, id, s.limit_us);
    sched_decision_done(&s.decision);
    return s.limit_us;
}

static int64_t utc(int month, int day, int hour, int minute)
{
    struct tm t = {
        .tm_year = 127, .tm_mon = month - 1, .tm_mday = day, .tm_hour = hour, .tm_min = minute
    };
    return timegm(&t) * CLOCK_SECOND;
}

/* In 2027, the clocks change on 28 March and 31 October. */
static void a_weekly_time_survives_the_hours_that_are_skipped_and_repeated(void **state)
{
    (void)state;
    begin(0);
    set_zone("CET-1CEST,M3.5.0,M10.5.0/3");
    struct booking b = wanted(ask_gpus(1), utc(3, 21, 1, 30) - now.wall_us, HOUR, true);
    assert_true(booking_advance(&b, booking_until_us(&b)));
    assert_true(b.from_wall_us == utc(3, 28, 1, 0)); /* 02:30 does not exist */
    assert_true(booking_advance(&b, booking_until_us(&b)));
    assert_true(b.from_wall_us == utc(4, 4, 0, 30));
    assert_true(booking_advance(&b, utc(10, 30, 0, 0)));
    assert_true(b.from_wall_us == utc(10, 31, 0, 30)); /* the first 02:30 of two */
    assert_true(booking_advance(&b, b.from_wall_us));
    assert_true(b.from_wall_us == utc(11, 7, 1, 30));
}

static void a_weekend_does_not_overlap_monday_when_the_clock_is_put_forward(void **state)
{
    (void)state;
    begin(0);
    set_zone("CET-1CEST,M3.5.0,M10.5.0/3");
    struct booking b = wanted(ask_gpus(1), utc(3, 19, 17, 0) - now.wall_us, 62 * HOUR, true);
    struct booking monday = wanted(ask_gpus(1), utc(3, 22, 7, 0) - now.wall_us, HOUR, true);
    assert_true(booking_first_overlap_us(&b, &monday) == 0);
    assert_true(booking_advance(&b, booking_until_us(&b)));
    assert_true(booking_until_us(&b) == utc(3, 29, 6, 0)); /* still 08:00 */
    assert_true(booking_advance(&b, booking_until_us(&b)));
    assert_true(booking_until_us(&b) == b.from_wall_us + 62 * HOUR);
}

static void jitter_between_the_clocks_does_not_change_the_minute_of_a_start(void **state)
{
    (void)state;
    begin(1);
    const struct now delayed = { .boot_us = now.boot_us, .wall_us = now.wall_us + 900 };
    int64_t start_us = utc(3, 19, 17, 0);
    assert_true(reason_timestamp(start_us - (delayed.wall_us - delayed.boot_us), now) == start_us);
}

static void a_weekly_booking_conflicts_with_one_in_a_later_month(void **state)
{
    (void)state;
    begin(1);
    assert_true(book(wanted(ask_gpus(1), 10 * BOOKING_WEEK_US + 2 * HOUR, 3 * HOUR, false)));
    assert_false(book(wanted(ask_slices("1g.10gb", 1), HOUR, 2 * HOUR, true)));
    assert_int_equal(next_free_in(wanted(ask_slices("1g.10gb", 1), HOUR, 2 * HOUR, true)),
                     5 * HOUR);
    assert_true(book(wanted(ask_slices("1g.10gb", 1), HOUR, HOUR, true)));
}

static void a_booking_waits_for_running_jobs_and_reserved_starts(void **state)
{
    (void)state;
    begin(1);
    submit(1, ask_gpus(1), 30 * CLOCK_DAY);
    submit(2, ask_gpus(1), 2 * HOUR + CLOCK_SECOND);
    assert_false(book(wanted(ask_gpus(1), HOUR, HOUR, false)));
    assert_int_equal(next_free_in(wanted(ask_gpus(1), HOUR, HOUR, false)),
                     30 * CLOCK_DAY + 2 * HOUR + CLOCK_MINUTE);
}

static void a_job_that_is_longer_than_a_week_is_promised_no_start(void **state)
{
    (void)state;
    struct sched_reservation r;
    begin(1);
    assert_true(book(wanted(ask_gpus(1), HOUR, HOUR, true)));
    submit(1, ask_gpus(1), 8 * CLOCK_DAY);
    assert_false(sched_reservation(queue, 0, &r));
    assert_non_null(strstr(why(1).text, "is booked for alice"));
    submit(2, ask_gpus(1), 6 * CLOCK_DAY);
    assert_true(sched_reservation(queue, 0, &r) && r.when_us == now.boot_us + 2 * HOUR);
}

static void a_weekly_booking_does_not_keep_a_wide_job_from_draining_its_gpu(void **state)
{
    (void)state;
    struct sched_reservation r;
    begin(2);
    assert_true(book(wanted(ask_gpus(1), HOUR, HOUR, true)));
    submit(1, ask_gpus(1), 0);
    submit(2, ask_gpus(2), 8 * CLOCK_DAY);
    assert_false(sched_reservation(queue, 0, &r));
    submit(3, ask_gpus(2), HOUR);
    cycle();
    assert_true(sched_reservation(queue, 0, &r) && r.job_id == 3 && r.gpu_count == 2);
}

static void jobs_in_a_booking_leave_the_rest_of_the_gpu_and_of_the_ram(void **state)
{
    (void)state;
    begin_with(1, (struct sched_node){ .mem_bytes = 80 * GIB, .mem_shares = true });
    assert_true(book(wanted(ask_slices("1g.10gb", 3), 0, HOUR, false)));
    for (uint64_t id = 1; id <= 4; id++) {
        add((struct sched_job){ .id = id, .request = ask_slices("1g.10gb", 1), .limit_us = HOUR });
        assert_int_equal(start_booked(id, 0), id < 4 ? HOUR : -1);
    }
    sched_remove(queue, 4);
    add((struct sched_job){
        .id = 5, .request = ask_slices("1g.10gb", 4), .mem_bytes = 12 * GIB, .limit_us = HOUR });
    cycle();
    assert_starts(5);
}

static void other_jobs_leave_the_booking_its_ram(void **state)
{
    (void)state;
    begin_with(2, (struct sched_node){ .mem_bytes = 80 * GIB, .mem_shares = true });
    assert_true(book(wanted(ask_gpus(1), HOUR, HOUR, false)));
    add((struct sched_job){
        .id = 1, .request = ask_gpus(1), .mem_bytes = 70 * GIB, .limit_us = 2 * HOUR });
    cycle();
    assert_starts();
}

static void a_time_limit_is_shortened_only_a_little_unless_it_was_not_given(void **state)
{
    (void)state;
    begin(1);
    assert_true(book(wanted(ask_slices("1g.10gb", 7), 0, HOUR, false)));
    submit(9, ask_gpus(1), HOUR);
    pass(30 * CLOCK_SECOND);
    const int64_t rest_us = HOUR - 30 * CLOCK_SECOND - BOOKING_END_MARGIN_US;
    const int64_t limits_us[] = { 0, HOUR, 2 * HOUR, 2 * HOUR, HOUR / 2, HOUR / 4 };
    for (uint64_t id = 1; id <= 5; id++)
        add((struct sched_job){
            .id = id, .request = ask_slices("1g.10gb", 1), .limit_us = limits_us[id] });
    assert_int_equal(start_booked(1, 0), rest_us);
    assert_int_equal(start_booked(2, 0), -1);
    assert_int_equal(start_booked(3, INT64_MAX), rest_us);
    assert_int_equal(start_booked(4, INT64_MAX), rest_us);
    assert_int_equal(start_booked(5, HOUR / 2), HOUR / 2);
    sched_remove(queue, 9);
    assert_int_equal(start_booked(2, 0), 2 * HOUR); /* it delays nobody now */
}

static void a_job_that_outlasts_its_booking_leaves_room_under_a_limit(void **state)
{
    struct limits two = LIMITS_NONE;
    (void)state;
    two.compute_ppm = 2 * PPM;
    begin(8);
    sched_set_limits(queue, &two, NULL);
    submit(1, ask_gpus(1), 2 * HOUR);
    submit(2, ask_gpus(2), HOUR);
    assert_true(book(wanted(ask_gpus(1), 0, 5 * CLOCK_MINUTE, false)));
    add((struct sched_job){ .id = 3, .request = ask_gpus(1), .limit_us = 7 * CLOCK_DAY });
    assert_int_equal(start_booked(3, 0), -1);
    add((struct sched_job){ .id = 4, .request = ask_gpus(1), .limit_us = HOUR });
    assert_int_equal(start_booked(4, 0), HOUR); /* it ends before job 1 */
}

static void a_job_in_a_booking_is_not_preempted_for_its_ram(void **state)
{
    (void)state;
    struct sched_preemption p;
    struct qos low = { .name = "low", .preempt = PREEMPT_REQUEUE, .charge = 1 };
    struct qos high = { .name = "high", .priority = 9, .charge = 1 };
    char *victims[] = { low.name, NULL };
    high.preempts = victims;
    low.limits = low.user_limits = high.limits = high.user_limits = (struct limits)LIMITS_NONE;
    begin_with(2, (struct sched_node){ .mem_bytes = 80 * GIB });
    sched_set_qos(queue, &low);
    sched_set_qos(queue, &high);
    assert_true(book(wanted(ask_gpus(1), 0, HOUR, false)));
    struct sched_job j = { .request = ask_gpus(1), .mem_bytes = 60 * GIB, .limit_us = HOUR };
    j.id = 1, j.qos = "low";
    add(j);
    assert_int_equal(start_booked(1, 0), HOUR);
    j.id = 2, j.qos = "high";
    add(j);
    cycle();
    assert_int_equal(sched_preempt(queue, &inv, now, &p), 0);
    sched_set_bookings(queue, NULL, 0, now);
    assert_int_equal(sched_preempt(queue, &inv, now, &p), 1);
    sched_preemption_done(&p);
}

static void a_job_is_not_kept_from_its_booking_by_its_own_reservation(void **state)
{
    (void)state;
    begin(1);
    assert_true(book(wanted(ask_gpus(1), HOUR, HOUR, false)));
    submit(1, ask_gpus(1), 3 * HOUR);
    pass(HOUR);
    assert_int_equal(start_booked(1, 0), 3 * HOUR);
}

/* ---- changes ---- */

/* Returns false if the first booking cannot keep its placement. */
static bool change(struct booking_change c)
{
    struct booking b;
    assert_int_equal(booking_change_apply(&bookings[0], &c, now, &b, NULL), 0);
    if (!sched_booking_can_stay(queue, &inv, all(), &bookings[0], &b, now))
        return false;
    bookings[0] = b;
    sched_set_bookings(queue, bookings, booking_count, now);
    return true;
}

static struct booking_change on_day(enum booking_skip skip, int64_t from_wall_us)
{
    return (struct booking_change){ .skip = skip,
                                    .day = { from_wall_us, from_wall_us + CLOCK_DAY } };
}

static int64_t second_start_us(void)
{
    return booking_next_start_us(&bookings[0], bookings[0].from_wall_us);
}

static void exceptions_follow_daylight_saving_time_and_a_move(void **state)
{
    (void)state;
    begin(1);
    set_zone("CET-1CEST,M3.5.0,M10.5.0/3");
    now.wall_us = utc(3, 22, 0, 0);
    assert_true(book(wanted(ask_gpus(1), utc(3, 25, 8, 0) - now.wall_us, HOUR, true)));
    assert_true(change(on_day(BOOKING_SKIP, utc(4, 1, 0, 0))));
    assert_true(second_start_us() == utc(4, 8, 7, 0));
    assert_true(change((struct booking_change){ .from_wall_us = utc(3, 26, 9, 0) }));
    assert_true(second_start_us() == utc(4, 9, 8, 0));
    assert_true(change(on_day(BOOKING_UNSKIP, utc(4, 2, 0, 0))));
    assert_true(change((struct booking_change){
        .from_wall_us = utc(3, 23, 12, 0), .length_us = 3 * HOUR, .once = true }));

    struct booking b;
    auto_json json_t *stored = booking_to_json(&bookings[0]);
    assert_int_equal(booking_from_json(stored, &b, NULL), 0);
    assert_true(booking_until_us(&b) == utc(3, 23, 15, 0));
    assert_true(booking_advance(&b, booking_until_us(&b)));
    assert_true(b.from_wall_us == utc(4, 2, 8, 0) && booking_until_us(&b) == utc(4, 2, 9, 0));
    booking_done(&b);
}

static void the_first_week_stays_skipped_when_a_booking_moves(void **state)
{
    (void)state;
    begin(1);
    now.wall_us = utc(5, 3, 0, 0);
    assert_true(book(wanted(ask_gpus(1), utc(5, 6, 9, 0) - now.wall_us, HOUR, true)));
    assert_true(change((struct booking_change){ .skip = BOOKING_SKIP }));

    struct booking b;
    struct booking_change friday = { .from_wall_us = utc(5, 7, 9, 0),
                                     .last_wall_us = utc(5, 8, 0, 0) };
    assert_int_equal(booking_change_apply(&bookings[0], &friday, now, &b, NULL), -EINVAL);
    friday.last_wall_us = 0;
    assert_true(change(friday));
    assert_true(bookings[0].from_wall_us == utc(5, 14, 9, 0));
    assert_true(change((struct booking_change){ .from_wall_us = utc(5, 14, 15, 0) }));
    assert_true(change((struct booking_change){ .skip = BOOKING_UNSKIP }));
    assert_true(bookings[0].from_wall_us == utc(5, 7, 15, 0));
}

static void a_skipped_week_can_be_booked_once_but_not_weekly(void **state)
{
    (void)state;
    begin(1);
    assert_true(book(wanted(ask_gpus(1), HOUR, HOUR, true)));
    for (int week = 5; week <= 8; week++)
        assert_true(change(on_day(BOOKING_SKIP, now.wall_us + week * BOOKING_WEEK_US)));
    assert_false(book(wanted(ask_gpus(1), 5 * BOOKING_WEEK_US + HOUR, HOUR, true)));
    assert_true(book(wanted(ask_gpus(1), 5 * BOOKING_WEEK_US + HOUR, HOUR, false)));
    assert_false(change(on_day(BOOKING_UNSKIP, now.wall_us + 5 * BOOKING_WEEK_US)));
    assert_true(change(on_day(BOOKING_UNSKIP, now.wall_us + 6 * BOOKING_WEEK_US)));
}

static void an_extension_passes_its_own_jobs_but_no_reserved_start(void **state)
{
    (void)state;
    begin_with(1, (struct sched_node){ .mem_bytes = 80 * GIB, .mem_shares = true });
    assert_true(book(wanted(ask_gpus(1), 0, HOUR, true)));
    assert_true(book(wanted(ask_gpus(1), 3 * BOOKING_WEEK_US + HOUR, HOUR, false)));
    add((struct sched_job){ .id = 1, .request = ask_gpus(1), .limit_us = 2 * HOUR });
    assert_int_equal(start_booked(1, 0), 2 * HOUR);
    submit(2, ask_gpus(1), HOUR);
    assert_false(change((struct booking_change){ .add_us = HOUR / 2 }));
    assert_true(change((struct booking_change){ .add_us = HOUR / 2, .once = true }));
    assert_false(change((struct booking_change){ .add_us = HOUR, .once = true }));
    struct sched_yield y = sched_yield_begin(queue);
    sched_yield_job(&y, 2);
    assert_true(change((struct booking_change){ .add_us = HOUR, .once = true }));
    sched_yield_end(&y);
    cycle();
    struct sched_reservation r;
    assert_true(sched_reservation(queue, 0, &r) && r.when_us == now.boot_us + 5 * HOUR / 2);
}

/* ---- estimates and recurring obstacles ---- */

static void the_jobs_of_a_booking_are_expected_one_after_another(void **state)
{
    (void)state;
    struct booked_estimate jobs[5] = { { .job_id = 0 } };
    const int64_t limits_us[] = { HOUR, 2 * HOUR, HOUR, 4 * HOUR, HOUR };
    const int64_t starts_us[] = { HOUR / 2, HOUR / 2, 3 * HOUR / 2, 0, 5 * HOUR / 2 };
    begin(1);
    assert_true(book(wanted(ask_slices("3g.40gb", 2), HOUR / 2, 3 * HOUR, false)));
    submit(9, ask_gpus(1), HOUR);
    for (size_t i = 0; i < 5; i++)
        submit(jobs[i].job_id = i + 1, ask_slices("3g.40gb", 1), limits_us[i]);
    sched_estimate_booked_starts(queue, &inv, &bookings[0], jobs, 5, now);
    for (size_t i = 0; i < 5; i++) {
        assert_int_equal(jobs[i].start_boot_us, starts_us[i] ? now.boot_us + starts_us[i] : 0);
        placement_done(&jobs[i].place);
    }
}

/* The clause has no code if the job meets no such obstacle. */
static struct reason_clause recurring(struct sched_job j)
{
    struct reason_clause c = { .code = REASON_NONE };
    j.id = 1;
    add(j);
    (void)sched_find_recurring_obstacle(queue, &inv, j.id, now, &c);
    sched_remove(queue, j.id);
    return c;
}

static struct reason_clause recurring_for(uint32_t gpus, int64_t limit_us)
{
    return recurring((struct sched_job){ .request = ask_gpus(gpus), .limit_us = limit_us });
}

static void weekly_bookings_together_leave_only_their_longest_gap(void **state)
{
    (void)state;
    begin_with(2, (struct sched_node){ .mem_bytes = 80 * GIB, .mem_shares = true });
    assert_true(book(wanted(ask_gpus(1), HOUR, HOUR, true)));
    assert_true(book(wanted(ask_gpus(2), 2 * CLOCK_DAY, HOUR, true)));
    struct reason_clause c = recurring_for(2, 6 * CLOCK_DAY);
    assert_true(c.code == REASON_RECURRING && c.count == 1 && !c.until_wall_us);
    assert_int_equal(c.length_us, 5 * CLOCK_DAY - 5 * CLOCK_MINUTE);
    assert_false(recurring_for(2, c.length_us).code);
    assert_false(recurring_for(1, 6 * CLOCK_DAY).code);
    assert_int_equal(recurring_for(1, 0).count, 2);
    const struct sched_job hungry = { .mem_bytes = 70 * GIB, .limit_us = 6 * CLOCK_DAY };
    assert_int_equal(recurring(hungry).length_us, c.length_us);
}

static void a_series_with_an_end_delays_a_job_until_then(void **state)
{
    (void)state;
    struct sched_maintenance windows[4];
    begin(1);
    for (int i = 0; i < 4; i++)
        windows[i] =
            (struct sched_maintenance){ .from_us = now.boot_us + (1 + 3 * i) * CLOCK_DAY,
                                        .until_us = now.boot_us + (2 + 3 * i) * CLOCK_DAY };
    sched_set_maintenance(queue, windows, 4);
    struct reason_clause c = recurring_for(1, 3 * CLOCK_DAY);
    assert_true(!c.count && c.until_wall_us == now.wall_us + 11 * CLOCK_DAY);
    assert_int_equal(c.length_us, 2 * CLOCK_DAY - 5 * CLOCK_MINUTE);
    sched_set_maintenance(queue, NULL, 0);
    struct booking term = wanted(ask_gpus(1), HOUR, HOUR, true);
    term.last_wall_us = now.wall_us + 10 * BOOKING_WEEK_US + CLOCK_DAY;
    assert_true(book(term));
    c = recurring_for(1, 7 * CLOCK_DAY);
    assert_true(c.count == 1 && c.until_wall_us == now.wall_us + 10 * BOOKING_WEEK_US + 2 * HOUR);
}

#define TEST(name) cmocka_unit_test_teardown(name, finish)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_weekly_time_survives_the_hours_that_are_skipped_and_repeated),
        TEST(a_weekend_does_not_overlap_monday_when_the_clock_is_put_forward),
        TEST(jitter_between_the_clocks_does_not_change_the_minute_of_a_start),
        TEST(a_weekly_booking_conflicts_with_one_in_a_later_month),
        TEST(a_booking_waits_for_running_jobs_and_reserved_starts),
        TEST(a_job_that_is_longer_than_a_week_is_promised_no_start),
        TEST(a_weekly_booking_does_not_keep_a_wide_job_from_draining_its_gpu),
        TEST(jobs_in_a_booking_leave_the_rest_of_the_gpu_and_of_the_ram),
        TEST(other_jobs_leave_the_booking_its_ram),
        TEST(a_time_limit_is_shortened_only_a_little_unless_it_was_not_given),
        TEST(a_job_that_outlasts_its_booking_leaves_room_under_a_limit),
        TEST(a_job_in_a_booking_is_not_preempted_for_its_ram),
        TEST(a_job_is_not_kept_from_its_booking_by_its_own_reservation),
        TEST(exceptions_follow_daylight_saving_time_and_a_move),
        TEST(the_first_week_stays_skipped_when_a_booking_moves),
        TEST(a_skipped_week_can_be_booked_once_but_not_weekly),
        TEST(an_extension_passes_its_own_jobs_but_no_reserved_start),
        TEST(the_jobs_of_a_booking_are_expected_one_after_another),
        TEST(weekly_bookings_together_leave_only_their_longest_gap),
        TEST(a_series_with_an_end_delays_a_job_until_then),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
