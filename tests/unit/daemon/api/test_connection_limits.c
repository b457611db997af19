/* daemon/api/request.h: how much each caller may make divvyd hold. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "daemon/api/request.h"

static void a_small_request_has_room_whatever_others_hold(void **state)
{
    (void)state;
    struct api api = { .held = 0 };
    struct api_connection greedy = { .api = &api, .caller = { .uid = 1001 } };
    struct api_connection others = { .api = &api, .caller = { .uid = 1002, .is_operator = true } };
    struct api_connection small = { .api = &api, .caller = { .uid = 1003 } };
    patience_hold(&greedy, API_HELD_BY_UID_MAX);
    patience_hold(&others, API_HELD_MAX - API_HELD_BY_UID_MAX);
    assert_false(patience_room(&greedy, 1));
    assert_false(patience_room(&others, 1));
    assert_true(patience_room(&small, API_HELD_SMALL));
    assert_false(patience_room(&small, API_HELD_SMALL + 1));
    patience_hold(&small, API_HELD_SMALL);
    assert_false(patience_room(&small, 1));
    patience_let_go(&small);
    patience_let_go(&others);
    patience_let_go(&greedy);
    assert_int_equal(api.held, 0);
    map_done(&api.held_by);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_small_request_has_room_whatever_others_hold),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
