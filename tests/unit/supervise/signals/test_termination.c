#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <signal.h>

#include "supervise/signals/termination.h"

#define SECOND CLOCK_SECOND
#define NO_LIMIT 0

static void takes(struct termination *n, int64_t at_s, int64_t limit_s, int sig, int64_t next_s)
{
    assert_int_equal(n->due_us, at_s * SECOND);
    assert_int_equal(termination_next_signal(n, at_s * SECOND, limit_s * SECOND), sig);
    assert_int_equal(n->due_us, next_s * SECOND);
}

static void term_is_followed_by_kill_until_nothing_lives(void **state)
{
    (void)state;
    struct termination n = { .kill_grace_us = 30 * SECOND };
    termination_begin(&n, SIGTERM, 100 * SECOND);
    takes(&n, 100, NO_LIMIT, SIGTERM, 130);
    assert_int_equal(n.killed_us, 0);
    assert_int_equal(termination_next_signal(&n, 130 * SECOND, NO_LIMIT), SIGKILL);
    assert_int_equal(termination_next_signal(&n, 131 * SECOND, NO_LIMIT), SIGKILL);
    assert_int_equal(n.killed_us, 130 * SECOND);
}

static void a_lost_client_is_hup_then_term(void **state)
{
    (void)state;
    struct termination n = { .kill_grace_us = 30 * SECOND };
    termination_begin(&n, SIGHUP, 100 * SECOND);
    takes(&n, 100, NO_LIMIT, SIGHUP, 102);
    takes(&n, 102, NO_LIMIT, SIGTERM, 132);
}

static void a_notice_gives_time_up_to_the_limit(void **state)
{
    (void)state;
    struct termination n = { .kill_grace_us = 30 * SECOND,
                             .notice = { .signal = SIGUSR1, .grace_us = 600 * SECOND } };
    struct termination limited = n;
    termination_begin(&n, SIGTERM, 100 * SECOND);
    takes(&n, 100, NO_LIMIT, SIGUSR1, 700);
    assert_true(n.in_grace);
    takes(&n, 700, NO_LIMIT, SIGTERM, 730);
    assert_false(n.in_grace);
    termination_begin(&limited, SIGTERM, 100 * SECOND);
    takes(&limited, 100, 160, SIGUSR1, 160);
}

static void orphans_get_a_grace_period_only_during_termination(void **state)
{
    (void)state;
    struct termination n = { .kill_grace_us = 30 * SECOND };
    assert_false(termination_spares_orphans(&n)); /* they ended by themselves */
    termination_begin(&n, SIGTERM, 100 * SECOND);
    (void)termination_next_signal(&n, 100 * SECOND, NO_LIMIT);
    assert_true(termination_spares_orphans(&n));
    assert_int_equal(n.due_us, 130 * SECOND); /* the remaining grace period, not a new one */
    (void)termination_next_signal(&n, 130 * SECOND, NO_LIMIT);
    assert_false(termination_spares_orphans(&n));
}

static void death_by_a_forwarded_signal_keeps_the_grace_period(void **state)
{
    (void)state;
    const struct forwarded_signal none = { .signal = 0 };
    const struct forwarded_signal usr1 = { SIGUSR1, 160 * SECOND },
                                  term = { SIGTERM, 130 * SECOND };
    struct termination n = { .kill_grace_us = 30 * SECOND };
    assert_false(termination_after_forwarded_signal(&n, &none, SIGUSR1));
    assert_false(termination_after_forwarded_signal(&n, &usr1, SIGSEGV));
    assert_false(termination_after_forwarded_signal(&n, &usr1, 0)); /* it ended by itself */
    assert_int_equal(n.signal, 0);
    assert_true(termination_after_forwarded_signal(&n, &usr1, SIGUSR1));
    takes(&n, 160, NO_LIMIT, SIGTERM, 190);
    /* SIGTERM is not sent twice */
    assert_true(termination_after_forwarded_signal(&n, &term, SIGTERM));
    assert_int_equal(n.signal, SIGKILL);
    assert_int_equal(n.due_us, 130 * SECOND);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(term_is_followed_by_kill_until_nothing_lives),
        cmocka_unit_test(a_lost_client_is_hup_then_term),
        cmocka_unit_test(a_notice_gives_time_up_to_the_limit),
        cmocka_unit_test(orphans_get_a_grace_period_only_during_termination),
        cmocka_unit_test(death_by_a_forwarded_signal_keeps_the_grace_period),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
