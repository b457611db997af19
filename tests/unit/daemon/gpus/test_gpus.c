#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "lib/gpu_models.h"
#include "daemon/gpus/gpus.h"
#include "daemon/daemon.h"
#include "daemon/notify/notify.h"
#include "lib/store_dir.h"

#define A "GPU-aaaaaaaa-0000-0000-0000-000000000000"
#define B "GPU-bbbbbbbb-0000-0000-0000-000000000000"

static struct daemon d;
static size_t refreshes; /* how often a new picture was asked for */

/* ---- the rooms around it, as far as it asks them ---- */

void children_refresh(struct children *c)
{
    (void)c;
    refreshes++;
}

static void expect_nothing(const struct daemon *of, struct card *c)
{
    (void)of, (void)c;
}

static void say_nothing(struct daemon *of)
{
    (void)of;
}

/* ---- a machine with two cards, which the queue has ---- */

static void begin(void)
{
    d = (struct daemon){ .store = open_store(),
                         .paths.driver_root = folder,
                         .config.default_pool = POOL_QUEUE,
                         .config.default_mode = MODE_AUTO };
    d.notify = notify_new(&(struct notify_setup){ .hook = NULL });
    cards_open(&d, &(struct cards_events){
                       .expect = expect_nothing, .hold = say_nothing, .mark = say_nothing });
    commit_open(&d);
    ok(cards_load(&d, &err));
}

static void end(void)
{
    if (store_is_open(d.store))
        ok(store_commit(d.store, &err));
    cards_done(&d);
    cards_close(&d);
    commit_close(&d);
    notify_free(d.notify);
    store_close(d.store);
}

static int set_up(void **state)
{
    int r = make_folder(state);
    refreshes = 0;
    begin();
    return r;
}

static int tear_down(void **state)
{
    end();
    return remove_folder(state);
}

static struct card *add(struct snapshot *s, const char *uuid, const char *bus_id)
{
    struct card *c = snapshot_add_card(s);
    c->board = board_a100_80();
    c->mig_capable = true;
    (void)snprintf(c->uuid, sizeof c->uuid, "%s", uuid);
    (void)snprintf(c->bus_id, sizeof c->bus_id, "%s", bus_id);
    return c;
}

/* The driver lists both, A first; `taken` after all that happened until now. */
static struct snapshot both(void)
{
    struct snapshot s = { .taken = clock_now() };
    s.taken.boot_us += CLOCK_SECOND;
    (void)add(&s, A, "00000000:07:00.0");
    (void)add(&s, B, "00000000:0F:00.0");
    return s;
}

static void see(struct snapshot s)
{
    cards_take(&d, &s);
    cards_reconcile(&d);
}

static const struct inventory_card *now(const char *uuid)
{
    const struct inventory_card *c = inventory_uuid(cards_now(&d), uuid);
    assert_non_null(c);
    return c;
}

/* ---- stories ---- */

static void a_card_that_vanishes_keeps_its_number_till_it_comes_back(void **state)
{
    (void)state;
    see(both());
    assert_int_equal(inventory_card_closed(now(A)), CARD_OPEN);
    for (int i = 0; i < 2; i++) {
        struct snapshot one = { .taken = clock_now() };
        (void)add(&one, B, "00000000:0F:00.0");
        see(one);
        assert_int_equal(now(A)->card.ordinal, 0);
        assert_int_equal(now(B)->card.ordinal, 1);
        assert_int_equal(inventory_card_closed(now(A)), CLOSED_HEALTH);
        assert_int_equal(inventory_card_closed(now(B)), CARD_OPEN);
        assert_string_equal(now(A)->card.trouble, i ? "the driver does not list it"
                                                    : "the driver does not list it any more");
        end(); /* a restart does not forget it either */
        begin();
    }
    see(both());
    assert_int_equal(now(A)->card.ordinal, 0);
    assert_int_equal(inventory_card_closed(now(A)), CARD_OPEN);
}

/* Jobs that need so much wait for it, and are not refused. */
static void a_lost_card_is_what_it_was(void **state)
{
    (void)state;
    see(both());
    for (int i = 0; i < 3; i++) {
        struct snapshot s = both();
        s.cards[0].health = CARD_LOST;
        s.cards[0].board.mem_bytes = 0; /* it does not tell */
        if (i == 1)
            s.cards[0].board = (struct board){ .units = 0 }; /* nor anything else */
        see(s);
        assert_int_equal(now(A)->card.board.mem_bytes >> 30, 80);
        assert_int_equal(now(A)->card.board.profile_count, 7);
    }
    end();
    begin();
    see((struct snapshot){ .taken = clock_now() }); /* after a restart nobody has seen it */
    assert_int_equal(now(A)->card.board.mem_bytes >> 30, 80);
    assert_string_equal(now(A)->card.board.name, board_a100_80().name);
    assert_int_equal(inventory_card_closed(now(A)), CLOSED_HEALTH);
}

static void a_vanished_card_is_of_interest_only_to_the_queue(void **state)
{
    (void)state;
    see(both());
    ok(cards_set(&d, 0, POOL_OFF, -1, &err));
    see((struct snapshot){ .taken = clock_now() });
    assert_null(inventory_uuid(cards_now(&d), A));
    assert_non_null(inventory_uuid(cards_now(&d), B));
}

