#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "slurm/client/submit_command.h"

#define WORDS(...) ((char **)(const char *[]){ __VA_ARGS__, NULL })

static char *joined(char *const *words)
{
    struct text t = TEXT_INIT;
    for (; *words; words++)
        text_addf(&t, "%s%s", t.len ? "|" : "", *words);
    return text_take(&t);
}

static void amounts_are_rounded_up_and_the_command_is_quoted(void **state)
{
    AUTO(slurm_command) struct slurm_command c = { NULL };
    struct job_spec s = { .name = "a $(b)",
                          .limit_us = 61 * CLOCK_SECOND,
                          .cpu_milli = 1500,
                          .mem_bytes = (1 << 20) + 1,
                          .begin_wall_us = 2000000 * CLOCK_SECOND,
                          .hold = JOB_HOLD_USER,
                          .argv = WORDS("echo", "it's; $HOME", ":"),
                          .cwd = "/h",
                          .output = "/h/divvy-%j.out",
                          .dependency = "afterok:4" };
    (void)state;
    assert_int_equal(slurm_command_make(&s, "vram:8", WORDS("A=1"), &c, NULL), 0);
    auto_free char *argv = joined(c.argv);
    assert_string_equal(argv, "sbatch|--gres=vram:8|--dependency=afterok:4|--time=2|"
                              "--begin=uts2000000|--cpus-per-task=2|--mem=2M|--hold|--parsable|"
                              "--kill-on-invalid-dep=yes|--open-mode=append|"
                              "--output=/h/divvy-%j.out|--job-name=a $(b)|--chdir=/h|/dev/fd/0");
    assert_string_equal(c.script, "#!/bin/bash -p\nDIVVY_JOB_ID=${SLURM_JOB_ID} exec -- echo "
                                  "'it'\\''s; $HOME' :\n");
}

static void a_script_changes_only_in_its_first_line(void **state)
{
    static const char *const cases[][2] = {
        { "#!/bin/sh\nid\n", " /bin/sh\nid\n" },
        { "#! /usr/bin/env  python3 \nid", " /usr/bin/env python3\nid" },
        { "#!/usr/bin/env -S a 'b' $c", " /usr/bin/env '-S a \\'b\\' $c'" },
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        AUTO(slurm_command) struct slurm_command c = { NULL };
        struct job_spec s = { .argv = WORDS("a.sh", "--x"), .script = cases[i][0] };
        assert_int_equal(slurm_command_make(&s, "", WORDS("A=1"), &c, NULL), 0);
        auto_free char *argv = joined(c.argv);
        auto_free char *script =
            text_fmt("#!/usr/bin/env -S DIVVY_JOB_ID=${SLURM_JOB_ID}%s", cases[i][1]);
        assert_string_equal(c.script, script);
        assert_string_equal(argv, "sbatch|--parsable|/dev/fd/0|--x");
    }
}

static void a_job_does_not_inherit_the_job_that_submits_it(void **state)
{
    AUTO(slurm_command) struct slurm_command c = { NULL };
    struct job_spec s = { .argv = WORDS("id"),
                          .array = "3-9:2",
                          .env = WORDS("A=1", "SLURM_JOB_ID=4", "DIVVY_ARRAY_INDEX=1",
                                       "CUDA_VISIBLE_DEVICES=0", "DIVVY_MAIL_TYPE=END") };
    (void)state;
    assert_int_equal(slurm_command_make(&s, "", WORDS("B=2", "SLURM_CONF=/c"), &c, NULL), 0);
    auto_free char *env = joined(c.env), *argv = joined(c.argv);
    assert_string_equal(env, "A=1|SLURM_CONF=/c|PYTHONUNBUFFERED=1|DIVVY_TASK_ID=0|"
                             "DIVVY_ARRAY_COUNT=4|DIVVY_ARRAY_MIN=3|DIVVY_ARRAY_MAX=9");
    assert_non_null(strstr(argv, "|--mail-type=END|"));
}

static void what_slurm_cannot_do_is_refused(void **state)
{
    const struct job_spec cases[] = {
        { .request = { REQUEST_SLICES, 2, "1g.10gb" } },
        { .argv = WORDS("a.sh"), .script = "#!/bin/sh\n", .warning = { .signal = 10 } },
        { .argv = WORDS("a.sh", ":"), .script = "#!/bin/sh\n" },
        { .output = "/a\\b/divvy-%j.out" },
    };
    struct err e = ERR_INIT;
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_int_equal(slurm_command_check(&cases[i], NULL), -EINVAL);
    assert_int_equal(slurm_command_check_option("a-future-option", &e), -EINVAL);
    assert_string_equal(e.text, "--a-future-option has no equivalent on a Slurm cluster");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(amounts_are_rounded_up_and_the_command_is_quoted),
        cmocka_unit_test(a_script_changes_only_in_its_first_line),
        cmocka_unit_test(a_job_does_not_inherit_the_job_that_submits_it),
        cmocka_unit_test(what_slurm_cannot_do_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
