#include <fcntl.h>
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/file.h"
#include "base/strv.h"
#include "lib/gpu_models.h"
#include "core/replay/stats.h"
#include "core/replay/virtual_gpu.h"

struct replayed {
    struct trace trace;
    struct replay_result result;
};

static void replay(struct replayed *r, const char *text, const struct inventory *inv,
                   const struct replay_policy *policy)
{
    struct err e = ERR_INIT;
    if (trace_parse("t", text, strlen(text), NULL, &r->trace, &e) < 0)
        fail_msg("%s", e.text);
    replay_run(&r->trace, inv, policy, &r->result);
}

static void replayed_done(struct replayed *r)
{
    replay_result_done(&r->result);
    trace_done(&r->trace);
}

static double started_s(const struct replayed *r, size_t job)
{
    return (double)r->result.jobs[job].start_us / 1e6;
}

static void strict_order_waits_and_skipping_does_not(void **state)
{
    (void)state;
    static const char text[] = "0 100 3 1\n1 10 2 2\n2 10 1 2\n";
    AUTO(inventory) struct inventory inv = {};
    virtual_gpu_add_whole(&inv, 4);
    struct replay_policy p = { .sched = SCHED_POLICY_DEFAULT };
    struct replayed r = { 0 };
    p.sched.order.share = 0;
    p.sched.strict = true;
    replay(&r, text, &inv, &p);
    assert_true(started_s(&r, 1) == 100);
    assert_true(started_s(&r, 2) == 100);
    replayed_done(&r);
    p.sched.strict = false;
    replay(&r, text, &inv, &p);
    assert_true(started_s(&r, 1) == 100);
    assert_true(started_s(&r, 2) == 2);
    for (size_t i = 0; i < inv.gpu_count; i++) /* the caller's GPUs are as they were */
        assert_int_equal(inv.gpus[i].idle_since_boot_us, 1);
    replayed_done(&r);
}

static void a_move_costs_its_stop_and_a_reload_and_keeps_the_deadline(void **state)
{
    (void)state;
    static const char text[] = "user,submitted,run,limit,gpu_mem,slice,resumable,slow_4g\n"
                               "a,0,3000,5400,8G,,yes,2\nb,600,1200,1200,,3g.40gb,no,\n";
    AUTO(inventory) struct inventory inv = { .gpus = NULL };
    struct replay_policy p = { .sched = SCHED_POLICY_DEFAULT, .enforce_time = true };
    struct replayed r = { 0 };
    p.sched.gpu_mem = GPU_MEM_GROW;
    (void)inventory_add(&inv, gpu_model_a100_80());
    replay(&r, text, &inv, &p);
    assert_true(started_s(&r, 1) == 630);
    assert_int_equal(r.result.moves, 2);
    assert_int_equal(r.result.preemptions, 0);
    /* It does 600 s of work, 810 s on 4g until it moves up at 2430, and the rest from 2640. */
    assert_int_equal(r.result.jobs[0].end_us, (2640 + 3000 - 600 - 810) * CLOCK_SECOND);
    assert_int_equal(r.result.jobs[0].held_us, r.result.jobs[0].end_us);
    assert_int_equal(r.result.jobs[0].mem_ppm, llrint(PPM * (4230 - 1830 / 2.0) / 4230));
    replayed_done(&r);
    r = (struct replayed){ 0 };
    p.max_time_us = 3300 * CLOCK_SECOND;
    replay(&r, text, &inv, &p);
    assert_true(r.result.jobs[0].timed_out);
    assert_int_equal(r.result.jobs[0].end_us, p.max_time_us);
    assert_int_equal(r.result.moves, 1);
    replayed_done(&r);
}

static void a_stream_of_tests_preempts_a_training_only_twice(void **state)
{
    (void)state;
    static const char text[] = "user,submitted,run,limit,gpus,qos\na,0,9000,9000,1,spot\n"
                               "b,100,10,60,1,normal\nb,200,10,60,1,normal\n"
                               "b,400,10,60,1,normal\nb,800,10,60,1,normal\n";
    AUTO(inventory) struct inventory inv = {};
    struct qos qos[2];
    struct replay_policy p = { .sched = SCHED_POLICY_DEFAULT, .qos = qos, .qos_count = 2 };
    struct replayed r = { 0 };
    virtual_gpu_add_whole(&inv, 1);
    qos_init(&qos[0], "normal");
    qos_init(&qos[1], "spot");
    strv_add(&qos[0].preempts, "spot");
    qos[1].preempt = PREEMPT_REQUEUE;
    replay(&r, text, &inv, &p);
    assert_true(started_s(&r, 3) == 400);
    assert_true(started_s(&r, 4) == 410 + 5 * 60 + 30 * 60);
    assert_int_equal(r.result.preemptions, 3);
    replayed_done(&r);
    qos_done(&qos[0]);
    qos_done(&qos[1]);
}

