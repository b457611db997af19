#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/cleanup.h"
#include "core/job/config_warning.h"

static void what_is_written_is_read_as_lines(void **state)
{
    (void)state;
    struct remarks r = REMARKS_INIT, copy = REMARKS_INIT;
    AUTO(text) struct text t = TEXT_INIT;
    remarks_add(&r, "one", "%d what?", 1);
    remarks_add(&r, "two", "100%%");
    remarks_add_all(&copy, &r);
    remarks_done(&r);
    assert_int_equal(r.count, 0);
    json_t *j = remarks_to_json(&copy);
    char *text = json_dumps(j, JSON_COMPACT);
    assert_string_equal(text, "[{\"code\":\"one\",\"text\":\"1 what?\"},"
                              "{\"code\":\"two\",\"text\":\"100%\"}]");
    remarks_add_lines(&t, j);
    assert_string_equal(t.buf, "1 what?\n100%\n");
    free(text);
    json_decref(j);
    remarks_done(&copy);
}

static void an_answer_of_another_divvy_may_have_none(void **state)
{
    (void)state;
    AUTO(text) struct text t = TEXT_INIT;
    json_t *odd = json_pack("[s, {s: i}, {s: s}]", "word", "text", 7, "text", "two\nlines");
    remarks_add_lines(&t, NULL);
    remarks_add_lines(&t, odd);
    assert_string_equal(t.buf, "");
    json_decref(odd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_written_is_read_as_lines),
        cmocka_unit_test(an_answer_of_another_divvy_may_have_none),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
