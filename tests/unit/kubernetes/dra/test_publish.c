/* Publishing ResourceSlices to an API server that has other writers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "kubernetes/dra/publish.h"

/* ---- the API server ---- */

static struct {
    apiserver_event_fn *news;
    void *listener;
    apiserver_response_fn *told; /* NULL: no request is pending */
    void *asker;
    char method[8];
    json_t *body;
} api;

struct apiserver_watch *apiserver_watch_start(struct apiserver *a, const char *path,
                                              apiserver_event_fn *news, void *arg)
{
    (void)a, (void)path;
    api.news = news;
    api.listener = arg;
    return NULL;
}

void apiserver_watch_stop(struct apiserver_watch *w)
{
    (void)w;
}

void apiserver_cancel(struct apiserver_call *c)
{
    (void)c;
}

struct apiserver_call *apiserver_request(struct apiserver *a, const char *method, const char *path,
                                         const json_t *body, apiserver_response_fn *told, void *arg)
{
    (void)a, (void)path;
    assert_null(api.told);
    text_fit(api.method, sizeof api.method, method);
    json_decref(api.body);
    api.body = body ? json_deep_copy(body) : NULL;
    api.told = told;
    api.asker = arg;
    return (struct apiserver_call *)&api; /* an opaque handle */
}

/* Executes the request, and responds with the object that was sent. */
static void answer(const char *method)
{
    apiserver_response_fn *told = api.told;
    auto_json json_t *kept = json_incref(api.body);
    assert_non_null(told);
    assert_string_equal(api.method, method);
    api.told = NULL;
    told(api.asker, 0, kept, "");
}

/* ---- the driver ---- */

static void known(void *arg)
{
    (void)arg;
}

static bool serves(void *arg)
{
    (void)arg;
    return true;
}

/* Two nodes of the same name would delete each other's objects forever, and overload the server. */
static void test_deleted_objects_are_recreated_with_a_delay(void **state)
{
    (void)state;
    struct loop loop;
    const struct publisher_callbacks user = { .known = known, .serves = serves };
    assert_int_equal(loop_open(&loop, NULL), 0);
    struct publisher *p = publish_new(&loop, NULL, "n1", false, &user);
    answer("GET");  /* the node */
    answer("POST"); /* the sample */
    api.news(api.listener, APISERVER_LIST_END, NULL);
    publish_set(p, json_pack("[{s:{s:s,s:{s:s}},s:{s:{s:s}}}]", "metadata", "name", "gpu0",
                             "annotations", "gpu.divvy/sum", "1", "spec", "pool", "name", "gpu0"));
    for (int i = 0; i < 2; i++) {
        answer("POST");
        assert_true(publish_is_done(p));
        auto_json json_t *object = json_incref(api.body);
        api.news(api.listener, APISERVER_DELETED, object);
        assert_null(api.told);
        while (!api.told)
            loop_iterate(&loop);
    }
    publish_free(p);
    json_decref(api.body);
    loop_close(&loop);
}

/* Kubernetes 1.35 rejects the first dry run, and accepts one with the counters in their own object. */
static void test_a_recheck_during_the_second_dry_run_keeps_its_format(void **state)
{
    (void)state;
    struct loop loop;
    const struct publisher_callbacks user = { .known = known, .serves = serves };
    assert_int_equal(loop_open(&loop, NULL), 0);
    struct publisher *p = publish_new(&loop, NULL, "n1", false, &user);
    answer("GET");
    take_ptr(api.told)(api.asker, -EINVAL, NULL, "invalid");
    publish_recheck_features(p);
    answer("POST");
    assert_true(publish_format(p)->apart);
    publish_free(p);
    json_decref(take_ptr(api.body));
    api.told = NULL;
    loop_close(&loop);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_recheck_during_the_second_dry_run_keeps_its_format),
        cmocka_unit_test(test_deleted_objects_are_recreated_with_a_delay),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