static void the_machine_counts_where_the_policy_says_so(void **state)
{
    (void)state;
    static const char text[] = "submitted,run,limit,gpus,memory\n0,100,100,1,60G\n1,10,10,1,60G\n"
                               "2,10,10,1,40G\n3,10,10,1,200G\n";
    AUTO(inventory) struct inventory inv = {};
    virtual_gpu_add_whole(&inv, 4);
    struct replay_policy p = { .sched = SCHED_POLICY_DEFAULT };
    struct replayed r = { 0 };
    replay(&r, text, &inv, &p);
    assert_true(started_s(&r, 1) == 1 && started_s(&r, 3) == 3);
    replayed_done(&r);
    p.sched.node.mem_bytes = UINT64_C(100) << 30;
    replay(&r, text, &inv, &p);
    assert_true(started_s(&r, 1) == 100);
    assert_true(started_s(&r, 2) == 2);
    assert_int_equal(r.result.never, 1);
    replayed_done(&r);
}

static void slices_are_cut_on_real_gpu_models(void **state)
{
    (void)state;
    AUTO(inventory) struct inventory inv = { .gpus = NULL };
    (void)inventory_add(&inv, gpu_model_a100_80());
    struct replay_policy p = { .sched = SCHED_POLICY_DEFAULT };
    struct replayed r = { 0 };
    replay(&r, "submitted,run,slice,user\n0,100,3g.40gb,a\n1,100,3g.40gb,b\n2,100,3g.40gb,a\n",
           &inv, &p);
    assert_true(started_s(&r, 0) == 0);
    assert_true(started_s(&r, 1) == 1);
    assert_true(started_s(&r, 2) == 100);
    assert_int_equal(r.result.recuts, 3); /* MIG on, and two slices; the third is used again */
    struct replay_stats f;
    replay_stats_compute(&r.trace, &r.result, &f);
    assert_true(f.span_s == 200);
    assert_true(fabs(f.compute - 300 * 3.0 / 7 / 200) < 1e-6);
    assert_true(fabs(f.mem - 300 * 0.5 / 200) < 1e-6);
    replay_stats_done(&f);
    replayed_done(&r);
}

static void gpus_of_a_job_are_of_one_kind(void **state)
{
    (void)state;
    static const char text[] = "submitted,run,gpus\n0,100,1\n1,10,2\n2,10,1\n";
    struct inventory inv = { .gpus = NULL };
    struct replay_policy p = { .sched = SCHED_POLICY_DEFAULT };
    struct replayed r = { 0 };
    (void)inventory_add(&inv, gpu_model_a100_80());
    (void)inventory_add(&inv, gpu_model_a100_80());
    (void)inventory_add(&inv, gpu_model_rtx4090());
    p.default_gpu = "a100";
    replay(&r, text, &inv, &p);
    assert_true(started_s(&r, 1) == 100); /* and not with an A100 and an RTX 4090 */
    assert_true(started_s(&r, 2) == 110);
    replayed_done(&r);
    p.default_gpu = "rtx4090";
    replay(&r, text, &inv, &p);
    assert_true(started_s(&r, 1) == 1); /* of those there is only one, so any kind will do */
    assert_true(started_s(&r, 2) == 100);
    replayed_done(&r);
    inventory_done(&inv);
}

