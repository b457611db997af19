#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <math.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "host/driver/internal.h"

/* A fake library that reports `load` for each pair of samples and counts allocated samples. */
static struct {
    nvmlReturn_t support, sample, metric;
    unsigned int there;
    double load;
    int samples, taken;
} gpm;

static nvmlReturn_t query(nvmlDevice_t dev, nvmlGpmSupport_t *s)
{
    (void)dev;
    assert_int_equal(s->version, 1);
    s->isSupportedDevice = gpm.there;
    return gpm.support;
}

static nvmlReturn_t alloc(nvmlGpmSample_t *ret)
{
    gpm.samples++;
    *ret = malloc(1);
    return NVML_SUCCESS;
}

static nvmlReturn_t release(nvmlGpmSample_t s)
{
    gpm.samples--;
    free(s);
    return NVML_SUCCESS;
}

static nvmlReturn_t take(nvmlDevice_t dev, unsigned int gi, nvmlGpmSample_t s)
{
    (void)dev, (void)s;
    assert_int_equal(gi, 3);
    gpm.taken++;
    return gpm.sample;
}

static nvmlReturn_t take_of_gpu(nvmlDevice_t dev, nvmlGpmSample_t s)
{
    (void)dev, (void)s;
    gpm.taken++;
    return gpm.sample;
}

static nvmlReturn_t get(nvmlGpmMetricsGet_t *g)
{
    assert_int_equal(g->version, 1);
    assert_ptr_not_equal(g->sample1, g->sample2);
    for (unsigned int i = 0; i < g->numMetrics; i++) {
        bool there = g->metrics[i].metricId != NVML_GPM_METRIC_FP64_UTIL;
        g->metrics[i].nvmlReturn = there ? gpm.metric : NVML_ERROR_NOT_SUPPORTED;
        g->metrics[i].value = gpm.load;
    }
    return NVML_SUCCESS;
}

static struct driver d;
static struct cached_gpu known;
static struct slice slice;
static struct gpu gpu;

static int begin(void **state)
{
    (void)state;
    memset(&gpm, 0, sizeof gpm);
    gpm.there = 1;
    d = (struct driver){ .lib = { .nvmlGpmQueryDeviceSupport = query,
                                  .nvmlGpmSampleAlloc = alloc,
                                  .nvmlGpmSampleFree = release,
                                  .nvmlGpmMigSampleGet = take,
                                  .nvmlGpmSampleGet = take_of_gpu,
                                  .nvmlGpmMetricsGet = get } };
    known = (struct cached_gpu){ .uuid = "GPU-1" };
    slice = (struct slice){ .gi = 3, .ci = 0, .full = true, .uuid = "MIG-1" };
    gpu = (struct gpu){ .uuid = "GPU-1", .mig_now = true, .slices = &slice, .slice_count = 1 };
    return 0;
}

static int end(void **state)
{
    (void)state;
    driver_drop_activity_samples(&d);
    free(d.activities);
    assert_int_equal(gpm.samples, 0); /* all were freed */
    return 0;
}

static void look_at(int64_t seconds)
{
    driver_add_activity(&d, NULL, &known, &gpu, seconds * CLOCK_SECOND);
}

static void the_second_poll_yields_activity(void **state)
{
    (void)state;
    gpm.load = 41.6;
    look_at(10);
    assert_false(slice.load_known);
    look_at(15);
    assert_true(slice.load_known);
    assert_int_equal(slice.load_percent, 42);
    assert_int_equal(slice.load_since_boot_us, 10 * CLOCK_SECOND);
    gpm.load = 7;
    look_at(16);
    assert_int_equal(slice.load_percent, 7);
    assert_int_equal(slice.load_since_boot_us, 15 * CLOCK_SECOND);
}

static void a_new_session_keeps_recent_values_until_it_has_its_own(void **state)
{
    (void)state;
    gpm.load = 42;
    look_at(10);
    look_at(15);
    gpm.load = 7;
    for (int seconds = 16; seconds < 19; seconds++) {
        driver_drop_activity_samples(&d);
        look_at(seconds);
        assert_true(slice.load_known);
        assert_int_equal(slice.load_percent, 42);
        assert_int_equal(slice.load_since_boot_us, 10 * CLOCK_SECOND);
    }
    look_at(20);
    assert_int_equal(slice.load_percent, 7);
    assert_int_equal(slice.load_since_boot_us, 18 * CLOCK_SECOND);
    driver_drop_activity_samples(&d);
    look_at(80);
    assert_false(slice.load_known);
}

static void nothing_is_sampled_when_disabled(void **state)
{
    (void)state;
    d.no_activity = true;
    look_at(10);
    look_at(15);
    assert_false(slice.load_known);
    assert_int_equal(gpm.taken, 0);
}

static void close_polls_keep_the_previous_values(void **state)
{
    (void)state;
    gpm.load = 50;
    look_at(10);
    look_at(10);
    assert_false(slice.load_known);
    look_at(11);
    gpm.load = 99;
    look_at(11);
    assert_int_equal(slice.load_percent, 50);
    assert_int_equal(gpm.taken, 2);
}

