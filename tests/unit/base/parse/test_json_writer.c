/* json_writer.h, with jansson as the reference. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/parse/json_fields.h"
#include "base/parse/json_writer.h"

static void test_the_output_is_that_of_jansson(void **state)
{
    (void)state;
    auto_json json_t *json =
        json_loads("{\"\": [0, -1, 10, 9223372036854775807, -9223372036854775808, 0.1, 1e300, 2.0],"
                   " \"a\\\"b\": [[], {}, [[null]], {\"t\": true, \"f\": false}],"
                   " \"\\u884c\": [\"\", \"a/b ~\", \"\\\\\", \"\\n\\u001b\", \"\\u007f\", "
                   "\"a\\u0000b\", \"\\ud83d\\ude00\"]}",
                   JSON_ALLOW_NUL, NULL);
    assert_non_null(json);
    auto_free char *expected = json_dumps(json, JSON_COMPACT);
    auto_free char *written = json_write_compact(json);
    assert_string_equal(written, expected);
}

static void test_invalid_text_gives_null(void **state)
{
    (void)state;
    auto_json json_t *value = json_pack("[[o]]", json_string_nocheck("\xff"));
    auto_json json_t *key = json_object();
    json_put(key, "\xff", json_null());
    assert_null(json_write_compact(value));
    assert_null(json_write_compact(key));
    assert_null(json_write_compact(NULL));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_output_is_that_of_jansson),
        cmocka_unit_test(test_invalid_text_gives_null),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
