#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "lib/gpu_models.h"
#include "core/metrics/daemon_metrics.h"
#include "core/metrics/service_metrics.h"

static const struct now now = { .boot_us = CLOCK_HOUR, .wall_us = 100 * CLOCK_DAY };
static int64_t idle_since;

static struct metrics_holder who(void *arg, const struct holder *h)
{
    (void)arg;
    return (struct metrics_holder){ .account = h->job_id == 7 ? "nlp" : "vision",
                                    .idle_since_boot_us = idle_since };
}

static struct metrics_input facts_of(const struct inventory *inv)
{
    return (struct metrics_input){ .now = now, .version = "1.2", .inventory = inv, .holder = who };
}

static void assert_row(const struct text *page, const char *row)
{
    AUTO(text) struct text line = TEXT_INIT;
    text_addf(&line, "\n%s\n", row);
    if (!strstr(page->buf, line.buf))
        fail_msg("no row %s in:\n%s", row, page->buf);
}

static size_t rows_with(const struct text *page, const char *words)
{
    size_t n = 0;
    for (const char *at = page->buf; (at = strstr(at, words)); at++)
        n++;
    return n;
}

/* ---- holders ---- */

#define GPU0 "gpu=\"0\",UUID=\"GPU-00000000-0000-0000-0000-000000000000\""

static void each_gpu_instance_has_one_row_to_be_joined(void **state)
{
    (void)state;
    AUTO(inventory) struct inventory inv = { .gpus = NULL };
    AUTO(text) struct text page = TEXT_INIT;
    struct inventory_gpu *c = inventory_add(&inv, gpu_model_a100_80());
    struct metrics_input f = facts_of(&inv);
    (void)gpu_cut(c, "3g.40gb", 4, 0);
    (void)gpu_cut(c, "2g.20gb", 0, 7);
    (void)gpu_cut(c, "2g.20gb", 0, 8); /* a second compute instance of the same GPU instance */
    (void)snprintf(c->slices[0].holder.user, sizeof c->slices[0].holder.user, "bert");
    c->gpu.slices[1].ci = 1;
    divvy_metrics(&f, &page);
    assert_row(&page, "divvy_holder_info{" GPU0 "} 1");
    assert_int_equal(rows_with(&page, "divvy_holder_info{"), 3);
    assert_int_equal(rows_with(&page, "GPU_I_ID=\"40\""), 1);
    assert_non_null(strstr(page.buf, "profile=\"2g.20gb\",holder=\"job\",user=\""));
    assert_non_null(strstr(page.buf, "account=\"vision,nlp\",job_id=\"8,7\"} 1"));
}

static void idle_time_needs_all_holders_to_be_idle(void **state)
{
    (void)state;
    AUTO(inventory) struct inventory inv = { .gpus = NULL };
    AUTO(text) struct text page = TEXT_INIT;
    struct metrics_input f = facts_of(&inv);
    gpu_hold(inventory_add(&inv, gpu_model_a100_80()), 7, 0);
    idle_since = 0;
    divvy_metrics(&f, &page);
    assert_null(strstr(page.buf, "divvy_idle_seconds{"));
    idle_since = now.boot_us - 90 * CLOCK_SECOND;
    text_clear(&page);
    divvy_metrics(&f, &page);
    assert_row(&page, "divvy_idle_seconds{" GPU0 "} 90");
}

static void a_closed_gpu_reports_its_reasons(void **state)
{
    (void)state;
    AUTO(inventory) struct inventory inv = { .gpus = NULL };
    AUTO(text) struct text page = TEXT_INIT;
    struct metrics_input f = facts_of(&inv);
    inventory_add(&inv, gpu_model_a100_80())->gpu.health = GPU_LOST;
    inventory_add(&inv, gpu_model_a100_80())->pool = POOL_SLURM;
    divvy_metrics(&f, &page);
    assert_row(&page, "divvy_card_closed{" GPU0 ",reason=\"health\"} 1");
    assert_int_equal(rows_with(&page, "divvy_card_closed{"), 1);
}

