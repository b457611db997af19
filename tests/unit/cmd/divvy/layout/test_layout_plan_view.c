/* cmd/divvy/layout/layout.h: the lines of `divvy status` about persistent layouts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cmd/divvy/layout/layout.h"

static void expect(const struct layout_view_kept *kept, const char *wanted)
{
    AUTO(text) struct text t = TEXT_INIT;
    layout_add_restore(&t, kept);
    assert_string_equal(t.buf, wanted);
}

static void a_gpu_without_its_layout_is_reported_with_the_reason(void **state)
{
    (void)state;
    expect(&(struct layout_view_kept){ .gpu = 0, .restoring = true },
           "gpu0 does not have its layout back yet\n");
    expect(&(struct layout_view_kept){ .gpu = 1, .restoring = true, .error = "it is in use" },
           "gpu1 does not have its layout back yet: it is in use\n");
    expect(&(struct layout_view_kept){ .gpu = 1, .error = "it has no MIG" },
           "gpu1 does not have its layout back: it has no MIG\n");
}

static void a_gpu_with_its_layout_is_not_reported(void **state)
{
    (void)state;
    expect(&(struct layout_view_kept){ .gpu = 0 }, "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_gpu_without_its_layout_is_reported_with_the_reason),
        cmocka_unit_test(a_gpu_with_its_layout_is_not_reported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
