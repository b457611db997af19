#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <math.h>
#include <stdlib.h>
#include <time.h>

#include "config/gpu_model_file.h"
#include "core/efficiency/figures.h"
#include "core/efficiency/job_summary.h"

#define GIB (UINT64_C(1) << 30)
#define HOUR ((double)CLOCK_HOUR)
#define DAY 20261201

static int64_t at(double hours)
{
    return day_begin(DAY) + (int64_t)(hours * HOUR);
}

/* One day of two 80 GiB GPUs. */
static struct efficiency one_day(void)
{
    struct efficiency r;
    efficiency_init(&r, DAY, DAY + 1, at(100));
    efficiency_add_gpu(&r, 0, 80 * GIB);
    efficiency_add_gpu(&r, 1, 80 * GIB);
    efficiency_add_day(&r, &(struct efficiency_day){ .day = DAY });
    return r;
}

static void expect(const struct efficiency_line *l, enum figure f, const char *wanted)
{
    AUTO(text) struct text t = TEXT_INIT;
    figure_add_text(&t, f, figure_value(f, l));
    assert_string_equal(t.buf, wanted);
}

static void add_usage(struct efficiency *r, enum ledger_by by, const char *key,
                      struct usage_totals u)
{
    AUTO(ledger) struct ledger l = { .by = by };
    ledger_add_usage(&l, key, &u);
    efficiency_add_usage(r, &l);
}

/* `gpus` has a digit for each allocation. An `end` of 0: still running. */
static void add_job(struct efficiency *r, const char *gpus, uint32_t attempt, double submit,
                    double start, double end)
{
    struct job_view v = { .user = "ann",
                          .account = "lab",
                          .state = JOB_COMPLETED,
                          .attempt = attempt,
                          .submit_wall_us = at(submit),
                          .start_wall_us = at(start),
                          .end_wall_us = end > 0 ? at(end) : 0 };
    for (; *gpus; gpus++)
        placement_add(&v.place)->ordinal = (uint32_t)(*gpus - '0');
    efficiency_add_attempt(r, &v, &(struct job_evidence){ .peak_bytes = 0 });
    placement_done(&v.place);
}

static void the_total_is_the_sum_of_the_users(void **state)
{
    (void)state;
    AUTO(efficiency) struct efficiency r = one_day();
    struct usage_totals u = { .held = 24 * HOUR, .measured = 20 * HOUR, .busy = 5 * HOUR };
    add_usage(&r, LEDGER_BY_USER, "ann", (struct usage_totals){ .outside = 12 * HOUR });
    add_usage(&r, LEDGER_BY_USER, "bob", u);
    add_usage(&r, LEDGER_BY_ACCOUNT, "lab", u);
    add_usage(&r, LEDGER_BY_GPU, "gpu1", u);
    efficiency_finish(&r);
    expect(&r.total, FIGURE_HELD, "24.0");
    expect(&r.total, FIGURE_HELD_PERCENT, "50%");
    expect(&r.total, FIGURE_UNMANAGED_PERCENT, "25%");
    expect(&r.total, FIGURE_UTILIZATION, "25%");
    expect(efficiency_find(&r, EFFICIENCY_GPU, "gpu1"), FIGURE_HELD_PERCENT, "100%");
    assert_string_equal(r.groups[EFFICIENCY_USER].lines[0]->name, "bob");
}

static void unmeasured_is_not_zero(void **state)
{
    (void)state;
    AUTO(efficiency) struct efficiency r = one_day();
    add_usage(&r, LEDGER_BY_USER, "ann", (struct usage_totals){ .held = HOUR });
    efficiency_finish(&r);
    static const enum figure unknown[] = { FIGURE_USED, FIGURE_UTILIZATION, FIGURE_IDLE,
                                           FIGURE_WAIT_MEAN, FIGURE_TENANTS_MEAN };
    for (size_t i = 0; i < sizeof unknown / sizeof *unknown; i++)
        expect(&r.total, unknown[i], "n/a");
}

