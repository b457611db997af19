#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "supervise/batch_script.h"

static void a_plain_shell_script_runs_anywhere(void **state)
{
    (void)state;
    assert_int_equal(script_needs("#!/bin/sh\npython3 train.py $1\n"), SCRIPT_ANYWHERE);
    assert_int_equal(script_needs("#!/usr/bin/env -S bash -e\n#SBATCH -t 5\nsrun ./a\n"),
                     SCRIPT_ANYWHERE);
}

static void one_that_uses_its_name_needs_it(void **state)
{
    (void)state;
    assert_int_equal(script_needs("#!/bin/bash\necho \"usage: $0 DATA\"\n"), SCRIPT_NAMED);
    assert_int_equal(script_needs("#!/bin/bash\ncd \"$(dirname \"$0\")\"\n"), SCRIPT_BESIDE);
    assert_int_equal(script_needs("#!/bin/sh\ncd \"${0%/*}\"\n"), SCRIPT_BESIDE);
    assert_int_equal(script_needs("#!/usr/bin/env bash\n. \"${BASH_SOURCE[0]%/*}/lib.sh\"\n"),
                     SCRIPT_BESIDE);
}

static void other_languages_look_beside_themselves(void **state)
{
    (void)state;
    assert_int_equal(script_needs("#!/usr/bin/env python3\nimport model\n"), SCRIPT_BESIDE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_plain_shell_script_runs_anywhere),
        cmocka_unit_test(one_that_uses_its_name_needs_it),
        cmocka_unit_test(other_languages_look_beside_themselves),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
