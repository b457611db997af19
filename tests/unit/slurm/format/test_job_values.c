#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

#include "slurm/format/job_values.h"

#define SAYS(words, call)                                                                          \
    do {                                                                                           \
        AUTO(text) struct text t = TEXT_INIT;                                                      \
        call;                                                                                      \
        assert_string_equal(t.buf, words);                                                         \
    } while (0)

#define S(n) ((n) * CLOCK_SECOND)

static void states_are_those_that_programs_wait_for(void **state)
{
    (void)state;
    assert_string_equal(slurm_state(&(struct job_view){}, JOB_PENDING), "PENDING");
    assert_string_equal(slurm_state(&(struct job_view){}, JOB_PREPARING),
                        "PENDING"); /* submitit treats any unknown state as finished */
    assert_string_equal(slurm_state(&(struct job_view){}, JOB_STARTING), "PENDING");
    assert_string_equal(slurm_state(&(struct job_view){}, JOB_ENDING), "COMPLETING");
    assert_string_equal(slurm_state(&(struct job_view){}, JOB_OOM), "OUT_OF_MEMORY");
    assert_string_equal(slurm_state_short(&(struct job_view){}, JOB_RUNNING), "R");
    assert_string_equal(slurm_state_short(&(struct job_view){}, JOB_CANCELLED), "CA");
    assert_string_equal(slurm_state_short(&(struct job_view){}, JOB_LOST), "NF");
}

static void states_are_read_in_both_forms(void **state)
{
    (void)state;
    uint32_t states = 0;
    assert_int_equal(slurm_states_parse("TO,failed,CA", &states, NULL), 0);
    assert_int_equal(states, 1u << JOB_TIMEOUT | 1u << JOB_FAILED | 1u << JOB_CANCELLED);
    assert_int_equal(slurm_states_parse("all", &states, NULL), 0);
    const struct job_view paused = { .paused = true };
    uint32_t suspended = slurm_state_bit(&paused, JOB_RUNNING);
    assert_int_equal(states, ((1u << JOB_STATES) - 1) | suspended);
    assert_int_equal(slurm_states_parse("SUSPENDED", &states, NULL), 0);
    assert_int_equal(states, suspended);
    assert_int_equal(slurm_states_parse("STOPPED", &states, NULL), 0);
    assert_int_equal(states & ((1u << JOB_STATES) - 1), 0);
    assert_int_not_equal(states, 0); /* 0 would select every state */
    assert_int_equal(slurm_states_parse("R,running late", &states, NULL), -EINVAL);
}

static void exits_are_status_and_signal(void **state)
{
    (void)state;
    struct job_exit three = { .kind = EXIT_CODE, .value = 3 };
    struct job_exit killed = { .kind = EXIT_SIGNAL, .value = 9 };
    struct job_exit late = { .kind = EXIT_TIMEOUT };
    SAYS("3:0", slurm_add_exit(&t, &three));
    SAYS("0:9", slurm_add_exit(&t, &killed));
    SAYS("0:0", slurm_add_exit(&t, &late));
}

static void times_have_the_form_of_their_command(void **state)
{
    (void)state;
    SAYS("0:02", slurm_add_squeue_duration(&t, S(2)));
    SAYS("10:00", slurm_add_squeue_duration(&t, S(600)));
    SAYS("1:00:00", slurm_add_squeue_duration(&t, S(3600)));
    SAYS("1-00:00:00", slurm_add_squeue_duration(&t, S(86400)));
    SAYS("00:01:27", slurm_add_sacct_duration(&t, S(87)));
    SAYS("1-00:00:05", slurm_add_sacct_duration(&t, S(86405)));
    SAYS("2026-12-24T02:24:41", slurm_add_timestamp(&t, S(1798079081LL), "Unknown"));
    SAYS("Unknown", slurm_add_timestamp(&t, 0, "Unknown"));
    SAYS("500M", slurm_add_size(&t, 500u << 20));
    SAYS("2G", slurm_add_size(&t, 2ull << 30));
    SAYS("0", slurm_add_size(&t, 0));
}