static void a_shared_gpu_reports_limits_and_holders(void **state)
{
    (void)state;
    AUTO(inventory) struct inventory inv = { .gpus = NULL };
    AUTO(text) struct text page = TEXT_INIT;
    struct inventory_gpu *c = inventory_add(&inv, gpu_model_a100_80());
    struct metrics_input f = facts_of(&inv);
    struct holder seven = { .kind = HOLDER_JOB, .job_id = 7 },
                  eight = { .kind = HOLDER_JOB, .job_id = 8 };
    c->mode = MODE_SHARED;
    inventory_add_share(c, UINT64_C(1) << 34, &seven);
    inventory_add_share(c, UINT64_C(1) << 33, &eight);
    divvy_metrics(&f, &page);
    assert_row(&page, "divvy_card_shared_bytes{" GPU0 ",state=\"promised\"} 25769803776");
    assert_non_null(strstr(page.buf, "job_id=\"7,8\"} 1"));
}

static void shared_usage_is_reported_only_if_fully_known(void **state)
{
    (void)state;
    AUTO(inventory) struct inventory inv = { .gpus = NULL };
    AUTO(text) struct text some = TEXT_INIT, all = TEXT_INIT;
    struct inventory_gpu *c = inventory_add(&inv, gpu_model_a100_80());
    struct metrics_input f = facts_of(&inv);
    struct holder seven = { .kind = HOLDER_JOB, .job_id = 7 },
                  eight = { .kind = HOLDER_JOB, .job_id = 8 };
    c->mode = MODE_SHARED;
    inventory_add_share(c, UINT64_C(1) << 34, &seven);
    inventory_add_share(c, UINT64_C(1) << 33, &eight);
    c->shares[0].used_bytes = 3000;
    divvy_metrics(&f, &some);
    assert_int_equal(rows_with(&some, "divvy_card_shared_used_bytes{"), 0);
    c->shares[1].used_bytes = 500;
    divvy_metrics(&f, &all);
    assert_row(&all, "divvy_card_shared_used_bytes{" GPU0 "} 3500");
}

static void health_problems_have_a_cause(void **state)
{
    (void)state;
    AUTO(inventory) struct inventory inv = { .gpus = NULL };
    AUTO(text) struct text page = TEXT_INIT;
    struct inventory_gpu *c = inventory_add(&inv, gpu_model_a100_80());
    struct metrics_input f = facts_of(&inv);
    c->health = (struct health){ .state = HEALTH_DEGRADED, .cause = FAULT_REMAP_PENDING };
    gpu_cut(c, "2g.20gb", 0, 7)->health =
        (struct health){ .state = HEALTH_SICK, .cause = FAULT_XID, .number = 94 };
    (void)gpu_cut(c, "3g.40gb", 4, 8);
    divvy_metrics(&f, &page);
    assert_row(&page,
               "divvy_health_problem{" GPU0 ",state=\"degraded\",cause=\"remap_pending\"} 1");
    assert_row(&page, "divvy_health_problem{" GPU0
                      ",GPU_I_ID=\"40\",state=\"sick\",cause=\"xid\",xid=\"94\"} 1");
    assert_int_equal(rows_with(&page, "divvy_health_problem{"), 2);
}

static void the_oldest_unmanaged_process_is_reported(void **state)
{
    (void)state;
    AUTO(inventory) struct inventory inv = { .gpus = NULL };
    AUTO(text) struct text page = TEXT_INIT;
    struct inventory_gpu *c = inventory_add(&inv, gpu_model_a100_80());
    struct metrics_input f = facts_of(&inv);
    (void)gpu_cut(c, "2g.20gb", 0, 0);
    (void)gpu_cut(c, "3g.40gb", 4, 0);
    struct allocation part = allocation_of_slice(&c->gpu, &c->gpu.slices[0], 1);
    const struct metrics_unmanaged unmanaged[] = {
        { .part = &part, .user = "bob", .since_boot_us = now.boot_us - CLOCK_SECOND },
        { .part = &part, .user = "alice", .since_boot_us = now.boot_us - CLOCK_MINUTE },
    };
    f.unmanaged = unmanaged;
    f.unmanaged_count = 2;
    divvy_metrics(&f, &page);
    assert_row(&page, "divvy_stranger_seconds{" GPU0 ",GPU_I_ID=\"40\",user=\"bob,alice\"} 60");
    assert_int_equal(rows_with(&page, "divvy_stranger_seconds{"), 1);
}

