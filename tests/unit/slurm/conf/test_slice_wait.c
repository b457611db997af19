/* What happens to a job that waits on its node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "slurm/conf/slice_wait.h"

/* It started at 1000, with a limit of 60 minutes. */
#define JOB(flags, end, host) "7|7|RUNNING|" flags "|1000|" end "|" host "|n[1-2]|(null)|(null)"
#define BATCH JOB("1|1|0", "4600", "n1")
#define RESERVATION(start, nodes)                                                                  \
    "ReservationName=course StartTime=" start " EndTime=9999 Nodes=" nodes " NodeCnt=1\n"

static enum slurm_wait_action decide(const char *text, const char *reservations, int64_t minutes)
{
    auto_free char *line = text_dup(text);
    struct slurm_waiting_job job;
    assert_true(slurm_wait_parse(line, &job));
    return slurm_wait_decide(&job, reservations, "n1", 60, minutes);
}

static void test_no_wait_moves_a_job_into_a_reservation(void **state)
{
    (void)state;
    const char *soon = RESERVATION("4640", "n2");
    assert_int_equal(decide(BATCH, soon, 61), SLURM_WAIT_REQUEUE_FOR_RESERVATION);
    assert_int_equal(decide(JOB("1|1|3", "4600", "n1"), soon, 61),
                     SLURM_WAIT_REQUEUE_FOR_RESERVATION);
    /* srun, --no-requeue, and a script that runs on another node */
    assert_int_equal(decide(JOB("0|1|0", "4600", "n1"), soon, 61), SLURM_WAIT_KEEP);
    assert_int_equal(decide(JOB("1|0|0", "4600", "n1"), soon, 61), SLURM_WAIT_KEEP);
    assert_int_equal(decide(JOB("1|1|0", "4600", "n2"), soon, 61), SLURM_WAIT_KEEP);
}

static void test_other_reservations_cost_no_place(void **state)
{
    (void)state;
    static const char *const others[] = { "No reservations in the system\n",
                                          RESERVATION("4660", "n1"), RESERVATION("4640", "n3"),
                                          RESERVATION("4640", "(null)"), RESERVATION("900", "n1") };
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        assert_int_equal(decide(BATCH, others[i], 61), SLURM_WAIT_EXTEND);
}

static void test_a_long_wait_causes_one_requeue(void **state)
{
    (void)state;
    assert_int_equal(decide(JOB("1|1|0", "8140", "n1"), "", 120), SLURM_WAIT_EXTEND);
    assert_int_equal(decide(JOB("1|1|0", "8200", "n1"), "", 121), SLURM_WAIT_REQUEUE_FOR_LIMIT);
    assert_int_equal(decide(JOB("1|1|1", "8200", "n1"), "", 121), SLURM_WAIT_EXTEND);
    assert_int_equal(decide(JOB("0|0|0", "8200", "n1"), "", 121), SLURM_WAIT_EXTEND);
}

static void test_a_raised_limit_is_kept(void **state)
{
    (void)state;
    assert_int_equal(decide(JOB("1|1|0", "90000", "n1"), "", 121), SLURM_WAIT_KEEP);
    assert_int_equal(decide(JOB("1|1|0", "NONE", "n1"), "", 61), SLURM_WAIT_KEEP);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_wait_moves_a_job_into_a_reservation),
        cmocka_unit_test(test_other_reservations_cost_no_place),
        cmocka_unit_test(test_a_long_wait_causes_one_requeue),
        cmocka_unit_test(test_a_raised_limit_is_kept),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
