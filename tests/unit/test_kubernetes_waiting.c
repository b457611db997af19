/* Pods that wait for slices: each gets its own, and leaves nothing behind. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "boards.h"
#include "kubernetes/state.h"
#include "kubernetes/waiting.h"
#include "model/card_json.h"

static struct loop loop;

/* ---- the API server ---- */

static struct {
    apiserver_news_fn *news;
    void *listener;
    apiserver_told_fn *told; /* NULL: nothing is asked */
    void *asker;
    char asked[256], deleted[256];
    json_t *body;
} api;

struct apiserver_watch *apiserver_follow_matching(struct apiserver *a, const char *path,
                                                  const char *match, apiserver_news_fn *news,
                                                  void *arg)
{
    (void)a, (void)path, (void)match;
    api.news = news;
    api.listener = arg;
    return NULL;
}

void apiserver_unfollow(struct apiserver_watch *w)
{
    (void)w;
}

void apiserver_drop(struct apiserver_call *c)
{
    (void)c;
}

const char *apiserver_namespace(const struct apiserver *a)
{
    (void)a;
    return "divvy";
}

struct apiserver_call *apiserver_ask(struct apiserver *a, const char *method, const char *path,
                                     const json_t *body, apiserver_told_fn *told, void *arg)
{
    (void)a;
    if (strcmp(method, "DELETE") == 0) { /* nobody waits for its answer */
        text_fit(api.deleted, sizeof api.deleted, path);
        return NULL;
    }
    auto_free char *asked = text_fmt("%s %s", method, path);
    text_fit(api.asked, sizeof api.asked, asked);
    json_decref(api.body);
    api.body = body ? json_deep_copy(body) : NULL;
    api.told = told;
    api.asker = arg;
    return (struct apiserver_call *)&api; /* nobody looks into it */
}

/* `code` 0: it keeps what it was sent. */
static void api_answers(const char *asked, int code)
{
    apiserver_told_fn *told = api.told;
    auto_json json_t *kept = json_incref(api.body);
    assert_non_null(told);
    assert_string_equal(api.asked, asked);
    api.told = NULL;
    told(api.asker, code, kept, "");
}

static void pod(enum apiserver_news news, const char *uid)
{
    auto_json json_t *object =
        json_pack("{s:{s:s,s:s,s:s},s:{s:[{s:{s:{s:s}}}]},s:{s:[{s:s,s:s}]}}", "metadata", "uid",
                  uid, "namespace", "ml", "name", uid, "spec", "containers", "resources", "limits",
                  "nvidia.com/mig-1g.10gb", "1", "status", "conditions", "type", "PodScheduled",
                  "status", "False");
    assert_non_null(object);
    api.news(api.listener, news, object);
}

/* ---- divvyd ---- */

static struct {
    ask_told_fn *told;
    void *asker;
    char *asked, *body;
} divvyd;

struct ask *ask_divvyd(struct loop *l, const char *root, const char *method, const char *path,
                       const char *json, int64_t timeout_us, ask_told_fn *told, void *arg)
{
    (void)l, (void)root, (void)timeout_us;
    free(divvyd.asked);
    free(divvyd.body);
    divvyd.asked = text_fmt("%s %s", method, path);
    divvyd.body = text_dup(json ? json : "");
    divvyd.told = told;
    divvyd.asker = arg;
    return (struct ask *)&divvyd; /* nobody looks into it */
}

void ask_drop(struct ask *a)
{
    (void)a;
}

static void divvyd_answers(const char *asked, const char *json)
{
    while (!divvyd.told)
        loop_turn(&loop);
    ask_told_fn *told = divvyd.told;
    assert_string_equal(divvyd.asked, asked);
    divvyd.told = NULL;
    told(divvyd.asker, 0, json);
}

static void divvyd_shows(const struct inventory *inv)
{
    auto_json json_t *j = inventory_to_json(inv);
    auto_free char *text = json_dumps(j, JSON_COMPACT);
    divvyd_answers("GET /v1/inventory", text);
}

/* ---- what happens ---- */

#define LEASES "POST /apis/coordination.k8s.io/v1/namespaces/divvy/leases"

static void test_a_slice_that_was_cut_for_one_pod_serves_no_other(void **state)
{
    (void)state;
    char node[] = "n1";
    struct plugin p = { .loop = &loop, .node = node };
    AUTO(inventory) struct inventory inv = { 0 };
    struct inventory_card *c = inventory_add(&inv, board_a100_80());
    c->pool = POOL_KUBERNETES;
    card_turn(c, true);
    assert_int_equal(loop_open(&loop, NULL), 0);
    struct waiting *w = waiting_new(&p);
    pod(APISERVER_IS, "first");
    pod(APISERVER_IS, "second");
    divvyd_shows(&inv);
    api_answers("GET /api/v1/nodes/n1", -EACCES); /* it decides without */
    api_answers(LEASES, 0);
    divvyd_answers("POST /v1/layout", "{\"outcome\":\"done\"}");

    (void)card_cut(c, "1g.10gb", 0, 0); /* the scheduler has not seen it yet */
    divvyd_shows(&inv);
    api_answers("GET /api/v1/nodes/n1", -EACCES);
    pod(APISERVER_GONE, "second"); /* while its Lease is written */
    assert_string_equal(api.deleted, "");
    api_answers(LEASES, 0);
    assert_string_equal(api.deleted,
                        "/apis/coordination.k8s.io/v1/namespaces/divvy/leases/divvy-second");
    assert_null(divvyd.told);

    waiting_free(w);
    json_decref(api.body);
    free(divvyd.asked);
    free(divvyd.body);
    loop_close(&loop);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_slice_that_was_cut_for_one_pod_serves_no_other),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
