/* Answers monitoring requests without a replica, and fetches the copies that this needs. */
#include "cmd/endpoint/exchange_internal.h"

#include <stdlib.h>
#include <string.h>

#include "cmd/endpoint/own_responses.h"

#define FETCHES_PER_REPLICA 3 /* two trials, and a question about its load */

/* ---- the service's own check paths ---- */

/* "/" is a web application's page, and must wake it. The well-known paths need no copy. */
static bool is_own_check(const struct endpoint_control *control, unsigned check)
{
    const char *path = control->checks[check];
    return path[0] && !text_same(path, "/") && request_kind_of(path) == REQUEST_ORDINARY &&
           (check == 0 || !text_same(path, control->checks[0]));
}

void exchange_recognize_check(struct exchange *c, const char *target)
{
    const struct endpoint_control *control = &c->x->control;
    for (unsigned i = 0; c->request.only_reads && i < ENDPOINT_CHECKS; i++)
        if (text_same(target, control->checks[i]) && is_own_check(control, i)) {
            c->request.kind = REQUEST_CHECK;
            c->check = i;
        }
}

/* Clients read such a response, as that of Ollama's /api/version, so it must be the server's. */
static bool answer_check(struct exchange *c)
{
    const char *copy = c->x->check_copies[c->check];
    if (!copy)
        return false;
    const char *head_end = c->request.head_only ? strstr(copy, "\r\n\r\n") : NULL;
    text_addn(&c->client.out, copy, head_end ? (size_t)(head_end + 4 - copy) : strlen(copy));
    return true;
}

/* ---- the endpoint's own requests ---- */

/* While divvyd asks whether the service may sleep, its ready replicas have no links. */
static int connect_own_request(struct exchange *c)
{
    const struct endpoint_replica *all = c->x->control.replicas;
    int r = exchange_connect(c);
    for (size_t i = 0; r < 0 && i < ENDPOINT_REPLICAS_MAX; i++)
        if (all[i].ready)
            r = exchange_connect_to(c, all[i].serial);
    return r;
}

/* NULL if too many are open. */
static struct exchange *new_fetch(struct exchanges *x, enum request_kind kind)
{
    if (x->fetches >= SAVED_MODELS_MAX + ENDPOINT_CHECKS + FETCHES_PER_REPLICA * x->balancer.count)
        return NULL;
    struct exchange *c = exchange_new(x, -1);
    c->request.kind = kind;
    return c;
}

static void fetch_check(struct exchanges *x, unsigned check)
{
    struct exchange *c = is_own_check(&x->control, check) ? new_fetch(x, REQUEST_CHECK) : NULL;
    if (!c)
        return;
    c->check = check;
    text_addf(&c->replica.out, "GET %s HTTP/1.0\r\nHost: localhost\r\nConnection: close\r\n\r\n",
              x->control.checks[check]);
    if (connect_own_request(c) < 0)
        exchange_close(c);
}

static void fetch_models(struct exchanges *x, const char *credentials)
{
    struct exchange *c = new_fetch(x, REQUEST_MODELS);
    if (!c)
        return;
    c->credentials = text_dup(credentials);
    saved_models_add_request(&c->replica.out, credentials);
    if (connect_own_request(c) < 0)
        exchange_close(c);
}

void exchanges_fetch_models(struct exchanges *x)
{
    if (!x->args.model) /* or the router has the list */
        (void)saved_models_want(&x->models, "", x->now_us);
    for (size_t i = 0; i < SAVED_MODELS_MAX; i++)
        if (x->models.copies[i].credentials)
            fetch_models(x, x->models.copies[i].credentials);
    for (unsigned i = 0; i < ENDPOINT_CHECKS; i++)
        fetch_check(x, i);
}

void exchange_save_copy(struct exchange *c)
{
    struct exchanges *x = c->x;
    struct text *response = &c->client.out;
    if (c->request.kind == REQUEST_MODELS) {
        saved_models_store(&x->models, c->credentials, c->response.status, response);
        return;
    }
    bool usable = c->response.status / 100 == 2 && strlen(response->buf) == response->len;
    free(x->check_copies[c->check]);
    x->check_copies[c->check] = usable ? text_take(response) : NULL;
}

/* ---- answers ---- */

/* Whether a request that found no replica would be held until one serves it. */
static bool would_be_served(const struct exchanges *x)
{
    return x->control.sleeps && !x->control.refuse && !x->stopping &&
           x->control.expected_start_us <= x->now_us + x->limits.hold_us &&
           x->status.held < x->limits.held;
}

bool exchange_answer_monitoring(struct exchange *c, bool replicas_fail)
{
    struct exchanges *x = c->x;
    struct text *out = &c->client.out;
    switch (c->request.kind) {
    case REQUEST_ORDINARY:
        return false;
    case REQUEST_HEALTH:
    case REQUEST_CHECK:
        if (replicas_fail || !would_be_served(x))
            own_response_unavailable(out, &c->request, "No replica is ready", &x->control,
                                     x->now_us);
        else if (c->request.kind == REQUEST_HEALTH)
            own_response_health(out, &c->request, x->status.held ? "waking" : "asleep");
        else if (!answer_check(c))
            return false;
        break;
    case REQUEST_METRICS:
        own_response_metrics(out, &c->request, &x->status);
        break;
    case REQUEST_MODELS:
        if (!saved_models_answer(&x->models, c->credentials, c->request.head_only, out))
            return false;
        break;
    }
    exchange_finish(c);
    return true;
}

void exchange_want_models(struct exchange *c)
{
    if (c->credentials && saved_models_want(&c->x->models, c->credentials, c->x->now_us))
        fetch_models(c->x, c->credentials);
}