static void tenants_are_clipped_to_the_period(void **state)
{
    (void)state;
    AUTO(efficiency) struct efficiency r = one_day();
    add_job(&r, "0", 1, -9, -8, 2);
    add_job(&r, "0", 1, 2, 2, 4); /* follows the first without overlap */
    add_job(&r, "0", 1, 20, 22, 30);
    add_job(&r, "0", 1, 20, 22, 0);
    efficiency_add_session(
        &r, &(struct unmanaged_session){ .start_wall_us = at(22), .end_wall_us = at(24) });
    efficiency_finish(&r);
    const struct efficiency_line *gpu = efficiency_find(&r, EFFICIENCY_GPU, "gpu0");
    expect(gpu, FIGURE_TENANTS_MEAN, "1.7"); /* 4 hours of one, and 2 of three */
    expect(gpu, FIGURE_TENANTS_PEAK, "3");
    expect(gpu, FIGURE_JOBS, "2");
    expect(efficiency_find(&r, EFFICIENCY_GPU, "gpu1"), FIGURE_TENANTS_MEAN, "n/a");
}

static void a_job_counts_once_however_many_gpus_it_has(void **state)
{
    (void)state;
    AUTO(efficiency) struct efficiency r = one_day();
    add_job(&r, "001", 1, 0, 3, 4);
    add_job(&r, "001", 2, 0, 9, 10); /* requeued */
    add_job(&r, "1", 1, 11, 12, 13);
    efficiency_finish(&r);
    expect(&r.total, FIGURE_JOBS, "2");
    expect(&r.total, FIGURE_WAIT_MEAN, "2h00m");
    expect(&r.total, FIGURE_TENANTS_PEAK, "1");
    expect(efficiency_find(&r, EFFICIENCY_GPU, "gpu0"), FIGURE_JOBS, "1");
    expect(efficiency_find(&r, EFFICIENCY_ACCOUNT, "lab"), FIGURE_JOBS, "2");
}

static void completion_runs_from_eligibility_to_the_last_attempt(void **state)
{
    (void)state;
    AUTO(efficiency) struct efficiency r = one_day();
    AUTO(efficiency) struct efficiency client = one_day();
    const struct job_evidence none = { .peak_bytes = 0 };
    struct job_view v = { .user = "ann",
                          .state = JOB_PENDING, /* requeued */
                          .attempt = 1,
                          .submit_wall_us = at(0),
                          .eligible_wall_us = at(2),
                          .start_wall_us = at(3),
                          .end_wall_us = at(4) };
    efficiency_add_attempt(&r, &v, &none);
    v.state = JOB_COMPLETED;
    v.attempt = 2;
    v.start_wall_us = at(6);
    v.end_wall_us = at(9);
    efficiency_add_attempt(&r, &v, &none);
    text_fit(v.service, sizeof v.service, "chat");
    v.end_wall_us = at(23);
    efficiency_add_attempt(&r, &v, &none);
    efficiency_finish(&r);
    auto_json json_t *summary = job_summary_to_json(&r);
    job_summary_from_json(summary, &client);
    efficiency_finish(&client);
    expect(&client.total, FIGURE_WAIT_MEAN, "1h00m");
    expect(efficiency_find(&client, EFFICIENCY_USER, "ann"), FIGURE_COMPLETION_MEAN, "7h00m");
    expect(&client.total, FIGURE_IDLE_WAITING, "n/a");
}

/* ---- advice ---- */

static struct job_evidence used(double gib)
{
    return (struct job_evidence){ .outcome = JOB_COMPLETED,
                                  .run_us = 50 * CLOCK_MINUTE,
                                  .limit_us = CLOCK_DAY,
                                  .held_bytes = 80 * GIB,
                                  .fraction = 1,
                                  .load_known = true,
                                  .peak_bytes = (uint64_t)(gib * (double)GIB) };
}

static void repeat(struct recent_jobs *r, size_t times, struct job_evidence job)
{
    while (times--)
        recent_jobs_add(r, &job);
}

/* On two A100, of which the first is in mode auto. */
static void expect_advice_beside(enum gpu_mode second, const struct recent_jobs *r,
                                 enum advice_kind kind, const char *wanted)
{
    AUTO(text) struct text t = TEXT_INIT;
    struct request_advice a;
    auto_free struct inventory_gpu *gpus = mem_new(2 * sizeof *gpus);
    for (size_t i = 0; i < 2; i++) {
        gpus[i].pool = POOL_QUEUE;
        gpus[i].mode = i ? second : MODE_AUTO;
        gpus[i].gpu.mig_capable = true;
        assert_int_equal(gpu_model_find("a100-80gb", &gpus[i].gpu.gpu_model, NULL), 0);
    }
    if (request_advice_of(r, &(struct inventory){ .gpus = gpus, .gpu_count = 2 }, kind, &a))
        request_advice_add_text(&t, &a, "your");
    assert_string_equal(t.buf, wanted);
}

