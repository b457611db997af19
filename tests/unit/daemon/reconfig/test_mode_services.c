#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "daemon/reconfig/mode_services.h"

#define COUNT 3

/* Lists all actions, as "ask 0, ask 1, owe, …". `runs` is a bit mask of the running services. */
static void assert_done(struct mode_service list[COUNT], bool away, unsigned *runs,
                        const char *expected)
{
    static const char *const words[] = { "rest", "ask", "owe", "stop", "start", "forget" };
    AUTO(text) struct text t = TEXT_INIT;
    size_t at = 0;
    for (enum service_action act; (act = mode_service_next(list, COUNT, away, &at));) {
        text_addf(&t, "%s%s", t.len ? ", " : "", words[act]);
        for (size_t i = 0; act == SERVICE_RECORD_RESTART && i < COUNT; i++)
            list[i].owed |= list[i].state == SERVICE_RUNNING;
        if (act == SERVICE_RECORD_RESTART)
            continue;
        text_addf(&t, " %zu", at);
        if (act == SERVICE_CLEAR_RESTART)
            list[at].owed = false;
        if (act == SERVICE_STOP || act == SERVICE_START)
            *runs ^= 1u << at;
        list[at].state = *runs >> at & 1 ? SERVICE_RUNNING : SERVICE_STOPPED;
    }
    assert_string_equal(t.buf ? t.buf : "", expected);
    for (size_t i = 0; i < COUNT; i++)
        list[i].state = SERVICE_UNKNOWN;
}

static void only_those_that_ran_are_stopped_and_started(void **state)
{
    (void)state;
    struct mode_service list[COUNT] = { { .owed = false } };
    unsigned runs = 5;
    assert_done(list, false, &runs, "");
    assert_done(list, true, &runs, "ask 0, ask 1, ask 2, owe, stop 0, stop 2");
    assert_int_equal(runs, 0);
    assert_done(list, false, &runs, "ask 2, start 2, forget 2, ask 0, start 0, forget 0");
    assert_int_equal(runs, 5);
    assert_done(list, false, &runs, "");
}

static void after_a_kill_stopped_services_are_restarted(void **state)
{
    (void)state;
    struct mode_service list[COUNT] = { { .owed = true }, { .owed = true }, { .owed = false } };
    unsigned runs = 2; /* killed before the second was stopped */
    assert_done(list, false, &runs, "ask 1, forget 1, ask 0, start 0, forget 0");
    assert_int_equal(runs, 3);
}

static void after_a_kill_the_change_goes_on(void **state)
{
    (void)state;
    struct mode_service list[COUNT] = { { .owed = true }, { .owed = true }, { .owed = false } };
    unsigned runs = 2;
    assert_done(list, true, &runs, "ask 0, ask 1, ask 2, stop 1");
    assert_true(list[0].owed && list[1].owed && !list[2].owed);
}

static void a_failed_start_does_not_block_other_services(void **state)
{
    (void)state;
    size_t at = 0;
    struct mode_service list[COUNT] = { { .owed = true, .state = SERVICE_STOPPED },
                                        { .owed = true, .state = SERVICE_STUCK } };
    assert_int_equal(mode_service_next(list, COUNT, false, &at), SERVICE_START);
    assert_int_equal(at, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_those_that_ran_are_stopped_and_started),
        cmocka_unit_test(after_a_kill_stopped_services_are_restarted),
        cmocka_unit_test(after_a_kill_the_change_goes_on),
        cmocka_unit_test(a_failed_start_does_not_block_other_services),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