/* ---- availability ---- */

static void availability_is_reported(void **state)
{
    (void)state;
    AUTO(inventory) struct inventory inv = { .gpus = NULL };
    AUTO(text) struct text page = TEXT_INIT;
    const struct gpu_model b = gpu_model_a100_80();
    const struct metrics_availability rooms[] = {
        { .gpu_model = &b, .next_boot_us = INT64_MAX },
        { .gpu_model = &b, .profile = "1g.10gb", .free = 2, .next_boot_us = now.boot_us },
        { .gpu_model = &b, .profile = "3g.40gb", .next_boot_us = now.boot_us + CLOCK_MINUTE },
    };
    struct metrics_input f = facts_of(&inv);
    f.availability = rooms;
    f.availability_count = 3;
    divvy_metrics(&f, &page);
    assert_row(&page, "divvy_free{model=\"A100-SXM4-80GB\",profile=\"whole\"} 0");
    assert_row(&page, "divvy_free{model=\"A100-SXM4-80GB\",profile=\"1g.10gb\"} 2");
    assert_row(&page, "divvy_next_free_seconds{model=\"A100-SXM4-80GB\",profile=\"1g.10gb\"} 0");
    assert_row(&page, "divvy_next_free_seconds{model=\"A100-SXM4-80GB\",profile=\"3g.40gb\"} 60");
    assert_int_equal(rows_with(&page, "divvy_next_free_seconds{"), 2);
}

/* ---- cardinality ---- */

#define MANY 1000u

static void many_accounts_are_a_few_rows_and_no_job_is_missing(void **state)
{
    (void)state;
    static struct metrics_account accounts[MANY];
    static struct metrics_jobs jobs[2 * MANY];
    static char names[MANY][8];
    AUTO(inventory) struct inventory inv = { .gpus = NULL };
    AUTO(text) struct text page = TEXT_INIT;
    struct metrics_input f = facts_of(&inv);
    for (size_t i = 0; i < MANY; i++) {
        (void)snprintf(names[i], sizeof names[i], "a%zu", i);
        accounts[i] = (struct metrics_account){
            .name = names[i], .share = 0.001, .used_gpu_us = (double)i * 1e6, .jobs = i == 0 ? 5 : 0
        };
        jobs[2 * i] = (struct metrics_jobs){ .account = names[i], .qos = "normal", .pending = 3 };
        jobs[2 * i + 1] = (struct metrics_jobs){ .account = names[i], .qos = "high", .running = 1 };
    }
    f.accounts = accounts;
    f.jobs = jobs;
    f.account_count = MANY;
    f.jobs_count = 2 * MANY;
    divvy_metrics(&f, &page);
    assert_int_equal(rows_with(&page, "divvy_jobs{"), (METRICS_ACCOUNTS + 1) * 2 * 2);
    assert_int_equal(rows_with(&page, "divvy_account_used_card_seconds{"), METRICS_ACCOUNTS + 1);
    assert_int_equal(rows_with(&page, "divvy_account_share_ratio{"), METRICS_ACCOUNTS);
    assert_row(&page, "divvy_jobs{account=\"a999\",class=\"normal\",state=\"pending\"} 3");
    assert_row(&page, "divvy_jobs{account=\"a0\",class=\"high\",state=\"running\"} 1"); /* new */
    assert_row(&page, "divvy_jobs{account=\"(others)\",class=\"normal\",state=\"pending\"} 2850");
    assert_row(&page, "divvy_jobs{account=\"(others)\",class=\"high\",state=\"running\"} 950");
}

