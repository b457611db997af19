#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/gpu/counted_gpus.h"
#include "core/plan/place.h"

static void holds_are_sorted_by_end_time(void **state)
{
    (void)state;
    struct counted_gpus b = { .gpus = 8, .free = 8 };
    assert_true(counted_gpus_hold(&b, &(struct counted_gpus_hold){ 1, 2, 0, 300 }));
    assert_true(counted_gpus_hold(&b, &(struct counted_gpus_hold){ 2, 1, 0, INT64_MAX }));
    assert_true(counted_gpus_hold(&b, &(struct counted_gpus_hold){ 3, 4, 0, 100 }));
    assert_int_equal(b.free, 1);
    assert_int_equal(b.holds[0].job_id, 3);
    assert_int_equal(b.holds[1].job_id, 1);
    assert_int_equal(b.holds[2].job_id, 2);
    assert_false(counted_gpus_hold(&b, &(struct counted_gpus_hold){ 4, 2, 0, 50 }));
    assert_int_equal(b.count, 3);
    assert_int_equal(counted_gpus_free_at(&b, 100), 5);
    assert_true(counted_gpus_release(&b, 1));
    assert_false(counted_gpus_release(&b, 1));
    assert_int_equal(b.free, 3);
    counted_gpus_done(&b);
}

static void place_gives_counted_gpus(void **state)
{
    (void)state;
    struct counted_gpus b = { .gpus = 4, .free = 3 };
    struct inventory inv = { .counted_gpus = &b };
    struct request r = { .kind = REQUEST_GPUS, .count = 3 };
    struct placement place;
    struct plan plan;
    assert_int_equal(place_request(&inv, &r, NULL, &place, &plan, NULL), PLACE_NOW);
    assert_int_equal(place.count, 3);
    assert_int_equal(place.items[2].compute_ppm, PPM);
    assert_int_equal(plan.count, 0);
    placement_done(&place);
    r.count = 4;
    assert_int_equal(place_request(&inv, &r, NULL, &place, &plan, NULL), PLACE_LATER);
    r.count = 5;
    struct reason why;
    assert_int_equal(place_request(&inv, &r, NULL, &place, &plan, &why), PLACE_NEVER);
    assert_int_equal(why.clauses[0].code, REASON_FEW_GPUS);
    assert_int_equal(why.clauses[0].requested, 5);
    assert_int_equal(why.clauses[0].max, 4);
    r = (struct request){ .kind = REQUEST_SLICES, .count = 1, .profile = "1g.10gb" };
    assert_int_equal(place_possible(&inv, &r, NULL, &why), PLACE_NEVER);
    assert_int_equal(why.clauses[0].code, REASON_NO_SLICES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(holds_are_sorted_by_end_time),
        cmocka_unit_test(place_gives_counted_gpus),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