static void a_kind_that_is_named_counts_where_it_is_there(void **state)
{
    (void)state;
    static const char text[] = "JobID|User|Account|Submit|Start|End|AllocTRES\n"
                               "1|a|a|0|0|100|gres/gpu=1,gres/gpu:a100=1\n"
                               "2|a|a|1|1|11|gres/gpu=1,gres/gpu:a100=1\n"
                               "3|a|a|2|2|12|gres/gpu=1,gres/gpu:h100=1\n";
    struct inventory inv = { .gpus = NULL };
    struct replay_policy p = { .sched = SCHED_POLICY_DEFAULT };
    struct replayed r = { 0 };
    (void)inventory_add(&inv, gpu_model_a100_80());
    (void)inventory_add(&inv, gpu_model_rtx4090());
    replay(&r, text, &inv, &p);
    assert_true(started_s(&r, 1) == 100);
    assert_true(started_s(&r, 2) == 2);
    replayed_done(&r);
    inventory_done(&inv);
}

static void a_limit_ends_a_job(void **state)
{
    (void)state;
    AUTO(inventory) struct inventory inv = {};
    virtual_gpu_add_whole(&inv, 1);
    struct replay_policy p = { .sched = SCHED_POLICY_DEFAULT,
                               .default_time_us = CLOCK_MINUTE,
                               .max_time_us = 2 * CLOCK_MINUTE,
                               .enforce_time = true };
    struct replayed r = { 0 };
    replay(&r, "submitted,run,limit\n0,100,\n1,200,\n300,100,60\n", &inv, &p);
    assert_true(r.result.jobs[0].end_us == 100 * CLOCK_SECOND);
    assert_true(r.result.jobs[1].end_us == 220 * CLOCK_SECOND);
    assert_true(r.result.jobs[2].end_us == 360 * CLOCK_SECOND);
    assert_false(r.result.jobs[0].timed_out);
    assert_true(r.result.jobs[1].timed_out);
    assert_true(r.result.jobs[2].timed_out);
    replayed_done(&r);
}

static void a_terminated_job_runs_again_from_the_start(void **state)
{
    (void)state;
    AUTO(inventory) struct inventory inv = {};
    virtual_gpu_add_whole(&inv, 1);
    struct replay_policy p = { .sched = SCHED_POLICY_DEFAULT,
                               .max_time_us = 2 * CLOCK_MINUTE,
                               .enforce_time = true,
                               .rerun = true };
    struct replayed r = { 0 };
    replay(&r, "submitted,run,limit\n0,100,60\n1,10,10\n1000,500,120\n", &inv, &p);
    assert_true(r.result.jobs[1].end_us == 70 * CLOCK_SECOND);
    assert_false(r.result.jobs[1].rerun);
    assert_true(r.result.jobs[0].end_us == 170 * CLOCK_SECOND);
    assert_true(r.result.jobs[0].held_us == 160 * CLOCK_SECOND);
    assert_true(r.result.jobs[0].rerun);
    assert_true(r.result.jobs[2].end_us == 1620 * CLOCK_SECOND); /* longer than max_time */
    assert_int_equal(r.result.never, 0);
    replayed_done(&r);
}

static void what_no_gpu_can_serve_is_counted(void **state)
{
    (void)state;
    AUTO(inventory) struct inventory inv = {};
    virtual_gpu_add_whole(&inv, 1);
    struct replay_policy p = { .sched = SCHED_POLICY_DEFAULT };
    struct replay_stats f;
    struct replayed r = { 0 };
    replay(&r, "0 10 2 1\n0 10 1 1\n", &inv, &p);
    replay_stats_compute(&r.trace, &r.result, &f);
    assert_int_equal(f.never, 1);
    assert_int_equal(f.jobs, 1);
    assert_true(f.wait_mean_s == 0);
    replay_stats_done(&f);
    replayed_done(&r);
}

/* 1 card; a's job runs 1200 s, b's two wait for it and run 600 s and 6 s. */
static void figures_are_what_they_say(void **state)
{
    (void)state;
    AUTO(inventory) struct inventory inv = {};
    virtual_gpu_add_whole(&inv, 1);
    struct replay_policy p = { .sched = SCHED_POLICY_DEFAULT };
    struct replay_stats f;
    struct replayed r = { 0 };
    replay(&r, "0 1200 1 1\n0 600 1 2\n0 6 1 2\n", &inv, &p);
    replay_stats_compute(&r.trace, &r.result, &f);
    assert_true(fabs(f.wait_mean_s - (0 + 1200 + 1800) / 3.0) < 1e-6);
    assert_true(fabs(f.completion_mean_s - (1200 + 1800 + 1806) / 3.0) < 1e-6);
    assert_true(fabs(f.wait_max_s - 1800) < 1e-6);
    assert_true(fabs(f.worst_slowdown - (3 + 1806 / 600.0) / 2) < 1e-6);
    assert_string_equal(f.worst, "2");
    double x = 1, y = 1 / f.worst_slowdown;
    assert_true(fabs(f.jain - (x + y) * (x + y) / (2 * (x * x + y * y))) < 1e-9);
    assert_true(fabs(f.compute - 1) < 1e-9);
    replay_stats_done(&f);
    replayed_done(&r);
}

