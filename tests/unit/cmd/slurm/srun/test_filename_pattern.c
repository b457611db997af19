#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "cmd/slurm/srun/filename_pattern.h"

static const struct srun_pattern_values names = { .job = 43,
                                                  .array = 41,
                                                  .index = 2,
                                                  .step = 5,
                                                  .process = 7,
                                                  .host = "node1",
                                                  .user = "ann",
                                                  .name = "sweep" };

static void check(const char *words, const char *path)
{
    auto_free char *got = srun_expand_pattern(words, &names);
    assert_string_equal(got, path);
}

static void each_specifier_is_expanded(void **state)
{
    (void)state;
    check("log/%A_%a_%t_log.out", "log/41_2_7_log.out");
    check("%j %J %s %n", "43 43.5 5 0");
    check("%x-%N-%u", "sweep-node1-ann");
    check("100%%", "100%");
}

static void numbers_have_a_width(void **state)
{
    (void)state;
    check("%3t.%2a", "007.02");
    check("%99t", "0000000007");
}

static void unknown_specifiers_are_literal(void **state)
{
    (void)state;
    check("%q %3q %", "%q %3q %");
    check("%3", "%3");
    check("100\\%-%j", "100%-%j"); /* as Slurm 22.05 does */
}

static void special_values_are_not_file_names(void **state)
{
    (void)state;
    assert_null(srun_pattern_for_task(NULL, 0));
    assert_null(srun_pattern_for_task("all", 1));
    assert_string_equal(srun_pattern_for_task("none", 1), "/dev/null");
    assert_string_equal(srun_pattern_for_task("1", 0), "/dev/null");
    assert_null(srun_pattern_for_task("1", 1));
    assert_string_equal(srun_pattern_for_task("1.log", 1), "1.log");
    assert_true(srun_pattern_has_step("a-%2s"));
    assert_false(srun_pattern_has_step("a-%%s-%j"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_specifier_is_expanded),
        cmocka_unit_test(numbers_have_a_width),
        cmocka_unit_test(unknown_specifiers_are_literal),
        cmocka_unit_test(special_values_are_not_file_names),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
