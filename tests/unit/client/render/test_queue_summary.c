#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/text.h"
#include "client/render/queue_summary.h"

static struct placement_item half = { .compute_ppm = 428571, .mem_ppm = 500000 };

static struct job_view job(const char *user, const char *account, enum job_state state)
{
    struct job_view v = { .user = user, .account = account, .state = state };
    if (state == JOB_RUNNING) {
        v.place.items = &half;
        v.place.count = 1;
    }
    return v;
}

static struct queue_summary sums_of(const struct job_view *jobs, size_t count, bool by_user)
{
    struct queue_summary sums = { .by_user = by_user };
    for (size_t i = 0; i < count; i++)
        queue_summary_add(&sums, &jobs[i]);
    return sums;
}

static void jobs_are_added_up_by_what_is_asked(void **state)
{
    (void)state;
    struct job_view jobs[] = { job("bob", "vision", JOB_PENDING), job("alice", "nlp", JOB_RUNNING),
                               job("bob", "nlp", JOB_RUNNING), job("bob", "vision", JOB_PENDING) };
    jobs[0].array_tasks = 7;
    jobs[0].expected_start_wall_us = 9 * CLOCK_HOUR;
    jobs[3].expected_start_wall_us = 8 * CLOCK_HOUR;
    AUTO(queue_summary) struct queue_summary sums = sums_of(jobs, 4, false);
    assert_int_equal(sums.count, 2);
    assert_string_equal(sums.items[0].key, "nlp");
    assert_int_equal(sums.items[0].running, 2);
    assert_int_equal(sums.items[0].mem_ppm, 1000000);
    assert_int_equal(sums.items[1].waiting, 8);
    assert_true(sums.items[1].next_start_wall_us == 8 * CLOCK_HOUR);
    AUTO(queue_summary) struct queue_summary users = sums_of(jobs, 4, true);
    assert_string_equal(users.items[0].key, "alice");
    assert_int_equal(users.items[1].running, 1);
    assert_int_equal(users.items[1].waiting, 8);
}

static void what_is_not_known_is_said(void **state)
{
    (void)state;
    struct job_view jobs[] = { job("bob", "vision", JOB_PENDING),
                               job("alice", "nlp", JOB_RUNNING) };
    struct screen screen = { .width = 80 };
    AUTO(text) struct text t = TEXT_INIT;
    AUTO(queue_summary) struct queue_summary sums = sums_of(jobs, 2, false);
    queue_summary_draw(&sums, CLOCK_HOUR, &screen, &t);
    assert_non_null(strstr(t.buf, "ACCOUNT"));
    assert_non_null(strstr(t.buf, "0.43"));
    assert_non_null(strstr(t.buf, "n/a"));
    auto_json json_t *j = queue_summary_json(&sums);
    json_t *line = json_array_get(json_object_get(j, "lines"), 1);
    assert_true(json_is_null(json_object_get(line, "next_start_wall_us")));
    assert_int_equal(json_integer_value(json_object_get(line, "waiting")), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(jobs_are_added_up_by_what_is_asked),
        cmocka_unit_test(what_is_not_known_is_said),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
