#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <signal.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/strv.h"
#include "core/job/qos.h"

static void preemption_modes_are_parsed(void **state)
{
    (void)state;
    static const char *const words[] = { "never", "requeue", "cancel", "signal:USR1" };
    for (int i = 0; i < 4; i++) {
        struct qos q;
        qos_init(&q, "low");
        assert_int_equal(qos_preempt_parse(words[i], &q.preempt, &q.signal, NULL), 0);
        assert_int_equal(q.preempt, i);
        assert_int_equal(q.signal, q.preempt == PREEMPT_SIGNAL ? SIGUSR1 : SIGTERM);
        qos_done(&q);
    }
    enum qos_preempt preempt;
    int signal;
    assert_int_equal(qos_preempt_parse("signal:sigusr2", &preempt, &signal, NULL), 0);
    assert_int_equal(signal, SIGUSR2);
    struct err e = ERR_INIT;
    assert_int_equal(qos_preempt_parse("kill", &preempt, &signal, &e), -EINVAL);
    assert_string_equal(
        e.text,
        "'kill' is not a preemption mode; use never, pause, requeue, cancel or signal:NAME");
    assert_int_equal(qos_preempt_parse("signal:KILL", &preempt, &signal, NULL), -EINVAL);
}

static void only_a_listed_preemptible_qos_is_preempted(void **state)
{
    (void)state;
    struct qos high, low;
    qos_init(&high, "high");
    qos_init(&low, "low");
    assert_false(qos_may_preempt(&high, &low));
    strv_add(&high.preempts, "low");
    assert_false(qos_may_preempt(&high, &low)); /* low is not preemptible */
    low.preempt = PREEMPT_REQUEUE;
    assert_true(qos_may_preempt(&high, &low));
    assert_false(qos_may_preempt(&low, &high));
    qos_done(&high);
    qos_done(&low);
}

static void names_are_validated(void **state)
{
    (void)state;
    assert_true(qos_is_name("high-2.x_y"));
    assert_false(qos_is_name(""));
    assert_false(qos_is_name("-x"));
    assert_false(qos_is_name("a b"));
    assert_true(qos_is_name("abcdefghijklmnopqrstuvwxyz123456"));
    assert_false(qos_is_name("abcdefghijklmnopqrstuvwxyz1234567"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(preemption_modes_are_parsed),
        cmocka_unit_test(only_a_listed_preemptible_qos_is_preempted),
        cmocka_unit_test(names_are_validated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