static void after_a_long_gap_nothing_is_known(void **state)
{
    (void)state;
    look_at(10);
    look_at(10 + 601);
    assert_false(slice.load_known);
    look_at(10 + 602);
    assert_true(slice.load_known);
}

static void a_new_slice_with_the_same_id_starts_over(void **state)
{
    (void)state;
    look_at(10);
    memcpy(slice.uuid, "MIG-2", sizeof "MIG-2");
    look_at(12);
    assert_false(slice.load_known);
    assert_int_equal(gpm.samples, 1); /* the old slice's sample was freed */
}

static void a_subdivided_instance_has_no_activity(void **state)
{
    (void)state;
    slice.full = false;
    look_at(10);
    look_at(12);
    assert_false(slice.load_known);
    assert_int_equal(gpm.taken, 0);
}

static void missing_gpm_support_is_queried_once(void **state)
{
    (void)state;
    gpm.there = 0;
    look_at(10);
    gpm.there = 1;
    look_at(12);
    assert_int_equal(gpm.taken, 0);
    known.gpm = GPM_NOT_ASKED;
    d.lib.nvmlGpmMetricsGet = NULL;
    look_at(14);
    assert_int_equal(gpm.taken, 0);
}

static void a_gpu_that_rejects_sampling_is_not_retried(void **state)
{
    (void)state;
    gpm.sample = NVML_ERROR_NOT_SUPPORTED;
    look_at(10);
    look_at(12);
    assert_int_equal(gpm.taken, 1);
    assert_false(slice.load_known);
}

static void a_failed_or_nan_metric_is_unknown(void **state)
{
    (void)state;
    look_at(10);
    gpm.load = NAN;
    look_at(12);
    assert_false(slice.load_known);
    gpm.load = 5;
    gpm.metric = NVML_ERROR_NO_DATA;
    look_at(14);
    assert_false(slice.load_known);
    gpm.metric = NVML_SUCCESS;
    gpm.load = 130;
    look_at(16);
    assert_int_equal(slice.load_percent, 100);
}

static void further_metrics_are_read_for_monitoring(void **state)
{
    (void)state;
    uint64_t n = 0;
    gpm.load = 12.3456;
    look_at(10);
    look_at(12);
    assert_int_equal(slice.load_percent, 12);
    assert_true(telemetry_get(&slice.meters, TELEMETRY_DRAM_PPM, &n));
    assert_int_equal(n, 123456);
    assert_true(telemetry_get(&slice.meters, TELEMETRY_PCIE_SENT_BYTES, &n));
    assert_int_equal(n, 12945300); /* MiB a second */
    assert_false(telemetry_get(&slice.meters, TELEMETRY_FP64_PPM, &n));
}

static void whole_gpus_are_sampled_on_request(void **state)
{
    (void)state;
    uint64_t n = 0;
    gpm.load = 20;
    gpu.mig_now = false;
    gpu.slice_count = 0;
    look_at(10);
    look_at(12);
    assert_int_equal(gpm.taken, 0);
    d.gpu_activity = true;
    look_at(14);
    look_at(16);
    assert_true(telemetry_get(&gpu.meters, TELEMETRY_GRAPHICS_PPM, &n));
    assert_int_equal(n, 200000);
}

static void slices_that_have_values_are_sampled_in_turn(void **state)
{
    struct slice three[] = { { .gi = 3, .full = true, .uuid = "MIG-1" },
                             { .gi = 3, .full = true, .uuid = "MIG-2" },
                             { .gi = 3, .full = true, .uuid = "MIG-3" } };
    (void)state;
    gpu.slices = three;
    gpu.slice_count = 3;
    gpm.load = 10;
    look_at(10);
    look_at(12);
    assert_int_equal(gpm.taken, 6);
    gpm.load = 70;
    for (int poll = 0; poll < 3; poll++) {
        look_at(14 + 2 * poll);
        assert_int_equal(gpm.taken, 7 + poll);
        for (int i = 0; i < 3; i++)
            assert_int_equal(three[i].load_percent, i <= poll ? 70 : 10);
    }
    assert_int_equal(three[2].load_since_boot_us, 12 * CLOCK_SECOND);
}

#define WITH_LIBRARY(f) cmocka_unit_test_setup_teardown(f, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_LIBRARY(the_second_poll_yields_activity),
        WITH_LIBRARY(a_new_session_keeps_recent_values_until_it_has_its_own),
        WITH_LIBRARY(nothing_is_sampled_when_disabled),
        WITH_LIBRARY(close_polls_keep_the_previous_values),
        WITH_LIBRARY(after_a_long_gap_nothing_is_known),
        WITH_LIBRARY(a_new_slice_with_the_same_id_starts_over),
        WITH_LIBRARY(a_subdivided_instance_has_no_activity),
        WITH_LIBRARY(missing_gpm_support_is_queried_once),
        WITH_LIBRARY(a_gpu_that_rejects_sampling_is_not_retried),
        WITH_LIBRARY(a_failed_or_nan_metric_is_unknown),
        WITH_LIBRARY(further_metrics_are_read_for_monitoring),
        WITH_LIBRARY(slices_that_have_values_are_sampled_in_turn),
        WITH_LIBRARY(whole_gpus_are_sampled_on_request),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
