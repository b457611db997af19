#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/clock.h"
#include "lib/assert_range.h"
#include "lib/random.h"
#include "core/sharing/memory_enforcement.h"

#define GIB ((uint64_t)1 << 30)

static const struct enforce_gpu roomy = { .total_bytes = 24 * GIB, .free_bytes = 8 * GIB };
static const struct enforce_gpu full = { .total_bytes = 24 * GIB, .free_bytes = GIB / 8 };

static struct enforce_job seat(uint64_t promised_gib, double held_gib)
{
    return (struct enforce_job){ .share_limit_bytes = promised_gib * GIB,
                                 .known = true,
                                 .held_bytes = (uint64_t)(held_gib * (double)GIB) };
}

/* Seconds until each action, with one reading per second and the memory allocated at time 0. */
static void a_job_over_its_limit_is_warned_then_terminated(void **state)
{
    (void)state;
    for (int64_t first_us = CLOCK_SECOND / 10; first_us < CLOCK_SECOND; first_us += 100000) {
        struct enforce_job jobs[2] = { seat(4, 6), seat(4, 4) };
        int64_t told_us = 0, ended_us = 0;
        for (int64_t now_us = first_us; !ended_us; now_us += CLOCK_SECOND) {
            enforce_check(&roomy, jobs, 2, 1000 * CLOCK_SECOND + now_us);
            told_us = jobs[0].action == ENFORCE_WARN ? now_us : told_us;
            ended_us = jobs[0].action == ENFORCE_TERMINATE ? now_us : 0;
            assert_int_equal(jobs[1].action, ENFORCE_WITHIN_LIMIT);
        }
        assert_int_in_range(told_us, 2 * CLOCK_SECOND, 3 * CLOCK_SECOND);
        assert_int_in_range(ended_us, 12 * CLOCK_SECOND, 14 * CLOCK_SECOND);
    }
}

static void a_small_excess_is_tolerated(void **state)
{
    (void)state;
    struct enforce_job jobs[2] = { seat(4, 4.25), seat(20, 20.4) };
    for (int i = 1; i < 30; i++) {
        enforce_check(&roomy, jobs, 2, i * CLOCK_SECOND);
        assert_int_equal(jobs[0].action, ENFORCE_WITHIN_LIMIT);
        assert_int_equal(jobs[1].action, ENFORCE_WITHIN_LIMIT);
    }
    jobs[0].held_bytes++;
    enforce_check(&roomy, jobs, 2, 30 * CLOCK_SECOND);
    assert_int_equal(jobs[0].action, ENFORCE_OVER_LIMIT);
}

static void a_job_that_frees_memory_in_time_survives(void **state)
{
    (void)state;
    struct enforce_job job = seat(4, 6);
    for (int i = 1; i < 12; i++)
        enforce_check(&roomy, &job, 1, i * CLOCK_SECOND);
    assert_int_equal(job.record.warned_us, 3 * CLOCK_SECOND);
    job.held_bytes = 4 * GIB;
    enforce_check(&roomy, &job, 1, 12 * CLOCK_SECOND);
    assert_int_equal(job.action, ENFORCE_WITHIN_LIMIT);
    job.held_bytes = 6 * GIB;
    enforce_check(&roomy, &job, 1, 13 * CLOCK_SECOND);
    assert_int_equal(job.action, ENFORCE_OVER_LIMIT); /* the timers restart */
}

static void on_a_full_gpu_the_worst_job_is_terminated_at_once(void **state)
{
    (void)state;
    struct enforce_job jobs[4] = { seat(4, 5), seat(4, 7), seat(12, 12), seat(4, 0) };
    enforce_check(&full, jobs, 4, CLOCK_SECOND);
    assert_int_equal(jobs[0].action, ENFORCE_OVER_LIMIT);
    assert_int_equal(jobs[1].action, ENFORCE_TERMINATE);
    assert_int_equal(jobs[2].action, ENFORCE_WITHIN_LIMIT);
    jobs[1].ending = true; /* its memory will soon be free */
    enforce_check(&full, jobs, 4, 2 * CLOCK_SECOND);
    assert_int_equal(jobs[0].action, ENFORCE_OVER_LIMIT);
    assert_int_equal(jobs[1].action, ENFORCE_WITHIN_LIMIT);
    jobs[1] = seat(4, 0);
    enforce_check(&full, jobs, 4, 3 * CLOCK_SECOND);
    assert_int_equal(jobs[0].action, ENFORCE_TERMINATE);
}

/* An unmanaged process has filled the GPU. */
static void a_full_gpu_spares_jobs_within_their_limit(void **state)
{
    (void)state;
    struct enforce_job jobs[2] = { seat(4, 4), seat(4, 4.1) };
    enforce_check(&full, jobs, 2, CLOCK_SECOND);
    assert_int_equal(jobs[0].action, ENFORCE_WITHIN_LIMIT);
    assert_int_equal(jobs[1].action, ENFORCE_WITHIN_LIMIT);
}

static void unknown_usage_is_not_a_violation(void **state)
{
    (void)state;
    struct enforce_job job = seat(4, 6);
    for (int i = 1; i < 9; i++)
        enforce_check(&roomy, &job, 1, i * CLOCK_SECOND);
    enforce_check(&roomy, &job, 1, 60 * CLOCK_SECOND);
    assert_int_equal(job.action, ENFORCE_OVER_LIMIT);
    assert_int_equal(job.record.warned_us, 0);
}

/*
 * Random jobs on random GPUs. A job within its limit, or with unknown usage, is never warned or
 * terminated. Only a job over its limit on a full GPU is terminated without a warning.
 */
