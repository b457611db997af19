#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "daemon/maintenance/phase.h"

static void assert_next(enum maintenance_phase p, struct maintenance_observation s,
                        enum maintenance_step e)
{
    assert_int_equal(maintenance_next_step(p, &s), e);
}

/* With two services, as one turn after the other sees it. */
static void from_the_first_gpu_to_the_last_service(void **state)
{
    (void)state;
    struct maintenance_observation s = { .services = 2, .drained = true };
    assert_next(MAINTENANCE_DRAINING, s, MAINTENANCE_WAIT); /* no card was seen yet */
    s.snapshot = true;
    s.drained = false;
    assert_next(MAINTENANCE_DRAINING, s, MAINTENANCE_WAIT);
    s.drained = true;
    assert_next(MAINTENANCE_DRAINING, s, MAINTENANCE_STOP);
    assert_next(MAINTENANCE_STOPPING, s, MAINTENANCE_STOP_SERVICE);
    s.stopped = 2;
    assert_next(MAINTENANCE_STOPPING, s, MAINTENANCE_CHECK_CLIENTS);
    assert_next(MAINTENANCE_WAITING, s, MAINTENANCE_RELEASE_DRIVER);
    assert_next(MAINTENANCE_AWAY, s, MAINTENANCE_WAIT);
    s.ending = true;
    assert_next(MAINTENANCE_AWAY, s, MAINTENANCE_OPEN);
    s.ending = false;
    assert_next(MAINTENANCE_RETURNING, s, MAINTENANCE_WAIT);
    s.checked = true;
    assert_next(MAINTENANCE_RETURNING, s, MAINTENANCE_RETURN_GPUS);
    assert_next(MAINTENANCE_STARTING, s, MAINTENANCE_START_SERVICE);
    s.stopped = 0;
    assert_next(MAINTENANCE_STARTING, s, MAINTENANCE_FINISH);
    assert_next(MAINTENANCE_NONE, s, MAINTENANCE_WAIT);
}

static void whoever_calls_it_off_gets_his_services_back(void **state)
{
    (void)state;
    struct maintenance_observation s = {
        .snapshot = true, .ending = true, .services = 2, .stopped = 1
    };
    assert_next(MAINTENANCE_DRAINING, s, MAINTENANCE_FINISH); /* nothing was stopped yet */
    assert_next(MAINTENANCE_STOPPING, s, MAINTENANCE_START);
    assert_next(MAINTENANCE_WAITING, s, MAINTENANCE_START);
    assert_next(MAINTENANCE_STARTING, s, MAINTENANCE_START_SERVICE);
}

static void a_list_that_lost_its_services_ends_all_the_same(void **state)
{
    (void)state;
    struct maintenance_observation s = { .snapshot = true, .drained = true, .stopped = 1 };
    assert_next(MAINTENANCE_STOPPING, s, MAINTENANCE_CHECK_CLIENTS);
    assert_next(MAINTENANCE_STARTING, s, MAINTENANCE_FINISH);
}

static void each_phase_has_a_word_that_is_read_back(void **state)
{
    (void)state;
    enum maintenance_phase read = MAINTENANCE_NONE;
    for (int i = 0; i < MAINTENANCE_PHASES; i++) {
        enum maintenance_phase p = (enum maintenance_phase)i;
        assert_int_equal(maintenance_phase_parse(maintenance_phase_name(p), &read), 0);
        assert_int_equal(read, p);
    }
    assert_true(maintenance_phase_parse("resting", &read) < 0);
    assert_int_equal(read, MAINTENANCE_STARTING);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(from_the_first_gpu_to_the_last_service),
        cmocka_unit_test(whoever_calls_it_off_gets_his_services_back),
        cmocka_unit_test(a_list_that_lost_its_services_ends_all_the_same),
        cmocka_unit_test(each_phase_has_a_word_that_is_read_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
