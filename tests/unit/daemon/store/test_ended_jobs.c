#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <errno.h>

#include "daemon/store/db.h"
#include "daemon/store/usage_ledger.h"
#include "daemon/store/ended_jobs.h"
#include "lib/store_dir.h"

struct seen {
    size_t count;
    uint64_t ids[16];
};

static int see(const struct job_row *row, void *arg)
{
    struct seen *seen = arg;
    assert_true(seen->count < 16);
    seen->ids[seen->count++] = row->id;
    return 0;
}

/* Ten jobs of alice. Those with an even ID have ended; 4 and 8 failed. */
static struct store *ten_jobs(void)
{
    struct store *s = open_store();
    ok(store_begin(s, &err));
    for (int i = 0; i < 10; i++) {
        uint64_t id = add_job(s, "train");
        enum job_state state = id % 4 ? JOB_COMPLETED : JOB_FAILED;
        if (id % 2 == 0)
            ok(store_set_state(s, id, state, JOB_PENDING, "", noon, &err));
    }
    ok(store_commit(s, &err));
    return s;
}

static void the_newest_are_listed_by_ascending_id(void **state)
{
    (void)state;
    AUTO_PTR(store_close) struct store *writer = ten_jobs();
    AUTO_PTR(store_close) struct store *s = NULL;
    struct ended_jobs_query q = { .limit = 16 };
    struct seen seen = { .count = 0 };
    ok(store_open_reader(directory, &s, &err));
    ok(store_ended_jobs_floor(s, &q, 3, &q.after_id, &err));
    assert_int_equal(q.after_id, 4); /* 6, 8 and 10 are the newest three */
    ok(store_each_ended_job(s, &q, see, &seen, &err));
    assert_int_equal(seen.count, 3);
    assert_int_equal(seen.ids[0], 6);
    assert_int_equal(seen.ids[2], 10);
    ok(store_ended_jobs_floor(s, &q, 5, &q.after_id, &err));
    assert_int_equal(q.after_id, 0);
}

static void filters_apply_before_the_limit(void **state)
{
    (void)state;
    AUTO_PTR(store_close) struct store *writer = ten_jobs();
    AUTO_PTR(store_close) struct store *s = NULL;
    struct ended_jobs_query q = { .states = 1u << JOB_FAILED, .user = "alice", .limit = 1 };
    struct seen seen = { .count = 0 };
    uint64_t floor = 99;
    ok(store_open_reader(directory, &s, &err));
    ok(store_each_ended_job(s, &q, see, &seen, &err));
    assert_int_equal(seen.count, 1);
    assert_int_equal(seen.ids[0], 4);
    ok(store_ended_jobs_floor(s, &q, 1, &floor, &err));
    assert_int_equal(floor, 4);
    q.user = "bob";
    ok(store_ended_jobs_floor(s, &q, 1, &floor, &err));
    assert_int_equal(floor, 0);
    q.user = "alice' OR '1'='1";
    ok(store_each_ended_job(s, &q, see, &seen, &err));
    assert_int_equal(seen.count, 1);
}

static void the_spec_is_returned_without_its_script(void **state)
{
    (void)state;
    AUTO_PTR(store_close) struct store *writer = ten_jobs();
    AUTO_PTR(store_close) struct store *s = NULL;
    auto_json json_t *spec = NULL;
    ok(store_open_reader(directory, &s, &err));
    ok(store_submitted_spec_json(s, 4, &spec, &err));
    assert_string_equal(json_string_value(json_object_get(spec, "name")), "train");
    assert_null(json_object_get(spec, "script"));
    assert_int_equal(store_submitted_spec_json(s, 99, &spec, &err), -ENOENT);
}

static void a_reader_sees_what_is_committed_and_writes_nothing(void **state)
{
    (void)state;
    AUTO_PTR(store_close) struct store *writer = ten_jobs();
    AUTO_PTR(store_close) struct store *s = NULL;
    struct ended_jobs_query q = { .after_id = 8, .limit = 16 };
    struct seen seen = { .count = 0 };
    ok(store_open_reader(directory, &s, &err));
    ok(store_begin(writer, &err));
    ok(store_set_state(writer, 9, JOB_LOST, JOB_PENDING, "", noon, &err));
    ok(store_each_ended_job(s, &q, see, &seen, &err));
    assert_int_equal(seen.count, 1);
    ok(store_commit(writer, &err));
    seen.count = 0;
    ok(store_each_ended_job(s, &q, see, &seen, &err));
    assert_int_equal(seen.count, 2);
    ok(store_begin(s, &err));
    assert_int_equal(store_set_state(s, 2, JOB_LOST, JOB_PENDING, "", noon, &err), -EACCES);
    store_rollback(s);
    ok(store_check(s, &err));
}