static void no_job_within_its_limit_is_terminated(void **state)
{
    (void)state;
    struct dice d = dice_new(13);
    uint64_t ended = 0;
    for (int round = 0; round < 2000; round++) {
        struct enforce_job jobs[5];
        int64_t now_us = CLOCK_SECOND;
        size_t count = 1 + dice_below(&d, 5);
        for (size_t i = 0; i < count; i++)
            jobs[i] = seat(1 + dice_below(&d, 8), 0);
        for (int reading = 0; reading < 60; reading++) {
            struct enforce_gpu c = { .total_bytes = 24 * GIB,
                                     .free_bytes = dice_below(&d, 12) ? 2 * GIB : 0 };
            for (size_t i = 0; i < count; i++) {
                jobs[i].known = dice_below(&d, 30);
                if (!dice_below(&d, 8))
                    jobs[i].held_bytes = dice_below(&d, 12 * GIB);
            }
            now_us +=
                CLOCK_SECOND / 2 + (int64_t)dice_below(&d, dice_below(&d, 20) ? 1000000 : 9000000);
            enforce_check(&c, jobs, count, now_us);
            size_t ends = 0;
            for (size_t i = 0; i < count; i++) {
                const struct enforce_job *s = &jobs[i];
                bool over =
                    s->known && s->held_bytes > enforce_threshold_bytes(s->share_limit_bytes);
                if (!over || s->ending)
                    assert_int_equal(s->action, ENFORCE_WITHIN_LIMIT);
                if (s->action == ENFORCE_TERMINATE && c.free_bytes)
                    assert_true(s->record.warned_us &&
                                now_us - s->record.warned_us > 9 * CLOCK_SECOND);
                ends += s->action == ENFORCE_TERMINATE;
                jobs[i].ending = s->ending || s->action == ENFORCE_TERMINATE;
            }
            ended += ends;
            for (size_t i = 0; i < count; i++)
                if (jobs[i].ending && !dice_below(&d, 3))
                    jobs[i] = seat(1 + dice_below(&d, 8), 0); /* the next one */
        }
    }
    assert_true(ended > 100);
}

static void the_process_that_grew_is_picked_rather_than_the_largest(void **state)
{
    (void)state;
    struct enforce_process was[] = { { 10, 1, 3000 }, { 11, 2, 500 } };
    struct enforce_process is[] = { { 10, 1, 3000 }, { 11, 2, 1500 } };
    struct enforce_processes before = { was, 2, 2 }, now = { is, 2, 2 }, none = { NULL, 0, 0 };
    assert_int_equal(enforce_most_grown_process(&before, &now)->pid, 11);
    assert_int_equal(enforce_most_grown_process(&none, &now)->pid, 10);
    assert_null(enforce_most_grown_process(&before, &none));
    is[0].mem_bytes = 4000; /* equal growth: the newer one */
    assert_int_equal(enforce_most_grown_process(&before, &now)->pid, 11);
    is[0].mem_bytes = 2000; /* it shrank */
    assert_int_equal(enforce_most_grown_process(&before, &now)->pid, 11);
    is[0].start_ticks = 3; /* the PID was reused */
    assert_int_equal(enforce_most_grown_process(&before, &now)->pid, 10);
}

static void a_tolerated_job_is_spared_until_its_memory_is_needed(void **state)
{
    (void)state;
    struct enforce_job jobs[2] = { seat(4, 19), seat(11, 4) };
    int second = 1;
    for (jobs[0].tolerated = true; second < 30; second++) {
        enforce_check(&full, jobs, 2, second * CLOCK_SECOND);
        assert_int_equal(jobs[0].action, second < 3 ? ENFORCE_OVER_LIMIT : ENFORCE_TOLERATE);
    }
    jobs[0].tolerated = false;
    enforce_check(&roomy, jobs, 2, second * CLOCK_SECOND);
    assert_int_equal(jobs[0].action, ENFORCE_WARN);
}

static uint64_t spoken_for_gib(struct enforce_job neighbor)
{
    struct enforce_job jobs[2] = { seat(4, 13), neighbor };
    return enforce_unused_beside(jobs, 2, 0).spoken_for_bytes / GIB;
}

static void only_the_owners_jobs_that_can_rerun_yield_what_they_never_used(void **state)
{
    (void)state;
    struct enforce_job own = seat(11, 4);
    assert_int_equal(spoken_for_gib(own), 7);
    own.can_rerun = true;
    assert_int_equal(spoken_for_gib(own), 0);
    struct enforce_job other = own, unknown = own;
    other.owner = 1;
    assert_int_equal(spoken_for_gib(other), 7);
    unknown.known = false;
    assert_int_equal(spoken_for_gib(unknown), 11);
    own.peak_bytes = 6 * GIB;
    assert_int_equal(spoken_for_gib(own), 2);
    own.peak_bytes = 20 * GIB;
    assert_int_equal(spoken_for_gib(own), 7);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_job_over_its_limit_is_warned_then_terminated),
        cmocka_unit_test(a_small_excess_is_tolerated),
        cmocka_unit_test(a_job_that_frees_memory_in_time_survives),
        cmocka_unit_test(on_a_full_gpu_the_worst_job_is_terminated_at_once),
        cmocka_unit_test(a_full_gpu_spares_jobs_within_their_limit),
        cmocka_unit_test(a_tolerated_job_is_spared_until_its_memory_is_needed),
        cmocka_unit_test(only_the_owners_jobs_that_can_rerun_yield_what_they_never_used),
        cmocka_unit_test(unknown_usage_is_not_a_violation),
        cmocka_unit_test(no_job_within_its_limit_is_terminated),
        cmocka_unit_test(the_process_that_grew_is_picked_rather_than_the_largest),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
