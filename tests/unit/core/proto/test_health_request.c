#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "core/proto/health_request.h"

static int read_order(const char *text, struct health_request *ret, struct err *e)
{
    auto_json json_t *j = NULL;
    if (json_parse(text, strlen(text), "the order", &j, e) < 0)
        fail_msg("%s", e->text);
    return health_request_from_json(j, ret, e);
}

static void a_request_has_an_action_and_gpus(void **state)
{
    (void)state;
    struct err e = ERR_INIT;
    struct health_request o;
    assert_int_equal(read_order("{\"action\": \"clear\", \"gpus\": [0, 3]}", &o, &e), 0);
    assert_int_equal(o.action, HEALTH_CLEAR);
    assert_int_equal(o.count, 2);
    assert_int_equal(o.gpus[1], 3);
    assert_int_equal(read_order("{\"action\": \"out\", \"gpus\": [1]}", &o, &e), 0);
    assert_int_equal(o.action, HEALTH_QUARANTINE);
}

static void refused(const char *text, const char *said)
{
    struct err e = ERR_INIT;
    struct health_request o;
    if (read_order(text, &o, &e) == 0 || !strstr(e.text, said))
        fail_msg("%s: %s", text, e.text);
}

static void errors_name_the_field(void **state)
{
    (void)state;
    refused("{}", "action");
    refused("{\"action\": \"heal\", \"gpus\": [0]}", "heal");
    refused("{\"action\": \"clear\"}", "gpus");
    refused("{\"action\": \"clear\", \"gpus\": []}", "is empty");
    refused("{\"action\": \"clear\", \"gpus\": [-1]}", "GPU numbers");
    refused("{\"action\": \"clear\", \"gpus\": [\"gpu0\"]}", "GPU numbers");
    refused("{\"action\": \"clear\", \"gpus\": [0], \"why\": 1}", "why");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_request_has_an_action_and_gpus),
        cmocka_unit_test(errors_name_the_field),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