static void setup_bulk(struct replayed *r, uint32_t reservations, const char *text)
{
    AUTO(inventory) struct inventory inv = {};
    virtual_gpu_add_whole(&inv, 4);
    struct replay_policy p = { .sched = SCHED_POLICY_DEFAULT,
                               .pooled = true,
                               .inside = ACCOUNT_POLICY_FIFO };
    p.sched.order.share = 0;
    p.sched.reservations = reservations;
    replay(r, text, &inv, &p);
}

/* 4 cards, 2 held until 10; A takes 3 for 10, B 4 for 5, C 1 for 30: one reservation, or many. */
static void backfill_keeps_one_reservation_or_all(void **state)
{
    (void)state;
    static const char text[] =
        "submitted,run,gpus,limit\n0,10,2,10\n0,10,3,10\n0,5,4,5\n0,30,1,30\n";
    static const struct {
        uint32_t reservations;
        double a, b, c;
    } rows[] = { { 0, 10, 30, 0 }, { 1, 10, 30, 0 }, { 2, 10, 20, 25 }, { 8, 10, 20, 25 } };
    for (size_t i = 0; i < 4; i++) {
        struct replayed r = { 0 };
        setup_bulk(&r, rows[i].reservations, text);
        assert_true(started_s(&r, 1) == rows[i].a);
        assert_true(started_s(&r, 2) == rows[i].b);
        assert_true(started_s(&r, 3) == rows[i].c);
        replayed_done(&r);
    }
}

/* 3 of 4 cards held until 120, ended at 60: what was measured on Slurm, without its delays. */
static void a_long_job_does_not_delay_the_first_and_a_short_one_may(void **state)
{
    (void)state;
    struct replayed r = { 0 };
    setup_bulk(&r, 1, "submitted,run,gpus,limit\n0,60,3,120\n1,10,4,60\n2,60,1,60\n2,70,1,600\n");
    assert_true(started_s(&r, 2) == 2);
    assert_true(started_s(&r, 1) == 62);
    assert_true(started_s(&r, 3) == 72);
    replayed_done(&r);
}

/* However many wide ones wait: the search has no depth that they could use up. */
static void a_small_job_starts_behind_any_number_of_wide_ones(void **state)
{
    (void)state;
    static const size_t many[] = { 400, 600, 10000 };
    for (size_t i = 0; i < 3; i++) {
        AUTO(text) struct text t = TEXT_INIT;
        struct replayed r = { 0 };
        text_add(&t, "submitted,run,gpus,limit\n0,100,3,100\n");
        for (size_t k = 0; k < many[i]; k++)
            text_add(&t, "1,1,4,1\n");
        text_add(&t, "2,50,1,50\n");
        setup_bulk(&r, 8, t.buf);
        assert_true(started_s(&r, many[i] + 1) == 2);
        assert_true(started_s(&r, 1) == 100);
        replayed_done(&r);
    }
}

/* What others measured on this trace in strict FIFO order, within 2 %. It takes a minute. */
static void philly_comes_out_as_measured(void **state)
{
    (void)state;
    const char *path = getenv("DIVVY_PHILLY");
    auto_free char *text = NULL;
    size_t len;
    struct err e = ERR_INIT;
    if (!path) {
        print_message("# no Philly trace: DIVVY_PHILLY names none\n");
        skip();
    }
    if (file_read(AT_FDCWD, path, TRACE_BYTES_MAX, &text, &len, &e) < 0)
        fail_msg("%s", e.text);
    AUTO(inventory) struct inventory inv = {};
    virtual_gpu_add_whole(&inv, 512);
    struct replay_policy p = { .sched = SCHED_POLICY_DEFAULT,
                               .pooled = true,
                               .inside = ACCOUNT_POLICY_FIFO };
    struct replay_stats f;
    struct replayed r = {};
    p.sched.order.share = 0;
    p.sched.strict = true;
    replay(&r, text, &inv, &p);
    replay_stats_compute(&r.trace, &r.result, &f);
    assert_true(fabs(f.completion_mean_s / 488906 - 1) < 0.02);
    assert_true(fabs(f.worst_slowdown / 666 - 1) < 0.02);
    replay_stats_done(&f);
    replayed_done(&r);
}