static void leases_are_counted_by_kind(void **state)
{
    (void)state;
    AUTO(inventory) struct inventory inv = { .gpus = NULL };
    AUTO(text) struct text page = TEXT_INIT;
    struct lease a = { .kind = "slurm" }, b = { .kind = "my-own-thing" }, c = { .kind = "slurm" };
    struct lease passthrough = { .kind = "vm" }, vgpu = { .kind = LEASE_KIND_VGPU };
    const struct lease *all[] = { &a, &b, &c, &passthrough, &vgpu };
    struct metrics_input f = facts_of(&inv);
    f.leases = all;
    f.lease_count = 5;
    divvy_metrics(&f, &page);
    assert_row(&page, "divvy_leases{kind=\"slurm\"} 2");
    assert_row(&page, "divvy_leases{kind=\"vm\"} 2");
    assert_row(&page, "divvy_leases{kind=\"other\"} 1");
}

static void durations_are_histograms(void **state)
{
    (void)state;
    struct duration_histogram t = { .sum_s = 0 };
    duration_histogram_add(&t, 100);
    duration_histogram_add(&t, 101);
    duration_histogram_add(&t, -5); /* the clock has no such */
    duration_histogram_add(&t, 60 * CLOCK_SECOND);
    assert_int_equal(t.counts[0], 2);
    assert_int_equal(t.counts[1], 1);
    assert_int_equal(t.counts[DURATION_HISTOGRAM_BOUNDS], 1);
    assert_true(t.sum_s > 60.0002 && t.sum_s < 60.0003);
}

static void add_replica(struct service_view *v, enum replica_state state, uint32_t gpu)
{
    struct replica_view *r = service_view_add_replica(v);
    r->state = state;
    r->open = 2;
    r->failures = state == REPLICA_LOADING ? 3 : 0;
    placement_add(&r->placement)->ordinal = gpu;
}

static void services_are_reported_by_name_and_unknown_values_are_omitted(void **state)
{
    (void)state;
    AUTO(text) struct text page = TEXT_INIT;
    struct service_view v[] = {
        { .name = "chat", .user = "alice", .state = SERVICE_DEGRADED, .wanted = 3, .ready = 2 },
        { .name = "embed",
          .state = SERVICE_SLEEPING,
          .endpoint = { .port = 80, .listening = true, .held = 4 } },
        { .name = "old", .state = SERVICE_STOPPED, .endpoint.port = 81 },
    };
    add_replica(v, REPLICA_READY, 1);
    add_replica(v, REPLICA_READY, 1);
    add_replica(v, REPLICA_LOADING, 0);
    service_metrics(v, 0, &page);
    assert_int_equal(page.len, 0);
    service_metrics(v, 3, &page);
    assert_row(&page, "divvy_service_state{service=\"chat\",state=\"degraded\"} 1");
    assert_row(&page, "divvy_service_state{service=\"chat\",state=\"ready\"} 0");
    assert_row(&page, "divvy_service_replicas{service=\"chat\",state=\"ready\"} 2");
    assert_row(&page, "divvy_service_ready_gpus{service=\"chat\"} 1");
    assert_row(&page, "divvy_service_consecutive_failures{service=\"chat\"} 3");
    assert_row(&page, "divvy_service_open_requests{service=\"chat\"} 6");
    assert_row(&page, "divvy_service_held_requests{service=\"embed\"} 4");
    assert_row(&page, "divvy_service_endpoint_up{service=\"embed\"} 1");
    assert_null(strstr(page.buf, "endpoint_up{service=\"chat\""));
    assert_null(strstr(page.buf, "endpoint_up{service=\"old\""));
    assert_null(strstr(page.buf, "divvy_service_load_seconds"));
    service_view_done(v);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_gpu_instance_has_one_row_to_be_joined),
        cmocka_unit_test(idle_time_needs_all_holders_to_be_idle),
        cmocka_unit_test(a_closed_gpu_reports_its_reasons),
        cmocka_unit_test(a_shared_gpu_reports_limits_and_holders),
        cmocka_unit_test(shared_usage_is_reported_only_if_fully_known),
        cmocka_unit_test(health_problems_have_a_cause),
        cmocka_unit_test(the_oldest_unmanaged_process_is_reported),
        cmocka_unit_test(availability_is_reported),
        cmocka_unit_test(many_accounts_are_a_few_rows_and_no_job_is_missing),
        cmocka_unit_test(leases_are_counted_by_kind),
        cmocka_unit_test(durations_are_histograms),
        cmocka_unit_test(services_are_reported_by_name_and_unknown_values_are_omitted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