/* The next job gets the card only when the last one has surely left it. */
static void a_card_is_clear_when_a_younger_picture_shows_no_job_on_it(void **state)
{
    (void)state;
    struct placed item = { .part = { .kind = PART_CARD, .card_uuid = A } };
    struct place place = { .items = &item, .count = 1 };
    struct snapshot s = both();
    int64_t taken = s.taken.boot_us;
    *card_add_process(&s.cards[0]) = (struct gpu_process){ .pid = 700, .gi = NOT_AN_INSTANCE };
    see(s);
    cards_at(&d, 0)->owners = mem_new(sizeof *cards_at(&d, 0)->owners);
    cards_at(&d, 0)->owners[0] = 41;
    assert_false(cards_clear(&d, &place, 7, taken - 1));
    assert_int_equal(cards_job_of(&d, A, 700), 41);
    assert_int_equal(cards_job_of(&d, A, 701), 0);
    item.kind = PART_SHARE; /* he has gone, and another is still there */
    assert_true(cards_clear(&d, &place, 7, taken - 1));
    assert_false(cards_clear(&d, &place, 41, taken - 1));
    item.kind = PART_CARD;
    cards_at(&d, 0)->owners[0] = 0; /* a stranger is not waited for */
    assert_true(cards_clear(&d, &place, 7, taken - 1));
    assert_false(cards_clear(&d, &place, 7, taken));
}

static struct snapshot with_slice(uint32_t start)
{
    struct snapshot s = both();
    s.cards[0].mig_now = s.cards[0].mig_pending = true;
    s.cards[0].known = KNOW_SLICES;
    *card_add_slice(&s.cards[0]) = (struct slice){
        .gi = 3, .profile_id = 14, .start = start, .units = 2, .ci_slices = 2, .full = true
    };
    return s;
}

static void a_slice_that_others_made_again_is_another_one(void **state)
{
    (void)state;
    see(with_slice(0));
    uint64_t first = cards_generation(&d, A, 3, 0);
    assert_true(first > 0);
    assert_true(now(A)->slices[0].adopted);
    see(with_slice(0));
    assert_int_equal(cards_generation(&d, A, 3, 0), first);
    struct snapshot s = with_slice(0);
    s.cards[0].known = 0; /* the driver could not list them: that says nothing */
    s.cards[0].slice_count = 0;
    see(s);
    assert_int_equal(cards_generation(&d, A, 3, 0), first);
    see(with_slice(4));
    assert_true(cards_generation(&d, A, 3, 0) > first);
    see(both());
    assert_int_equal(cards_generation(&d, A, 3, 0), 0);
}

static void a_picture_from_before_a_step_does_not_undo_it(void **state)
{
    (void)state;
    const struct step off = { .kind = STEP_MIG_OFF, .card_uuid = A };
    struct snapshot old = with_slice(0);
    old.taken = clock_now();
    see(with_slice(0));
    cards_step_done(&d, &off, 0);
    assert_false(now(A)->card.mig_pending);
    see(old);
    assert_false(now(A)->card.mig_pending);
    assert_int_equal(refreshes, 1);
    see(with_slice(0)); /* younger: somebody turned it again */
    assert_true(now(A)->card.mig_pending);
    assert_int_equal(refreshes, 1);
}

/* As after a commit that failed: the driver tells none of it again. */
static void what_no_store_has_is_known_when_the_picture_is_read_anew(void **state)
{
    (void)state;
    const struct fault fallen = { .card_uuid = A,
                                  .kind = FAULT_XID,
                                  .number = 79,
                                  .gi = NOT_AN_INSTANCE,
                                  .ci = NOT_AN_INSTANCE };
    see(both());
    cards_note_xid(&d, &fallen);
    cards_silent(&d, &(struct driver_skip){ .uuid = A }, true);
    cards_at(&d, 1)->memory_held = true;
    for (int i = 0; i < 2; i++) {
        cards_done(&d);
        ok(cards_load(&d, &err));
        struct snapshot one = { .taken = clock_now() }; /* a silent card is left out */
        (void)add(&one, B, "00000000:0F:00.0");
        see(one);
        assert_int_equal(now(A)->card.health, CARD_UNRESPONSIVE);
        assert_int_equal(now(A)->card.xid_last, 79);
        assert_int_equal(cards_last_xid(&d, A, 0), 79);
        assert_true(cards_find(&d, B)->memory_held);
    }
}

static void a_quarantine_outlives_a_restart_and_ends_by_hand(void **state)
{
    (void)state;
    see(both());
    cards_quarantine(&d, A, "a slice could not be removed");
    end();
    begin();
    see(both());
    assert_int_equal(inventory_card_closed(now(A)), CLOSED_QUARANTINE);
    assert_string_equal(now(A)->quarantine, "a slice could not be removed");
    ok(cards_set(&d, 0, POOL_QUEUE, -1, &err));
    assert_int_equal(inventory_card_closed(now(A)), CARD_OPEN);
}

#define STORY(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(a_card_that_vanishes_keeps_its_number_till_it_comes_back),
        STORY(a_lost_card_is_what_it_was),
        STORY(a_vanished_card_is_of_interest_only_to_the_queue),
        STORY(a_card_is_clear_when_a_younger_picture_shows_no_job_on_it),
        STORY(a_slice_that_others_made_again_is_another_one),
        STORY(a_picture_from_before_a_step_does_not_undo_it),
        STORY(what_no_store_has_is_known_when_the_picture_is_read_anew),
        STORY(a_quarantine_outlives_a_restart_and_ends_by_hand),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
