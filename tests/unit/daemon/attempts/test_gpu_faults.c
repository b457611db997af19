#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "daemon/attempts/gpu_faults.h"

#define GPU "GPU-00000000-0000-0000-0000-000000000000"

static struct fault event_on(const char *gpu, uint32_t gi, uint32_t ci)
{
    struct fault ev = { .kind = FAULT_XID, .number = 94, .gi = gi, .ci = ci };
    (void)snprintf(ev.gpu_uuid, sizeof ev.gpu_uuid, "%s", gpu);
    return ev;
}

static bool concerns(enum allocation_kind kind, uint32_t gi, uint32_t ci, struct fault ev)
{
    struct placement_item item = { .gpu_uuid = GPU, .kind = kind, .gi = gi, .ci = ci };
    struct placement p = { .items = &item, .count = 1 };
    return faults_affects_placement(&p, &ev);
}

static void a_slice_fault_affects_only_that_slice(void **state)
{
    (void)state;
    assert_true(concerns(ALLOCATION_SLICE, 3, 0, event_on(GPU, 3, 0)));
    assert_true(concerns(ALLOCATION_SLICE, 3, 0, event_on(GPU, 3, NOT_AN_INSTANCE)));
    assert_false(concerns(ALLOCATION_SLICE, 5, 0, event_on(GPU, 3, 0)));
    assert_false(concerns(ALLOCATION_SLICE, 3, 1, event_on(GPU, 3, 0)));
    assert_false(concerns(ALLOCATION_SLICE, 3, 0, event_on("GPU-1", 3, 0)));
}

static void a_gpu_fault_affects_all_its_allocations(void **state)
{
    (void)state;
    assert_true(concerns(ALLOCATION_SLICE, 3, 0, event_on(GPU, NOT_AN_INSTANCE, NOT_AN_INSTANCE)));
    assert_true(concerns(ALLOCATION_GPU, NOT_AN_INSTANCE, NOT_AN_INSTANCE,
                         event_on(GPU, NOT_AN_INSTANCE, NOT_AN_INSTANCE)));
    assert_false(concerns(ALLOCATION_GPU, NOT_AN_INSTANCE, NOT_AN_INSTANCE,
                          event_on("GPU-1", NOT_AN_INSTANCE, NOT_AN_INSTANCE)));
}

static void a_fault_explains_an_end_that_follows_soon(void **state)
{
    (void)state;
    struct attempt_fault none = { .boot_us = 0 }, at_noon = { .boot_us = CLOCK_DAY, .xid = 79 };
    assert_false(faults_caused_exit(&none, CLOCK_MINUTE));
    assert_true(faults_caused_exit(&at_noon, CLOCK_DAY + CLOCK_SECOND));
    /* reported after the exit */
    assert_true(faults_caused_exit(&at_noon, CLOCK_DAY - CLOCK_SECOND));
    assert_true(faults_caused_exit(&at_noon, CLOCK_DAY + FAULTS_WINDOW_US));
    assert_false(faults_caused_exit(&at_noon, CLOCK_DAY + CLOCK_HOUR));
}

static void application_errors_are_not_hardware_faults(void **state)
{
    (void)state;
    static const uint64_t programs[] = { 0, 13, 31, 43, 45, 63, 68, 92, 154 };
    static const uint64_t gpus[] = { 48, 62, 64, 74, 79, 94, 95, 109, 119, 120, 149 };
    for (size_t i = 0; i < sizeof programs / sizeof *programs; i++)
        assert_false(faults_is_hardware_xid(programs[i]));
    for (size_t i = 0; i < sizeof gpus / sizeof *gpus; i++)
        assert_true(faults_is_hardware_xid(gpus[i]));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_slice_fault_affects_only_that_slice),
        cmocka_unit_test(a_gpu_fault_affects_all_its_allocations),
        cmocka_unit_test(a_fault_explains_an_end_that_follows_soon),
        cmocka_unit_test(application_errors_are_not_hardware_faults),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
