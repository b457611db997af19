#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "core/service/service_view.h"

static void fill(struct service_view *v)
{
    *v = (struct service_view){ .name = "chat",
                                .user = "alice",
                                .request = { .kind = REQUEST_GPUS, .count = 1 },
                                .state = SERVICE_DEGRADED,
                                .wanted = 2,
                                .ready = 1,
                                .next_wall_us = 5,
                                .directory = "/run/chat",
                                .endpoint = { .address = "::1", .port = 8000, .held = 3 },
                                .reason = "private",
                                .spec = json_pack("{ss}", "name", "private") };
    *service_view_add_replica(v) = (struct replica_view){
        .number = 1, .state = REPLICA_READY, .job = 7, .port = 20000, .socket = "/private"
    };
    *service_view_add_replica(v) =
        (struct replica_view){ .number = 2, .state = REPLICA_BACKOFF, .reason = "private" };
}

static void a_view_survives_json(void **state)
{
    (void)state;
    AUTO(service_view) struct service_view v = { 0 }, read = { .replicas = NULL };
    fill(&v);
    auto_json json_t *first = service_view_to_json(&v, true);
    assert_int_equal(service_view_from_json(first, &read, NULL), 0);
    auto_json json_t *second = service_view_to_json(&read, true);
    assert_true(json_equal(first, second));
    assert_string_equal(read.replicas[1].reason, "private");
}

static void others_see_no_spec_reason_or_address(void **state)
{
    (void)state;
    AUTO(service_view) struct service_view v = { 0 };
    fill(&v);
    auto_json json_t *j = service_view_to_json(&v, false);
    auto_free char *text = json_dumps(j, 0);
    assert_non_null(strstr(text, "backoff"));
    assert_null(strstr(text, "private"));
    assert_null(strstr(text, "20000"));
}

static void states_and_keys_of_a_later_release_are_accepted(void **state)
{
    (void)state;
    AUTO(service_view) struct service_view v = { 0 }, read = { .replicas = NULL };
    fill(&v);
    auto_json json_t *j = service_view_to_json(&v, true);
    json_put_text(j, "state", "paused");
    json_put_text(j, "colour", "red");
    json_put_text(json_array_get(json_object_get(j, "replicas"), 0), "state", "paused");
    assert_int_equal(service_view_from_json(j, &read, NULL), 0);
    assert_int_equal(read.state, SERVICE_UNKNOWN);
    assert_int_equal(read.replicas[0].state, REPLICA_UNKNOWN);
}

static void only_placeholders_are_expanded(void **state)
{
    (void)state;
    auto_free char *s =
        service_expand("{socket} {dir}/a {port}:{port+9} {port+10} {\"port\":1} {port", "/r/s", 20);
    assert_string_equal(s, "/r/s /r/a 20:29 {port+10} {\"port\":1} {port");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_view_survives_json),
        cmocka_unit_test(others_see_no_spec_reason_or_address),
        cmocka_unit_test(states_and_keys_of_a_later_release_are_accepted),
        cmocka_unit_test(only_placeholders_are_expanded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
