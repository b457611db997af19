#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "base/cleanup.h"
#include "lib/random.h"
#include "core/metrics/prometheus.h"

static void a_family_has_its_head_once_and_rows(void **state)
{
    (void)state;
    AUTO(text) struct text page = TEXT_INIT;
    AUTO(text) struct text labels = TEXT_INIT;
    struct metrics m = { .page = &page };
    metrics_label_u64(&labels, "gpu", 0);
    metrics_label(&labels, "user", "alice");
    metrics_family(&m, "divvy_jobs", METRICS_GAUGE, "Jobs that have not ended.");
    metrics_row_u64(&m, labels.buf, 3);
    metrics_row(&m, "", 0.25);
    metrics_family(&m, "divvy_empty", METRICS_COUNTER, "Nothing.");
    metrics_family(&m, "DCGM_FI_DEV_POWER_USAGE", METRICS_COUNTER, "Power draw (in W).");
    metrics_row_fixed(&m, "", 98.123);
    assert_string_equal(page.buf, "# HELP divvy_jobs Jobs that have not ended.\n"
                                  "# TYPE divvy_jobs gauge\n"
                                  "divvy_jobs{gpu=\"0\",user=\"alice\"} 3\n"
                                  "divvy_jobs 0.25\n"
                                  "# HELP DCGM_FI_DEV_POWER_USAGE Power draw (in W).\n"
                                  "# TYPE DCGM_FI_DEV_POWER_USAGE counter\n"
                                  "DCGM_FI_DEV_POWER_USAGE 98.123000\n");
}

static void assert_written(double value, const char *word)
{
    AUTO(text) struct text page = TEXT_INIT;
    struct metrics m = { .page = &page };
    metrics_family(&m, "x", METRICS_GAUGE, "X");
    metrics_row(&m, "", value);
    const char *row = strstr(page.buf, "\nx ");
    assert_non_null(row);
    assert_int_equal(strncmp(row + 3, word, strlen(word)), 0);
    assert_string_equal(row + 3 + strlen(word), "\n");
}

static void numbers_are_short_and_exact(void **state)
{
    (void)state;
    assert_written(0, "0");
    assert_written(-0.5, "-0.5");
    assert_written(0.1, "0.1");
    assert_written(1.0 / 3, "0.3333333333333333");
    assert_written(1735689600, "1735689600"); /* a time keeps its seconds */
    assert_written(1e300, "1e+300");
    assert_written(INFINITY, "+Inf");
    assert_written(-INFINITY, "-Inf");
    assert_written(NAN, "NaN");
}

static void a_histogram_counts_up(void **state)
{
    (void)state;
    AUTO(text) struct text page = TEXT_INIT;
    struct metrics m = { .page = &page };
    metrics_family(&m, "wait_seconds", METRICS_HISTOGRAM, "Waits.");
    metrics_histogram(&m, "a=\"b\"", (double[]){ 0.5, 60 }, (uint64_t[]){ 1, 0, 2 }, 2, 300.5);
    assert_string_equal(page.buf, "# HELP wait_seconds Waits.\n"
                                  "# TYPE wait_seconds histogram\n"
                                  "wait_seconds_bucket{a=\"b\",le=\"0.5\"} 1\n"
                                  "wait_seconds_bucket{a=\"b\",le=\"60\"} 1\n"
                                  "wait_seconds_bucket{a=\"b\",le=\"+Inf\"} 3\n"
                                  "wait_seconds_sum{a=\"b\"} 300.5\n"
                                  "wait_seconds_count{a=\"b\"} 3\n");
}

static void names_are_what_prometheus_takes(void **state)
{
    (void)state;
    assert_true(metrics_is_name("DCGM_FI_DEV_GPU_TEMP"));
    assert_true(metrics_is_name("a:b1"));
    assert_false(metrics_is_name(""));
    assert_false(metrics_is_name("1a"));
    assert_false(metrics_is_name("a-b"));
    assert_false(metrics_is_name("a b"));
}

static void assert_label(const char *value, const char *written)
{
    AUTO(text) struct text labels = TEXT_INIT;
    AUTO(text) struct text want = TEXT_INIT;
    metrics_label(&labels, "l", value);
    text_addf(&want, "l=\"%s\"", written);
    assert_string_equal(labels.buf, want.buf);
}

static void whatever_a_label_has_inside_the_page_stays_readable(void **state)
{
    (void)state;
    assert_label("", "");
    assert_label("Zoë {a=\"b\"} \\n", "Zoë {a=\\\"b\\\"} \\\\n");
    assert_label("two\nlines", "two\\nlines");
    assert_label("a\tb\xff", "a\xef\xbf\xbd"
                             "b\xef\xbf\xbd");
    assert_label("cut \xc3", "cut \xef\xbf\xbd");
}

/* ---- any bytes ---- */

/* Parses one label value as Prometheus does, and returns its end. */
static const char *read_value(const char *s, struct text *ret)
{
    for (; *s != '"'; s++) {
        bool escaped = *s == '\\';
        s += escaped;
        assert_true(*s != '\0' && *s != '\n');
        assert_true(!escaped || strchr("\\\"n", *s));
        text_addn(ret, escaped && *s == 'n' ? "\n" : s, 1);
    }
    return s;
}

static void any_bytes_come_back_as_text(void **state)
{
    (void)state;
    static const char bytes[] = "ab\"\\\n{},= \t\x01\x7f\xc3\xbc\xff\xe2\x82\xac\xf0";
    struct dice d = dice_new(1);
    for (int round = 0; round < 20000; round++) {
        AUTO(text) struct text labels = TEXT_INIT;
        AUTO(text) struct text back = TEXT_INIT;
        char value[17] = "";
        size_t len = dice_below(&d, sizeof value);
        for (size_t i = 0; i < len; i++)
            value[i] = bytes[dice_below(&d, sizeof bytes - 1)];
        metrics_label(&labels, "l", value);
        assert_true(text_is_utf8(labels.buf));
        const char *end = read_value(labels.buf + 3, &back);
        assert_string_equal(end, "\"");
        const char *b = back.buf;
        for (const char *v = value; *v;) {
            size_t n = *v == '\n' ? 1 : text_character(v);
            assert_memory_equal(b, n ? v : "\xef\xbf\xbd", n ? n : 3);
            b += n ? n : 3;
            v += n ? n : 1;
        }
        assert_string_equal(b, "");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_family_has_its_head_once_and_rows),
        cmocka_unit_test(numbers_are_short_and_exact),
        cmocka_unit_test(a_histogram_counts_up),
        cmocka_unit_test(names_are_what_prometheus_takes),
        cmocka_unit_test(whatever_a_label_has_inside_the_page_stays_readable),
        cmocka_unit_test(any_bytes_come_back_as_text),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