static void a_brief_reader_reads_an_open_or_a_closed_database(void **state)
{
    (void)state;
    AUTO_PTR(store_close) struct store *writer = ten_jobs();
    for (int round = 0; round < 2; round++) {
        AUTO_PTR(store_close) struct store *s = NULL;
        struct seen seen = { .count = 0 };
        ok(store_open_briefly(directory, &s, &err));
        ok(store_each_ended_job(s, &(struct ended_jobs_query){ .limit = 16 }, see, &seen, &err));
        assert_int_equal(seen.count, 5);
        store_close(take_ptr(s));
        store_close(take_ptr(writer));
    }
}

static void there_is_nothing_to_read_without_a_store(void **state)
{
    (void)state;
    struct store *s = NULL;
    assert_int_equal(store_open_reader(directory, &s, &err), -EACCES);
    assert_null(s);
}

static int see_attempt(const struct history_row *row, void *arg)
{
    struct seen *seen = arg;
    assert_true(seen->count < 16);
    seen->ids[seen->count++] = row->id;
    assert_string_equal(row->request.gpu, "a100"); /* which has no column */
    return 0;
}

/* Job n ended n hours after noon. */
static void history_is_paged_from_the_first_match(void **state)
{
    (void)state;
    AUTO_PTR(store_close) struct store *s = open_store();
    ok(store_begin(s, &err));
    for (uint64_t id = 1; id <= 8; id++) {
        struct history_row row = { .id = id,
                                   .user = "alice",
                                   .account = "nlp",
                                   .qos = "",
                                   .name = "train",
                                   .request = { REQUEST_GPUS, .count = 1, .gpu = "a100" },
                                   .outcome = JOB_COMPLETED,
                                   .ended_wall_us = noon.wall_us + (int64_t)id * CLOCK_HOUR };
        ok(store_add_history(s, &row, &err));
    }
    ok(store_commit(s, &err));
    struct history_query q = { .from_wall_us = noon.wall_us + 3 * CLOCK_HOUR,
                               .to_wall_us = noon.wall_us + 7 * CLOCK_HOUR,
                               .limit = 3 };
    struct seen seen = { .count = 0 };
    ok(store_each_history(s, &q, see_attempt, &seen, &q.after, &err));
    assert_int_equal(seen.count, 3);
    assert_int_equal(seen.ids[0], 3);
    ok(store_each_history(s, &q, see_attempt, &seen, &q.after, &err));
    assert_int_equal(seen.count, 4);
    assert_int_equal(seen.ids[3], 6);
    q = (struct history_query){ .from_wall_us = noon.wall_us + 9 * CLOCK_HOUR,
                                .to_wall_us = INT64_MAX,
                                .limit = 3 };
    ok(store_each_history(s, &q, see_attempt, &seen, &q.after, &err));
    assert_int_equal(seen.count, 4);
    q = (struct history_query){ .to_wall_us = INT64_MAX, .limit = 2, .newest_first = true };
    ok(store_each_history(s, &q, see_attempt, &seen, &q.after, &err));
    assert_int_equal(seen.count, 6);
    assert_int_equal(seen.ids[4], 8);
    assert_int_equal(seen.ids[5], 7);
}

#define STORY(f) cmocka_unit_test_setup_teardown(f, make_dir, remove_dir)

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(the_newest_are_listed_by_ascending_id),
        STORY(filters_apply_before_the_limit),
        STORY(the_spec_is_returned_without_its_script),
        STORY(a_reader_sees_what_is_committed_and_writes_nothing),
        STORY(a_brief_reader_reads_an_open_or_a_closed_database),
        STORY(there_is_nothing_to_read_without_a_store),
        STORY(history_is_paged_from_the_first_match),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
