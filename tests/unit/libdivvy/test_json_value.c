/* libdivvy/divvy.h: extracting values from JSON, and rejecting invalid JSON. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "libdivvy/divvy.h"

static const char lease[] =
    " {\"id\": 7, \"until\": null, \"parts\": [{\"uuid\": \"MIG-1\", \"units\": [1, 2]},\n"
    "  {\"uuid\": \"MIG-2\"}], \"overdue\" : false, \"share\": -1.5e+3, \"\": 1, \"a\\u002eb\": 2} "
    "\n";

static void assert_value(const char *json, const char *path, const char *expected)
{
    char buf[256];
    assert_int_equal(divvy_value(json, path, buf, sizeof buf), strlen(expected));
    assert_string_equal(buf, expected);
}

static void assert_no_value(const char *json, const char *path, int code)
{
    char buf[256] = "as before";
    assert_int_equal(divvy_value(json, path, buf, sizeof buf), code);
    assert_string_equal(buf, "as before");
}

static void values_are_found_by_path(void **state)
{
    (void)state;
    assert_value(lease, "id", "7");
    assert_value(lease, "parts.0.uuid", "MIG-1");
    assert_value(lease, "parts.1.uuid", "MIG-2");
    assert_value(lease, "parts.0.units", "[1, 2]");
    assert_value(lease, "parts.0.units.1", "2");
    assert_value(lease, "overdue", "false");
    assert_value(lease, "share", "-1.5e+3");
    assert_value("[[[\"x\"]]]", "0.0.0", "x");
    assert_value(" \"whole\" ", "", "whole");
    assert_value("{}", "", "{}");
    assert_value("{\"a\": \"\"}", "a", "");
    assert_value("[0,1,2,3,4,5,6,7,8,9,10,11]", "11", "11");
}

static void missing_and_null_are_distinguished(void **state)
{
    (void)state;
    static const char *const missing[] = { "i",         "idx",        "parts.2",        "parts.00",
                                           "parts.-1",  "parts.uuid", "parts.0.uuid.0", "id.0",
                                           "until.any", "a.b",        "parts.0 ",       "PARTS" };
    for (size_t i = 0; i < sizeof missing / sizeof *missing; i++)
        assert_no_value(lease, missing[i], -ENOENT);
    assert_no_value(lease, "until", -ENODATA);
    assert_no_value("null", "", -ENODATA);
    assert_value("{\"a\": \"null\"}", "a", "null");
}

static void the_last_of_one_name_counts(void **state)
{
    (void)state;
    assert_value("{\"a\": 1, \"a\": 2}", "a", "2");
    assert_no_value("{\"a\": {\"b\": 1}, \"a\": {}}", "a.b", -ENOENT);
    assert_value("{\"a\": 1, \"\\u0061\": 2}", "a", "2");
}

static void strings_lose_their_escapes(void **state)
{
    (void)state;
    assert_value("\"\\\"\\\\\\/\\b\\f\\n\\r\\t\"", "", "\"\\/\b\f\n\r\t");
    assert_value("\"\\u0041\\u00e9\\u20AC\"", "", "A\xc3\xa9\xe2\x82\xac");
    assert_value("\"\\ud83d\\uDE00 \\uD800\\udc00\\udbff\\udfff\"", "",
                 "\xf0\x9f\x98\x80 \xf0\x90\x80\x80\xf4\x8f\xbf\xbf");
    assert_value("{\"caf\\u00e9\": 1}", "caf\xc3\xa9", "1");
    assert_value("{\"caf\xc3\xa9\": [\"\\n\"]}", "caf\xc3\xa9", "[\"\\n\"]");
}

static void invalid_json_is_refused(void **state)
{
    (void)state;
    static const char *const bad[] = {
        "", " ", "{", "}", "[", "[1", "[1,]", "[1 2]", "{\"a\"}", "{\"a\":}", "{\"a\":1,}", "{a:1}",
        "{1:1}", "{\"a\":1", "{\"a\" 1}", "'a'", "1 2", "{} x", "tru", "True", "nul", "truefalse",
        /* numbers */
        "01", "-", "+1", "1.", ".5", "1e", "1e+", "0x1", "NaN", "-Infinity", "--1",
        /* strings */
        "\"", "\"a", "\"\\\"", "\"\\x\"", "\"\\", "\"\n\"", "\"\x1f\"", "\"\\u12\"", "\"\\u123g\"",
        "\"\\u0000\"", "\"\\ud800\"", "\"\\ud800\\u0041\"", "\"\\ud800x\"", "\"\\udc00\"",
        "\"\\ud800\\ud800\"",
        /* UTF-8: a lone byte, truncated, overlong, a surrogate, out of range */
        "\"\x80\"", "\"\xc3\"", "\"\xe2\x82\"", "\"\xf0\x9f\x98\"", "\"\xc0\x80\"", "\"\xc1\xbf\"",
        "\"\xe0\x80\x80\"", "\"\xf0\x80\x80\x80\"", "\"\xed\xa0\x80\"", "\"\xf4\x90\x80\x80\"",
        "\"\xff\"", "\"\xc3"
    };
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        assert_no_value(bad[i], "", -EINVAL);
        assert_no_value(bad[i], "a", -EINVAL);
    }
    assert_no_value("{\"a\": 1, \"b\": x}", "a", -EINVAL); /* also after the requested value */
    assert_no_value(NULL, "a", -EINVAL);
}

