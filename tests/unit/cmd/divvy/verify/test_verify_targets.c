/* cmd/divvy/verify/verify_targets.h: what is tried, and as whom. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "base/cleanup.h"
#include "cmd/divvy/verify/verify_targets.h"

static struct inventory_card cards[3];
static const struct inventory inv = { .cards = cards, .card_count = 3 };

static void set_card(uint32_t ordinal, const char *board)
{
    struct inventory_card *c = &cards[ordinal];
    *c = (struct inventory_card){ .pool = POOL_QUEUE, .mode = MODE_AUTO, .owners_known = true };
    c->card.ordinal = ordinal;
    c->card.mig_capable = true;
    (void)snprintf(c->card.board.name, sizeof c->card.board.name, "%s", board);
    c->card.board.profile_count = 2;
    c->card.board.profiles[0] =
        (struct profile){ .name = "7g.80gb", .slices = 7, .units = 8, .max = 1 };
    c->card.board.profiles[1] =
        (struct profile){ .name = "1g.10gb", .slices = 1, .units = 1, .max = 7 };
}

static int set_up(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 3; i++)
        set_card(i, "NVIDIA A100-SXM4-80GB");
    return 0;
}

static void idle_cards_are_tried_as_they_are(void **state)
{
    (void)state;
    struct request r[VERIFY_PARTS_MAX];
    size_t busy;
    cards[0].holder.kind = HOLDER_JOB;
    cards[1].card.mig_now = cards[1].card.mig_pending = true; /* and has no slices */
    assert_int_equal(verify_parts_choose(&inv, VERIFY_ALL, r, &busy), 2);
    assert_int_equal(busy, 1);
    assert_string_equal(r[0].profile, "1g.10gb");
    assert_int_equal(r[1].kind, REQUEST_CARDS);
    assert_string_equal(r[1].card, "");
}

static void cards_that_take_no_jobs_are_left_alone_unless_named(void **state)
{
    (void)state;
    struct request r[VERIFY_PARTS_MAX];
    size_t busy;
    cards[0].pool = POOL_OFF;
    cards[1].quarantined = true;
    cards[2].mode = MODE_SLICES; /* with MIG off: it would have to be turned on */
    assert_int_equal(verify_parts_choose(&inv, VERIFY_ALL, r, &busy), 0);
    assert_int_equal(busy, 0);
    assert_int_equal(verify_parts_choose(&inv, 1, r, &busy), 1);
}

static void the_kind_is_named_where_cards_differ(void **state)
{
    (void)state;
    struct request r[VERIFY_PARTS_MAX];
    size_t busy;
    set_card(2, "NVIDIA H100 PCIe");
    assert_int_equal(verify_parts_choose(&inv, VERIFY_ALL, r, &busy), 3);
    assert_string_equal(r[2].card, "H100 PCIe");
}

static void a_new_card_is_cut_into_as_much_as_it_can_be(void **state)
{
    (void)state;
    struct request r[VERIFY_PARTS_MAX];
    assert_int_equal(verify_parts_cut(&inv, 1, r), 7);
    assert_string_equal(r[6].profile, "1g.10gb");
    cards[1].mode = MODE_WHOLE;
    assert_int_equal(verify_parts_cut(&inv, 1, r), 0);
    assert_int_equal(verify_parts_cut(&inv, 9, r), 0);
}

static void assert_last(const char *yaml, const char *name)
{
    struct divvyd_config c;
    assert_int_equal(divvyd_config_parse("test", yaml, strlen(yaml), &c, NULL), 0);
    const char *last = verify_last_class(&c);
    assert_string_equal(last ? last : "none", name);
    divvyd_config_done(&c);
}

static void the_class_that_goes_last_is_found(void **state)
{
    (void)state;
    assert_last("", "none");
    assert_last("qos: {urgent: {priority: 10}}", "none");
    assert_last("qos: {normal: {priority: 5}, night: {priority: 1}, rest: {priority: 2}}", "night");
    assert_last(
        "qos: {normal: {priority: 5}, a: {priority: 1}, b: {priority: 1, preempt: requeue}}", "b");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(idle_cards_are_tried_as_they_are, set_up),
        cmocka_unit_test_setup(cards_that_take_no_jobs_are_left_alone_unless_named, set_up),
        cmocka_unit_test_setup(the_kind_is_named_where_cards_differ, set_up),
        cmocka_unit_test_setup(a_new_card_is_cut_into_as_much_as_it_can_be, set_up),
        cmocka_unit_test(the_class_that_goes_last_is_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
