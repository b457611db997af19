#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "supervise/batch_script_source.h"

static void a_plain_shell_script_runs_anywhere(void **state)
{
    (void)state;
    assert_int_equal(script_classify("#!/bin/sh\npython3 train.py $1\n"), SCRIPT_NEEDS_NO_PATH);
    assert_int_equal(script_classify("#!/usr/bin/env -S bash -e\n#SBATCH -t 5\nsrun ./a\n"),
                     SCRIPT_NEEDS_NO_PATH);
}

static void a_script_that_uses_its_name_needs_its_path(void **state)
{
    (void)state;
    assert_int_equal(script_classify("#!/bin/bash\necho \"usage: $0 DATA\"\n"), SCRIPT_NEEDS_NAME);
    assert_int_equal(script_classify("#!/bin/zsh\ncd ${${(%):-%x}:h}\n"), SCRIPT_NEEDS_DIR);
    assert_int_equal(script_classify("#!/bin/bash\ncd \"$(dirname \"$0\")\"\n"), SCRIPT_NEEDS_DIR);
    assert_int_equal(script_classify("#!/bin/sh\ncd \"${0%/*}\"\n"), SCRIPT_NEEDS_DIR);
    assert_int_equal(script_classify("#!/usr/bin/env bash\n. \"${BASH_SOURCE[0]%/*}/lib.sh\"\n"),
                     SCRIPT_NEEDS_DIR);
}

static void other_languages_need_their_directory(void **state)
{
    (void)state;
    assert_int_equal(script_classify("#!/usr/bin/env python3\nimport model\n"), SCRIPT_NEEDS_DIR);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_plain_shell_script_runs_anywhere),
        cmocka_unit_test(a_script_that_uses_its_name_needs_its_path),
        cmocka_unit_test(other_languages_need_their_directory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