static double twice_on_slices(size_t job, const struct placement *place, const void *arg)
{
    (void)job;
    (void)arg;
    return place->items[0].kind == ALLOCATION_SLICE ? 2 : 1;
}

static void run_times_can_depend_on_the_placement(void **state)
{
    (void)state;
    AUTO(inventory) struct inventory inv = { .gpus = NULL };
    (void)inventory_add(&inv, gpu_model_a100_80());
    struct replay_policy p = { .sched = SCHED_POLICY_DEFAULT, .slowdown = twice_on_slices };
    struct replayed r = { 0 };
    replay(&r, "submitted,run,slice,limit\n0,100,1g.10gb,300\n0,100,1g.10gb,150\n1,100,,150\n",
           &inv, &p);
    assert_int_equal(r.result.jobs[0].end_us, 200 * CLOCK_SECOND);
    assert_true(r.result.jobs[1].timed_out);
    assert_int_equal(r.result.jobs[2].end_us, 300 * CLOCK_SECOND);
    replayed_done(&r);
}

static void a_gpu_drains_for_each_change_between_day_and_night(void **state)
{
    (void)state;
    static const char text[] = "submitted,run,limit,slice\n"
                               "2026-11-02T07:00,1h,1h,1g.10gb\n" /* waits for the day */
                               "2026-11-02T12:00,1h,1h,\n"        /* waits for the night */
                               "2026-11-02T19:00,1h,1h,1g.10gb\n" /* ends just in time */
                               "2026-11-02T19:30,1m,1h,1g.10gb\n" /* might not */
                               "2026-11-02T21:00,1h,13h,\n";      /* fits into no night */
    static const double waits_h[] = { 1, 8, 0, 12.5 };
    AUTO(inventory) struct inventory day = { .gpus = NULL };
    AUTO(inventory) struct inventory night = { .gpus = NULL };
    struct inventory_gpu *gpu = inventory_add(&day, gpu_model_a100_80());
    gpu->mode = MODE_SLICES;
    gpu_turn(gpu, true);
    inventory_add(&night, gpu_model_a100_80())->mode = MODE_WHOLE;
    struct replay_policy p = { .sched = SCHED_POLICY_DEFAULT,
                               .night = { &night, 20 * CLOCK_HOUR, 8 * CLOCK_HOUR } };
    struct replayed r = { 0 };
    replay(&r, text, &day, &p);
    for (size_t i = 0; i < 4; i++)
        assert_int_equal(r.result.jobs[i].start_us - r.trace.jobs[i].submit_us,
                         (int64_t)(waits_h[i] * CLOCK_HOUR));
    assert_int_equal(r.result.never, 1);
    replayed_done(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(strict_order_waits_and_skipping_does_not),
        cmocka_unit_test(a_move_costs_its_stop_and_a_reload_and_keeps_the_deadline),
        cmocka_unit_test(a_stream_of_tests_preempts_a_training_only_twice),
        cmocka_unit_test(the_machine_counts_where_the_policy_says_so),
        cmocka_unit_test(slices_are_cut_on_real_gpu_models),
        cmocka_unit_test(gpus_of_a_job_are_of_one_kind),
        cmocka_unit_test(a_kind_that_is_named_counts_where_it_is_there),
        cmocka_unit_test(a_limit_ends_a_job),
        cmocka_unit_test(a_terminated_job_runs_again_from_the_start),
        cmocka_unit_test(what_no_gpu_can_serve_is_counted),
        cmocka_unit_test(figures_are_what_they_say),
        cmocka_unit_test(backfill_keeps_one_reservation_or_all),
        cmocka_unit_test(a_long_job_does_not_delay_the_first_and_a_short_one_may),
        cmocka_unit_test(a_small_job_starts_behind_any_number_of_wide_ones),
        cmocka_unit_test(run_times_can_depend_on_the_placement),
        cmocka_unit_test(a_gpu_drains_for_each_change_between_day_and_night),
        cmocka_unit_test(philly_comes_out_as_measured),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
