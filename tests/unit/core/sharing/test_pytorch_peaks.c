#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/sharing/pytorch_peaks.h"

#define MIB (UINT64_C(1) << 20)

static uint64_t need_mib(size_t processes, uint64_t tensors_mib, uint64_t reserved_mib,
                         uint64_t sampled_mib)
{
    struct pytorch_peak peaks[PYTORCH_PEAKS_MAX];
    for (size_t i = 0; i < PYTORCH_PEAKS_MAX; i++)
        peaks[i] = (struct pytorch_peak){ tensors_mib, reserved_mib };
    return pytorch_peaks_need(peaks, processes, sampled_mib * MIB) / MIB;
}

static void the_cache_does_not_count_but_other_memory_does(void **state)
{
    (void)state;
    assert_int_equal(need_mib(1, 4000, 20000, 20300), 4600 + 512);
    assert_int_equal(need_mib(1, 4000, 20000, 23000), 4600 + 3000);
    assert_int_equal(need_mib(1, 4000, 4100, 4700), 4700);
}

static void a_peak_between_samples_counts(void **state)
{
    (void)state;
    assert_int_equal(need_mib(1, 8000, 8000, 2000), 8512);
    assert_int_equal(need_mib(1, 8000, 8000, 0), 0);
}

static void processes_add_up_only_as_far_as_they_were_seen_together(void **state)
{
    (void)state;
    assert_int_equal(need_mib(3, 2000, 6000, 19000), 3 * (2300 + 512));
    assert_int_equal(need_mib(3, 2000, 2000, 2600), 2600);
}

static void a_bad_report_is_ignored(void **state)
{
    (void)state;
    assert_int_equal(need_mib(0, 0, 0, 9000), 9000);
    assert_int_equal(need_mib(1, 1, 900000000, 9000), 9000);
    assert_int_equal(need_mib(1, UINT64_MAX, 1, 9000), 9000);
    assert_int_equal(need_mib(PYTORCH_PEAKS_MAX, 20000, 20000, 9000), 9000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_cache_does_not_count_but_other_memory_does),
        cmocka_unit_test(a_peak_between_samples_counts),
        cmocka_unit_test(processes_add_up_only_as_far_as_they_were_seen_together),
        cmocka_unit_test(a_bad_report_is_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