static void expect_advice(const struct recent_jobs *r, enum advice_kind kind, const char *wanted)
{
    expect_advice_beside(MODE_AUTO, r, kind, wanted);
}

static void the_advised_request_can_use_a_gpu_that_stays_whole(void **state)
{
    (void)state;
    struct recent_jobs r = { .completed = 0 };
    repeat(&r, 10, used(7.5));
    expect_advice_beside(MODE_WHOLE, &r, ADVICE_GPU_MEMORY,
                         "All of your last 10 completed jobs used under 8 GiB of GPU memory; ask "
                         "for --gpu-mem 9G");
}

static void memory_advice_names_its_evidence(void **state)
{
    (void)state;
    static const double outliers[] = { 30, 75 };
    for (size_t i = 0; i < 2; i++) {
        struct recent_jobs r = { .completed = 0 };
        repeat(&r, 20, used(60));
        repeat(&r, 9, used(7.5));
        repeat(&r, 1, used(outliers[i]));
        expect_advice(&r, ADVICE_GPU_MEMORY,
                      "9 of your last 10 completed jobs used under 8 GiB of GPU memory; ask for "
                      "--gpu-mem 9G --exact");
    }
}

/* A 1g.10gb has 9.5 GiB, so "10G --exact" would select a larger slice. */
static void the_advice_for_a_light_job_selects_its_slice(void **state)
{
    (void)state;
    struct recent_jobs r = { .completed = 0 };
    repeat(&r, 10, used(8.5));
    expect_advice(&r, ADVICE_GPU_MEMORY,
                  "All of your last 10 completed jobs used under 9 GiB of GPU memory; ask for "
                  "--gpu-mem 9728M --exact");
}

static void a_smaller_request_comes_with_a_limit_that_allows_for_its_slowdown(void **state)
{
    (void)state;
    struct recent_jobs r = { .completed = 0 };
    struct job_evidence job = used(6);
    job.load_percent = 45;
    repeat(&r, 10, job);
    expect_advice(&r, ADVICE_GPU_MEMORY,
                  "All of your last 10 completed jobs used under 7 GiB of GPU memory; ask for "
                  "--gpu-mem 7G --gpu-compute 3/7. They may then be slower, and take up to 1.6 "
                  "times as long");
    expect_advice(&r, ADVICE_TIME_LIMIT,
                  "All of your last 10 completed jobs ran for under 51m; ask for --time 2h, so "
                  "that backfill can start them sooner. That allows for the slowdown with the "
                  "smaller request");
    job.limit_us = CLOCK_HOUR;
    job.load_known = false; /* as on a slice of an A100 */
    job.load_percent = 0;
    job.held_bytes = 40 * GIB;
    job.fraction = 3.0 / 7;
    repeat(&r, 10, job);
    expect_advice(&r, ADVICE_GPU_MEMORY,
                  "All of your last 10 completed jobs used under 7 GiB of GPU memory; ask for "
                  "--gpu-mem 7G --gpu-compute 2/7 --time 2h15m. They may then be slower, and take "
                  "up to 1.8 times as long");
}

static void the_advised_limit_suffices_on_the_smallest_fit(void **state)
{
    (void)state;
    AUTO(efficiency) struct efficiency server = one_day();
    AUTO(efficiency) struct efficiency client = one_day();
    struct job_view v = { .user = "ann",
                          .state = JOB_COMPLETED,
                          .request = { .kind = REQUEST_BY_SIZE, .count = 1, .mem_bytes = 8 * GIB },
                          .start_wall_us = at(1),
                          .end_wall_us = at(1) + 10 * CLOCK_MINUTE };
    struct job_evidence job = used(6);
    job.load_percent = 50;
    placement_add(&v.place)->kind = ALLOCATION_GPU;
    for (int i = 0; i < 5; i++)
        efficiency_add_attempt(&server, &v, &job);
    placement_done(&v.place);
    auto_json json_t *summary = job_summary_to_json(&server);
    job_summary_from_json(summary, &client);
    /* 10 minutes x (0.5 + 0.5 x 8) x 1.5 */
    expect_advice(efficiency_find(&client, EFFICIENCY_USER, "ann")->recent, ADVICE_TIME_LIMIT,
                  "All of your last 5 completed jobs ran for under 11m; ask for --time 1h15m, so "
                  "that backfill can start them sooner. That allows for the slowdown when they get "
                  "only what they ask for");
}