static void resources_are_totals_over_all_tasks(void **state)
{
    (void)state;
    struct job_view v = { .tasks = 4, .cpu_milli = 2000, .mem_bytes = 1u << 30 };
    assert_int_equal(slurm_cpus(&v), 8); /* the node does not track them */
    assert_int_equal(slurm_cpus_per_task(&v), 2);
    assert_int_equal(slurm_memory(&v), 4ull << 30);
    v.needs_cpu_milli = 2500;
    v.needs_mem_bytes = 3u << 30;
    assert_int_equal(slurm_cpus(&v), 3);
    assert_int_equal(slurm_cpus_per_task(&v), 1);
    assert_int_equal(slurm_memory(&v), 3u << 30);
    v.submit_wall_us = S(5);
    assert_int_equal(slurm_eligible_us(&v), S(5));
    v.begin_wall_us = S(9);
    assert_int_equal(slurm_eligible_us(&v), S(9));
}

static void a_reason_is_one_word(void **state)
{
    (void)state;
    struct reason why = { .count = 1, .clauses[0].code = REASON_ARRAY };
    struct job_view v = { .state = JOB_PENDING, .why = &why };
    assert_string_equal(slurm_reason(&v), "JobArrayTaskLimit");
    why.clauses[0].code = REASON_NO_ROOM;
    assert_string_equal(slurm_reason(&v), "Resources");
    v.hold = JOB_HOLD_OPERATOR;
    assert_string_equal(slurm_reason(&v), "JobHeldAdmin");
    v.state = JOB_TIMEOUT;
    assert_string_equal(slurm_reason(&v), "TimeLimit");
    v.state = JOB_RUNNING;
    assert_string_equal(slurm_reason(&v), "None");
}

static void accounting_knows_no_completing(void **state)
{
    (void)state;
    struct reason why = { .count = 1, .clauses[0].code = REASON_CANCELLED };
    struct job_view v = { .state = JOB_ENDING, .why = &why };
    assert_int_equal(slurm_sacct_state(&v), JOB_CANCELLED);
    why.count = 0;
    assert_int_equal(slurm_sacct_state(&v), JOB_RUNNING);
    v.state = JOB_OOM;
    assert_int_equal(slurm_sacct_state(&v), JOB_OOM);
}

static void tres_are_cpus_memory_and_gpus(void **state)
{
    (void)state;
    struct job_view v = { .needs_cpu_milli = 3500,
                          .needs_mem_bytes = 2ull << 30,
                          .request = { .kind = REQUEST_SLICES, .count = 2, .profile = "1g.10gb" } };
    SAYS("cpu=4,mem=2G,node=1,billing=4,gres/gpu=2", slurm_add_tres(&t, &v));
    SAYS("gpu:1g.10gb:2", slurm_add_request(&t, &v.request));
    v.request = (struct request){ .kind = REQUEST_GPUS, .count = 1, .gpu = "h100" };
    SAYS("gpu:h100:1", slurm_add_request(&t, &v.request));
    v.request = (struct request){ .kind = REQUEST_NOTHING };
    SAYS("", slurm_add_request(&t, &v.request));
}

static void timestamps_are_parsed(void **state)
{
    (void)state;
    int64_t now = S(1798079081LL), at = 0; /* 2026-12-24 02:24:41 UTC */
    const struct {
        const char *words;
        int64_t s;
    } all[] = {
        { "now", 1798079081 },
        { "now-1hour", 1798075481 },
        { "now-2days", 1797906281 },
        { "now-30minutes", 1798077281 },
        { "today", 1798070400 },
        { "2026-12-23", 1797984000 },
        { "2026-12-23T02:58", 1797994680 },
        { "12/23", 1797984000 },
        { "122326", 1797984000 },
        { "01:00", 1798074000 },
    };
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        assert_int_equal(slurm_timestamp_parse(all[i].words, now, &at, NULL), 0);
        assert_int_equal(at, S(all[i].s));
    }
    assert_int_equal(slurm_timestamp_parse("soon", now, &at, NULL), -EINVAL);
    assert_int_equal(slurm_timestamp_parse("now-1moon", now, &at, NULL), -EINVAL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(states_are_those_that_programs_wait_for),
        cmocka_unit_test(states_are_read_in_both_forms),
        cmocka_unit_test(exits_are_status_and_signal),
        cmocka_unit_test(times_have_the_form_of_their_command),
        cmocka_unit_test(resources_are_totals_over_all_tasks),
        cmocka_unit_test(a_reason_is_one_word),
        cmocka_unit_test(accounting_knows_no_completing),
        cmocka_unit_test(tres_are_cpus_memory_and_gpus),
        cmocka_unit_test(timestamps_are_parsed),
    };
    (void)setenv("TZ", "UTC", 1);
    tzset();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
