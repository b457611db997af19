#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <string.h>

#include "daemon/commit/commit.h"
#include "daemon/daemon.h"
#include "daemon/events/events.h"
#include "daemon/events/ring_buffer.h"
#include "lib/store_dir.h"

/* ---- the feed ---- */

static void add(struct feed *f, const char *word)
{
    json_t *j = json_object();
    json_put_text(j, "what", word);
    feed_add(f, j);
}

static void tells(const struct feed *f, uint64_t after, const char *text)
{
    size_t len = 0;
    auto_free char *told = feed_text(f, after, &len);
    assert_string_equal(told, text);
    assert_int_equal(len, strlen(text));
}

static void a_listener_gets_the_events_after_its_last(void **state)
{
    (void)state;
    struct feed *f = feed_new(7);
    assert_false(feed_has(f, 7));
    tells(f, 7, "{\"events\":[],\"last\":7,\"missed\":false}");
    add(f, "a");
    add(f, "b");
    assert_true(feed_has(f, 7) && feed_has(f, 8) && !feed_has(f, 9));
    tells(f, 7,
          "{\"events\":[{\"what\":\"a\",\"number\":8},{\"what\":\"b\",\"number\":9}],"
          "\"last\":9,\"missed\":false}");
    tells(f, 8, "{\"events\":[{\"what\":\"b\",\"number\":9}],\"last\":9,\"missed\":false}");
    feed_free(f);
}

static void an_unknown_number_reports_missed_events(void **state)
{
    (void)state;
    struct feed *f = feed_new(7);
    const char *gap = "{\"events\":[],\"last\":7,\"missed\":true}";
    assert_true(feed_has(f, 0) && feed_has(f, 6) && feed_has(f, 8));
    tells(f, 0, gap);
    tells(f, 6, gap);
    tells(f, 8, gap); /* the database was restored from a backup */
    feed_free(f);
}

static bool keeps(const struct feed *f, uint64_t after)
{
    size_t len = 0;
    auto_free char *told = feed_text(f, after, &len);
    assert_true(len <= FEED_BYTES_MAX + FEED_EVENTS_MAX + 100);
    return strstr(told, "\"missed\":false") != NULL;
}

static void only_the_newest_are_kept(void **state)
{
    (void)state;
    struct feed *f = feed_new(0);
    for (unsigned int i = 0; i < FEED_EVENTS_MAX + 5; i++)
        add(f, "a");
    assert_true(keeps(f, 5));
    assert_false(keeps(f, 4));
    char *large = mem_new(FEED_BYTES_MAX / 4);
    memset(large, 'x', FEED_BYTES_MAX / 4 - 1);
    for (int i = 0; i < 5; i++)
        add(f, large);
    uint64_t last = feed_last(f);
    assert_int_equal(last, FEED_EVENTS_MAX + 10);
    assert_true(keeps(f, last - 3));
    assert_false(keeps(f, last - 4));
    free(large);
    feed_free(f);
}

/* ---- the events module ---- */

static struct daemon d;

static void start_daemon(void)
{
    d = (struct daemon){ .store = open_store() };
    commit_open(&d);
    events_open(&d);
}

static void stop_daemon(void)
{
    events_close(&d);
    commit_close(&d);
    store_close(d.store);
}

static int set_up(void **state)
{
    int r = make_dir(state);
    if (r == 0)
        start_daemon();
    return r;
}

static int tear_down(void **state)
{
    stop_daemon();
    return remove_dir(state);
}

/* Returns 0 if the listener has to wait. */
static uint64_t listen_after(uint64_t after, bool *ret_missed)
{
    auto_free char *text = NULL;
    size_t len = 0;
    int r = events_poll(&d, after, false, &text, &len, &err);
    if (r <= 0)
        return 0;
    auto_json json_t *j = NULL;
    assert_int_equal(json_parse(text, len, "the answer", &j, &err), 0);
    *ret_missed = json_is_true(json_object_get(j, "missed"));
    return (uint64_t)json_integer_value(json_object_get(j, "last"));
}

static void turn(bool kept)
{
    events_tick(&d);
    if (store_in_transaction(d.store) && kept)
        assert_int_equal(store_commit(d.store, &err), 0);
    else if (store_in_transaction(d.store))
        store_rollback(d.store);
    if (!kept)
        events_on_commit_failed(&d);
    (void)events_publish(&d); /* no client is waiting here */
}

static uint64_t begin(void)
{
    bool missed = false;
    assert_int_equal(listen_after(0, &missed), 0); /* numbers must be reserved first */
    turn(true);
    uint64_t last = listen_after(0, &missed);
    assert_true(last && missed);
    assert_int_equal(listen_after(last, &missed), 0);
    return last;
}

static void nothing_is_kept_until_somebody_listens(void **state)
{
    (void)state;
    assert_false(events_has_listeners(&d));
    events_emit(&d, EVENT_GPU, json_object());
    turn(true);
    uint64_t last = begin();
    assert_true(events_has_listeners(&d));
    events_emit(&d, EVENT_GPU, json_object());
    bool missed = true;
    assert_int_equal(listen_after(last, &missed), 0); /* not published until the iteration ends */
    turn(true);
    assert_int_equal(listen_after(last, &missed), last + 1);
    assert_false(missed);
}

static void numbers_go_up_over_restarts(void **state)
{
    (void)state;
    uint64_t last = begin();
    for (int i = 0; i < 3; i++) {
        stop_daemon();
        start_daemon();
        uint64_t next = begin();
        assert_true(next > last);
        last = next;
    }
}

static void numbers_go_up_even_if_the_saved_one_is_lost(void **state)
{
    (void)state;
    uint64_t last = begin();
    stop_daemon();
    start_daemon();
    assert_int_equal(store_begin(d.store, &err), 0);
    assert_int_equal(store_set_meta(d.store, "events", "nonsense", &err), 0);
    assert_int_equal(store_commit(d.store, &err), 0);
    assert_true(begin() > last);
}

static void uncommitted_events_are_not_published(void **state)
{
    (void)state;
    bool missed = false;
    uint64_t last = begin();
    events_emit(&d, EVENT_LEASE, json_object());
    turn(false);
    assert_int_equal(listen_after(last, &missed), 0);
    turn(true);
    uint64_t next = listen_after(last, &missed);
    assert_true(next > last && missed);
}

#define STORY(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_listener_gets_the_events_after_its_last),
        cmocka_unit_test(an_unknown_number_reports_missed_events),
        cmocka_unit_test(only_the_newest_are_kept),
        STORY(nothing_is_kept_until_somebody_listens),
        STORY(numbers_go_up_over_restarts),
        STORY(numbers_go_up_even_if_the_saved_one_is_lost),
        STORY(uncommitted_events_are_not_published),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