static void a_path_has_names(void **state)
{
    (void)state;
    static const char *const bad[] = { ".", ".id", "id.", "parts..0", "parts.0." };
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_no_value(lease, bad[i], -EINVAL);
}

static void depth_has_a_limit(void **state)
{
    (void)state;
    char deep[2 * DIVVY_DEPTH_MAX + 3] = "";
    memset(deep, '[', DIVVY_DEPTH_MAX);
    memset(deep + DIVVY_DEPTH_MAX, ']', DIVVY_DEPTH_MAX);
    assert_value(deep, "", deep);
    memset(deep, '[', DIVVY_DEPTH_MAX + 1);
    memset(deep + DIVVY_DEPTH_MAX + 1, ']', DIVVY_DEPTH_MAX + 1);
    assert_no_value(deep, "", -EINVAL);
}

/* The buffer on the heap, so that a sanitizer sees one byte too far. */
static void assert_cut(const char *json, size_t size, int code, const char *kept)
{
    char *buf = malloc(size);
    assert_non_null(buf);
    assert_int_equal(divvy_value(json, "", buf, size), code);
    assert_string_equal(buf, kept);
    free(buf);
}

static void a_buffer_that_is_too_small_has_the_beginning(void **state)
{
    (void)state;
    assert_cut("\"MIG-1\"", 6, 5, "MIG-1");
    assert_cut("\"MIG-1\"", 5, -ENOSPC, "MIG-");
    assert_cut("\"MIG-1\"", 1, -ENOSPC, "");
    assert_cut("12345", 3, -ENOSPC, "12");
    assert_cut("\"a\xe2\x82\xac z\"", 4, -ENOSPC,
               "a"); /* no partial character, and nothing after it */
    assert_cut("\"a\\u20acz\"", 5, -ENOSPC, "a\xe2\x82\xac");
    assert_cut("[\"\xe2\x82\xac\"]", 4, -ENOSPC, "[\"");
    char none = 'x';
    assert_int_equal(divvy_value("1", "", &none, 0), -ENOSPC);
    assert_int_equal(none, 'x');
    assert_int_equal(divvy_value("\"a\\u20acz\"", "", NULL, 0), 5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(values_are_found_by_path),
        cmocka_unit_test(missing_and_null_are_distinguished),
        cmocka_unit_test(the_last_of_one_name_counts),
        cmocka_unit_test(strings_lose_their_escapes),
        cmocka_unit_test(invalid_json_is_refused),
        cmocka_unit_test(a_path_has_names),
        cmocka_unit_test(depth_has_a_limit),
        cmocka_unit_test(a_buffer_that_is_too_small_has_the_beginning),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
