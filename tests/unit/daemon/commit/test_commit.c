#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>

#include "daemon/commit/commit.h"
#include "daemon/daemon.h"
#include "daemon/store/db.h"
#include "lib/store_dir.h"

static struct daemon d;
static size_t refused, given;

static int set_up(void **state)
{
    int r = make_dir(state);
    d = (struct daemon){ .store = r == 0 ? open_store() : NULL };
    refused = given = 0;
    commit_open(&d);
    return r;
}

static int tear_down(void **state)
{
    commit_close(&d);
    store_close(d.store);
    return remove_dir(state);
}

static void answer(struct daemon *of, struct deferred_reply *o)
{
    assert_ptr_equal(of, &d);
    given++;
    refused += o->kind == DEFERRED_ERROR;
}

static void a_lazy_write_waits_for_the_next_commit(void **state)
{
    (void)state;
    assert_int_equal(commit_due_us(&d), INT64_MAX);
    assert_true(commit_begin_lazy_write(&d));
    assert_true(commit_due_us(&d) > 0);
    assert_true(commit_begin_write(&d));
    assert_int_equal(commit_due_us(&d), 0);
    assert_true(commit_due(&d));
}

static void no_write_is_tried_while_stalled(void **state)
{
    (void)state;
    const struct err full = { .code = -ENOSPC, .text = "the disk is full" };
    commit_stall(&d, &full);
    assert_true(commit_stalled_us(&d) > 0);
    assert_false(commit_begin_write(&d));
    assert_false(store_in_transaction(d.store));
    assert_int_equal(commit_write_error(&d, &err), -ENOSPC);
    assert_string_equal(err.text, "nothing can be changed at the moment: the disk is full");
}

static void a_failed_commit_fails_all_replies(void **state)
{
    (void)state;
    const struct err full = { .code = -ENOSPC, .text = "the disk is full" };
    const struct err no = { .code = -ENOENT, .text = "there is no such job" };
    for (int i = 0; i < 2; i++) {
        commit_defer_reply(
            &d, &(struct deferred_reply){ .kind = DEFERRED_OK, .note = text_dup("it is held") });
        commit_defer_error(&d, NULL, &no);
        assert_int_equal(deferred_reply_count(&d), 2);
        deferred_replies_send(&d, answer, i ? &full : NULL);
        assert_int_equal(deferred_reply_count(&d), 0);
        assert_int_equal(refused, i ? 3 : 1);
    }
    assert_int_equal(given, 4);
}

/* Like a user who has the database open in sqlite3. */
static void an_iteration_that_cannot_write_fails_as_a_whole(void **state)
{
    (void)state;
    sqlite3 *other = NULL;
    auto_free char *path = text_fmt("%s/divvy.db", directory);
    assert_int_equal(sqlite3_open(path, &other), SQLITE_OK);
    assert_int_equal(sqlite3_exec(other, "BEGIN IMMEDIATE", NULL, NULL, NULL), SQLITE_OK);
    assert_false(commit_begin_lazy_write(&d));
    assert_int_equal(store_set_meta(d.store, "seen", "once", &err), -EBUSY);
    assert_true(commit_due(&d)); /* otherwise the event would be lost */
    assert_int_equal(store_commit(d.store, &err), -EBUSY);
    assert_non_null(strstr(err.text, "is locked by a program that is not divvyd"));

    assert_int_equal(sqlite3_close(other), SQLITE_OK);
    ok(store_begin(d.store, &err));
    ok(store_set_meta(d.store, "seen", "once", &err));
    ok(store_commit(d.store, &err));
}

#define STORY(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(a_lazy_write_waits_for_the_next_commit),
        STORY(no_write_is_tried_while_stalled),
        STORY(a_failed_commit_fails_all_replies),
        STORY(an_iteration_that_cannot_write_fails_as_a_whole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
