#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/clock.h"
#include "core/health/cuda_start.h"
#include "lib/assert_range.h"

static struct cuda_diagnosis diagnose(int code, bool passed_before)
{
    return cuda_start_diagnose(&(struct cuda_observation){
        .code = code, .uvm_loaded = true, .sandboxed = true, .passed_before = passed_before });
}

static void any_error_without_another_explanation_is_a_failure(void **state)
{
    (void)state;
    static const int codes[] = { 3, 100, 101, 214, 802, 803, 804, 999, 12345 };
    assert_int_equal(diagnose(0, false).result, CUDA_START_OK);
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) {
        struct cuda_diagnosis found = diagnose(codes[i], false);
        assert_int_equal(found.result, CUDA_START_FAILED);
        /* The whole message is a GPU's quarantine reason, which has 159 bytes. */
        assert_int_in_range(strlen(CUDA_START_FAILURE " (error 12345): ; ") + strlen(found.cause) +
                                strlen(found.remedy),
                            60, 159);
    }
}

static void a_full_or_busy_gpu_and_a_missing_library_are_unknown(void **state)
{
    (void)state;
    static const int codes[] = { CUDA_NOT_CALLED, 2, 34, 46, 500, 805, 807 };
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++)
        assert_int_equal(diagnose(codes[i], true).result, CUDA_START_UNKNOWN);
}

static void a_refusal_in_a_sandbox_counts_only_if_the_check_has_worked_before(void **state)
{
    (void)state;
    assert_int_equal(diagnose(304, false).result, CUDA_START_UNKNOWN);
    assert_int_equal(diagnose(304, true).result, CUDA_START_FAILED);
    struct cuda_observation like_a_job = { .code = 801, .uvm_loaded = true };
    assert_int_equal(cuda_start_diagnose(&like_a_job).result, CUDA_START_FAILED);
}

static void a_refusal_or_a_stub_is_suspect_once_jobs_fail_too(void **state)
{
    (void)state;
    static const int codes[] = { 304, 801, CUDA_STUB_LIBRARY };
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) {
        struct cuda_observation o = {
            .code = codes[i], .uvm_loaded = true, .sandboxed = true, .jobs_fail = true
        };
        assert_int_equal(cuda_start_diagnose(&o).result, CUDA_START_SUSPECT);
    }
}

static void an_idle_gpu_must_not_be_busy(void **state)
{
    (void)state;
    struct cuda_observation o = { .code = 46, .uvm_loaded = true, .of_context = true };
    assert_int_equal(cuda_start_diagnose(&o).result, CUDA_START_FAILED);
    o.code = 2; /* a process may have started since the GPU was seen idle */
    assert_int_equal(cuda_start_diagnose(&o).result, CUDA_START_UNKNOWN);
}

static void a_pcie_card_is_not_sent_to_fabric_manager(void **state)
{
    (void)state;
    struct cuda_observation o = { .code = 802, .uvm_loaded = true, .model = "NVIDIA H100 PCIe" };
    assert_non_null(strstr(cuda_start_diagnose(&o).remedy, "conf-compute -srs 1"));
    o.model = "NVIDIA H100 80GB HBM3";
    assert_non_null(strstr(cuda_start_diagnose(&o).remedy, "nvidia-fabricmanager"));
}

static void the_state_of_the_host_names_the_cause(void **state)
{
    (void)state;
    struct cuda_observation o = { .code = 999, .uvm_loaded = false };
    assert_string_equal(cuda_start_diagnose(&o).remedy, "run 'sudo modprobe nvidia-uvm'");
    o.code = 802;
    assert_string_equal(cuda_start_diagnose(&o).cause, "the NVLink fabric is not ready");
    o = (struct cuda_observation){ .code = CUDA_NOT_CALLED, .vgpu_host = true };
    assert_string_equal(cuda_start_diagnose(&o).cause, "the vGPU host driver has no CUDA");
    o.code = 0;
    assert_int_equal(cuda_start_diagnose(&o).result, CUDA_START_OK);
}

static void a_failing_check_is_repeated_within_ten_seconds(void **state)
{
    (void)state;
    assert_int_equal(cuda_start_retry_us(1), 2 * CLOCK_SECOND);
    assert_int_equal(cuda_start_retry_us(UINT32_MAX), 10 * CLOCK_SECOND);
}

static void a_crashing_sweep_causes_few_checks(void **state)
{
    (void)state;
    struct cuda_failure_run run = { .gap = 0 };
    int64_t now_us = CLOCK_SECOND;
    int checks = 0;
    assert_true(cuda_failure_run_add(&run, 1, now_us));
    for (int i = 1; i < 47; i++)
        checks += cuda_failure_run_add(&run, 1, now_us += CLOCK_SECOND / 10);
    assert_int_equal(checks, 5); /* of failures 3, 7, 15, 31 and 47 */
    assert_false(cuda_failure_run_add(&run, 1, now_us += 14 * CLOCK_SECOND));
    assert_true(cuda_failure_run_add(&run, 1, now_us += CLOCK_SECOND));
    assert_true(cuda_failure_run_add(&run, 1, now_us += 2 * CLOCK_MINUTE)); /* a new run */
    assert_false(cuda_failure_run_add(&run, 1, now_us));
    assert_true(cuda_failure_run_add(&run, 1, now_us));
}

static void another_program_that_fails_is_checked_at_a_limited_rate(void **state)
{
    (void)state;
    struct cuda_failure_run run = { .gap = 0 };
    for (int i = 0; i < 15; i++)
        (void)cuda_failure_run_add(&run, 1, CLOCK_SECOND);
    assert_true(cuda_failure_run_add(&run, 2, CLOCK_SECOND));
    assert_false(cuda_failure_run_add(&run, 3, CLOCK_SECOND));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_error_without_another_explanation_is_a_failure),
        cmocka_unit_test(a_full_or_busy_gpu_and_a_missing_library_are_unknown),
        cmocka_unit_test(a_refusal_in_a_sandbox_counts_only_if_the_check_has_worked_before),
        cmocka_unit_test(a_refusal_or_a_stub_is_suspect_once_jobs_fail_too),
        cmocka_unit_test(an_idle_gpu_must_not_be_busy),
        cmocka_unit_test(a_pcie_card_is_not_sent_to_fabric_manager),
        cmocka_unit_test(the_state_of_the_host_names_the_cause),
        cmocka_unit_test(a_failing_check_is_repeated_within_ten_seconds),
        cmocka_unit_test(a_crashing_sweep_causes_few_checks),
        cmocka_unit_test(another_program_that_fails_is_checked_at_a_limited_rate),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
