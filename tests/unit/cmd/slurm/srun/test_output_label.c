#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <fcntl.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "cmd/slurm/srun/output_label.h"

struct scene {
    struct label label;
    int into;
    FILE *out;
};

static void begin(struct scene *s, uint32_t number, uint32_t count)
{
    s->out = tmpfile();
    assert_non_null(s->out);
    assert_int_equal(label_open(&s->label, number, count, fileno(s->out), &s->into, NULL), 0);
}

static void writes(struct scene *s, const char *words)
{
    assert_int_equal(write(s->into, words, strlen(words)), strlen(words));
    label_forward(&s->label);
}

static void shows(struct scene *s, const char *words)
{
    char buf[256] = "";
    ssize_t n = pread(fileno(s->out), buf, sizeof buf - 1, 0);
    assert_true(n >= 0);
    assert_string_equal(buf, words);
}

static void end(struct scene *s)
{
    (void)close(s->into);
    label_done(&s->label);
}

static void only_complete_lines_are_forwarded(void **state)
{
    (void)state;
    struct scene s;
    begin(&s, 3, 12);
    writes(&s, "one\ntw");
    shows(&s, " 3: one\n");
    writes(&s, "o\n\n");
    shows(&s, " 3: one\n 3: two\n 3: \n");
    end(&s);
    shows(&s, " 3: one\n 3: two\n 3: \n");
    (void)fclose(s.out);
}

static void the_last_line_gets_a_newline(void **state)
{
    (void)state;
    struct scene s;
    begin(&s, 0, 1);
    writes(&s, "no end");
    shows(&s, "");
    end(&s);
    shows(&s, "0: no end\n");
    (void)fclose(s.out);
}

static uint64_t left_in_pipe(const struct scene *s)
{
    int n = 0;
    assert_int_equal(ioctl(s->label.from, FIONREAD, &n), 0);
    return (uint64_t)n;
}

/* A task that writes continuously must not starve other tasks or signal handling. */
static void one_call_forwards_a_limited_amount(void **state)
{
    (void)state;
    struct scene s;
    static char lines[3 * LABEL_FORWARD_MAX];
    begin(&s, 0, 1);
    assert_true(fcntl(s.into, F_SETPIPE_SZ, sizeof lines) >= (int)sizeof lines);
    memset(lines, '\n', sizeof lines);
    assert_int_equal(write(s.into, lines, sizeof lines), sizeof lines);
    label_forward(&s.label);
    assert_int_equal(left_in_pipe(&s), 2 * LABEL_FORWARD_MAX);
    end(&s); /* flushes the rest */
    assert_int_equal(lseek(fileno(s.out), 0, SEEK_END), (off_t)(4 * sizeof lines));
    (void)fclose(s.out);
}

static void an_open_write_end_does_not_block_closing(void **state)
{
    (void)state;
    struct scene s;
    begin(&s, 1, 10);
    writes(&s, "x\n");
    label_done(&s.label); /* `into` is open: a child of the process */
    shows(&s, "1: x\n");
    (void)close(s.into);
    (void)fclose(s.out);
}

static void an_overlong_line_is_split(void **state)
{
    (void)state;
    struct scene s;
    auto_free char *long_line = mem_new(LABEL_LINE_MAX / 2 + 1);
    memset(long_line, 'a', LABEL_LINE_MAX / 2);
    begin(&s, 0, 2);
    writes(&s, long_line);
    writes(&s, long_line);
    assert_int_equal(lseek(fileno(s.out), 0, SEEK_END), LABEL_LINE_MAX + 4);
    end(&s);
    assert_int_equal(lseek(fileno(s.out), 0, SEEK_END), LABEL_LINE_MAX + 4);
    (void)fclose(s.out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_complete_lines_are_forwarded),
        cmocka_unit_test(the_last_line_gets_a_newline),
        cmocka_unit_test(one_call_forwards_a_limited_amount),
        cmocka_unit_test(an_open_write_end_does_not_block_closing),
        cmocka_unit_test(an_overlong_line_is_split),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