static void weak_evidence_gives_no_advice(void **state)
{
    (void)state;
    struct job_evidence weak[] = { used(0), used(38), used(2), used(2), used(2), used(2) };
    weak[2].load_percent = 90;
    weak[3].outcome = JOB_FAILED;
    weak[4].run_us = 30 * CLOCK_SECOND;
    weak[5].held_bytes = 5 * GIB;
    for (size_t i = 0; i < sizeof weak / sizeof *weak; i++) {
        struct recent_jobs r = { .completed = 0 };
        repeat(&r, 4, used(2));
        repeat(&r, 2, weak[i]);
        expect_advice(&r, ADVICE_GPU_MEMORY, "");
    }
}

static void a_timeout_suspends_advice_on_the_limit(void **state)
{
    (void)state;
    struct recent_jobs r = { .completed = 0 };
    repeat(&r, 1, (struct job_evidence){ .outcome = JOB_TIMEOUT });
    repeat(&r, 9, used(2));
    expect_advice(&r, ADVICE_TIME_LIMIT, "");
    AUTO(efficiency) struct efficiency server = one_day();
    AUTO(efficiency) struct efficiency client = one_day();
    efficiency_line_of(&server, EFFICIENCY_USER, "ann")->recent = mem_dup(&r, sizeof r);
    auto_json json_t *summary = job_summary_to_json(&server);
    job_summary_from_json(summary, &client);
    expect_advice(efficiency_find(&client, EFFICIENCY_USER, "ann")->recent, ADVICE_TIME_LIMIT, "");
    repeat(&r, 1, used(2));
    expect_advice(&r, ADVICE_TIME_LIMIT,
                  "All of your last 10 completed jobs ran for under 51m; ask for --time 1h15m, so "
                  "that backfill can start them sooner");
    struct job_evidence tight = used(2);
    tight.limit_us = 2 * CLOCK_HOUR;
    repeat(&r, 1, tight);
    expect_advice(&r, ADVICE_TIME_LIMIT, "");
}

static void idle_advice_needs_an_hour(void **state)
{
    (void)state;
    struct recent_jobs r = { .completed = 0 };
    struct job_evidence idle = used(2);
    idle.seen_us = 0.2 * HOUR;
    idle.idle_us = 0.15 * HOUR;
    repeat(&r, 6, idle);
    expect_advice(&r, ADVICE_IDLE, "");
    repeat(&r, 2, idle);
    repeat(&r, 2, used(2));
    expect_advice(&r, ADVICE_IDLE,
                  "8 of your last 10 completed jobs left the GPU idle for most of their "
                  "time (1.2 GPU hours); run the CPU work in a job that requests no GPU");
}

static void changes_are_signed(void **state)
{
    (void)state;
    AUTO(text) struct text t = TEXT_INIT;
    figure_add_change(&t, FIGURE_WAIT_MEAN, 7200, 600);
    figure_add_change(&t, FIGURE_UTILIZATION, 40, 85);
    figure_add_change(&t, FIGURE_USED, NAN, 3);
    text_add(&t, " ");
    figure_add_change(&t, FIGURE_HELD, 3.01, 3);
    assert_string_equal(t.buf, "-1h50m+45 pts 0.0");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_total_is_the_sum_of_the_users),
        cmocka_unit_test(unmeasured_is_not_zero),
        cmocka_unit_test(tenants_are_clipped_to_the_period),
        cmocka_unit_test(a_job_counts_once_however_many_gpus_it_has),
        cmocka_unit_test(completion_runs_from_eligibility_to_the_last_attempt),
        cmocka_unit_test(the_advised_request_can_use_a_gpu_that_stays_whole),
        cmocka_unit_test(memory_advice_names_its_evidence),
        cmocka_unit_test(the_advice_for_a_light_job_selects_its_slice),
        cmocka_unit_test(a_smaller_request_comes_with_a_limit_that_allows_for_its_slowdown),
        cmocka_unit_test(the_advised_limit_suffices_on_the_smallest_fit),
        cmocka_unit_test(weak_evidence_gives_no_advice),
        cmocka_unit_test(a_timeout_suspends_advice_on_the_limit),
        cmocka_unit_test(idle_advice_needs_an_hour),
        cmocka_unit_test(changes_are_signed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
