/* The way of one request through the router. */
#include "cmd/endpoint/router/router_internal.h"

#include <string.h>

#include "base/macros.h"
#include "cmd/endpoint/own_responses.h"
#include "cmd/endpoint/router/port_answers.h"
#include "cmd/endpoint/router/siblings.h"

#define SIBLING_WAIT_US CLOCK_MINUTE
#define RETRY_BUSY_US 1000
#define RETRY_ABSENT_US (50 * 1000)
#define STATUS_CLIENT_LEFT 499 /* as in nginx */

static struct routing *routing_new(struct exchange *c)
{
    c->routing = mem_new(sizeof *c->routing);
    c->routing->exchange = c;
    c->routing->request = (struct text)TEXT_INIT;
    c->routing->counts = true;
    return c->routing;
}

static void stop_waiting(struct routing *w)
{
    if (w->sibling)
        TAILQ_REMOVE(&w->exchange->x->router->waiting, w, in_waiting);
    free(take_ptr(w->sibling));
}

void router_release(struct exchange *c)
{
    if (!c->routing)
        return;
    c->x->router->buffered -= c->routing->body_len;
    text_done(&c->routing->request);
    free(c->routing->credentials);
    free(take_ptr(c->routing));
}

void router_count(struct exchange *c)
{
    struct routing *w = c->routing;
    if (!w)
        return;
    stop_waiting(w);
    if (!w->counts)
        return;
    const char *own = c->client.out.buf; /* "HTTP/1.1 503 " */
    unsigned status = c->response.state != RESPONSE_HEAD ? c->response.status
                      : c->client.out.len > 12           ? (unsigned)strtoul(own + 9, NULL, 10)
                                                         : STATUS_CLIENT_LEFT;
    request_counts_add(&c->x->router->counts, w->key, w->delivered, status);
    w->counts = false;
}

static unsigned check_head(struct exchange *c, const struct request_head *head,
                           const char **ret_why)
{
    unsigned status = request_head_check(head, &c->request, ret_why);
    c->request.routed = true;
    return status;
}

static void refuse(struct exchange *c, unsigned status, const char *why)
{
    own_response_error(&c->client.out, &c->request, status, why);
    exchange_finish(c);
}

static struct port_question question(const struct exchange *c, const struct request_head *head)
{
    return (struct port_question){ &c->x->router->routes, head, &c->request, c->x->now_us };
}

/* Remembers the key's name for the counts. */
static bool admit(struct exchange *c, const struct route *route, const struct request_head *head)
{
    const char *name = NULL;
    if (!route || route_admits(route, head, c->x->now_us, &name) != KEY_VALID)
        return false;
    text_fit(c->routing->key, sizeof c->routing->key, name);
    return true;
}

static void refuse_key_or_model(struct exchange *c, const struct request_head *head,
                                const char *model)
{
    struct port_question q = question(c, head);
    port_answer_refusal(&c->client.out, &q, model);
    exchange_finish(c);
}

/* Returns false if it has refused the request. */
static bool charge_body(struct exchange *c, size_t len)
{
    struct router *r = c->x->router;
    if (len > ROUTER_BODY_MAX - c->routing->body_len) {
        refuse(c, 413, "The body is larger than 64 MiB, the limit for routing by model.");
        return false;
    }
    if (len > ROUTER_BUFFERED_MAX - r->buffered) {
        refuse(c, 503, "The bodies of the open requests are at their limit of 512 MiB. Try again.");
        return false;
    }
    r->buffered += len;
    c->routing->body_len += len;
    return true;
}

/* ---- this service's requests ---- */

static void deliver_head(struct exchange *c, struct request_head *head)
{
    routes_drop_keys(&c->x->router->routes, head, c->x->now_us);
    c->routing->delivered = true;
    exchange_reader_ops.head(&c->reader, head);
}

/* Renamed, such a request would replace or delete another model than the one that it names. */
static bool manages_models(const struct request_head *head)
{
    static const char *const paths[] = { "/api/pull",     "/api/push", "/api/create",
                                         "/api/delete",   "/api/copy", "/models/load",
                                         "/models/unload" };
    for (size_t i = 0; i < ARRAY_LEN(paths); i++)
        if (text_starts(head->target, paths[i]))
            return true;
    return !text_same(head->method, "POST");
}

/* `field` is NULL if the body names no model. */
static void deliver(struct exchange *c, struct request_head *head, const struct model_field *field)
{
    struct routing *w = c->routing;
    char length[24];
    if (request_head_field(head, "Transfer-Encoding")) { /* the length is known now */
        (void)snprintf(length, sizeof length, "%zu", w->body_len);
        routed_request_drop_field(head, "Transfer-Encoding");
        head->fields[head->field_count++] = (struct request_field){ "Content-Length", length };
    }
    deliver_head(c, head);
    if (field && route_has_model(&c->x->router->routes.own, field->name) && !manages_models(head)) {
        w->credentials = request_head_credentials(head);
        w->field = *field;
    }
    if (w->body_len && c->stage < FLUSHING)
        (void)exchange_reader_ops.body(&c->reader, w->request.buf + w->request.len - w->body_len,
                                       w->body_len); /* there is no reader to pause */
    exchange_reader_ops.end(&c->reader, true);
    text_done(&w->request);
    w->request = (struct text)TEXT_INIT;
}

static void swap(struct text *a, struct text *b)
{
    struct text first = *a;
    *a = *b;
    *b = first;
}

void router_prepare_request(struct exchange *c)
{
    struct routing *w = c->routing;
    if (!w || !w->credentials)
        return;
    const char *name =
        served_names_get(&c->x->router->names, c->serial, w->credentials, &w->asked, c->x->now_us);
    bool withheld = w->request.len > 0;
    if (withheld == (name != NULL))
        swap(&w->request, &c->replica.out);
    if (!name)
        return;
    if (!text_same(name, w->field.name))
        routed_request_rename(&c->replica.out, w->body_len, &w->field, name);
    free(take_ptr(w->credentials));
}

/* ---- the siblings' requests ---- */

static void hand_over(struct routing *w, struct route *route)
{
    struct exchange *c = w->exchange;
    int64_t now_us = c->x->now_us;
    int r = siblings_hand_over(route->service, &route->socket, c->client.fd, &w->request);
    if (r == 0) {
        w->counts = false; /* the sibling does */
        c->x->router->handed_over = true;
        exchange_close(c);
    } else if (now_us - w->waiting_since_us >= SIBLING_WAIT_US) {
        refuse(c, 503, "The endpoint of this model is not running; see divvy service.");
    } else {
        c->progress_us = now_us; /* the client is not the slow one */
        w->retry_us = now_us + (r == -EAGAIN ? RETRY_BUSY_US : RETRY_ABSENT_US);
    }
}

static void begin_hand_over(struct routing *w, const char *service)
{
    struct exchanges *x = w->exchange->x;
    w->sibling = text_dup(service);
    w->waiting_since_us = x->now_us;
    TAILQ_INSERT_TAIL(&x->router->waiting, w, in_waiting);
    hand_over(w, routes_find_service(&x->router->routes, service));
}

/* ---- choosing the service ---- */

static bool reads_path(const struct exchange *c, const struct request_head *head, const char *path)
{
    return c->request.only_reads && text_starts(head->target, path) &&
           strcspn(head->target, "?") == strlen(path);
}

/* A request without a model. Returns false if it is for the port's only service. */
static bool answer_for_port(struct exchange *c, const struct request_head *head)
{
    const struct router *r = c->x->router;
    struct port_question q = question(c, head);
    AUTO(text) struct text samples = TEXT_INIT;
    if (r->routes.count == 1)
        return false;
    if (c->request.kind == REQUEST_METRICS) {
        request_counts_add_samples(&r->counts, &samples);
        port_answer_metrics(&c->client.out, &q, samples.buf);
    } else if (reads_path(c, head, "/")) { /* Ollama's client checks this first */
        port_answer_models(&c->client.out, &q);
    } else {
        port_answer_no_model(&c->client.out, &q);
    }
    exchange_finish(c);
    return true;
}

/* Returns false for any other request than GET /v1/models, /v1/models/NAME and /api/tags. */
static bool answer_models(struct exchange *c, const struct request_head *head)
{
    struct port_question q = question(c, head);
    char name[MODEL_FIELD_SIZE];
    if (c->request.kind == REQUEST_MODELS)
        port_answer_models(&c->client.out, &q);
    else if (reads_path(c, head, "/api/tags"))
        port_answer_tags(&c->client.out, &q);
    else if ((!text_same(head->method, "GET") && !c->request.head_only) ||
             !model_field_in_path(head->target, name))
        return false;
    else if (admit(c, routes_find_model(q.routes, name), head))
        port_answer_model(&c->client.out, &q, name);
    else
        port_answer_refusal(&c->client.out, &q, name);
    exchange_finish(c);
    return true;
}

static bool find_in_body(const struct routing *w, const struct request_head *head,
                         struct model_field *ret)
{
    return model_field_in_body(request_head_field(head, "Content-Type"),
                               w->request.buf + w->request.len - w->body_len, w->body_len, ret);
}

/* The whole request has been read. The URL comes first, so that a body can name another model. */
static void dispatch(struct exchange *c)
{
    const struct routes *routes = &c->x->router->routes;
    struct request_head head;
    struct model_field field;
    char in_query[MODEL_FIELD_SIZE];
    (void)routed_request_head(&c->routing->request, &head); /* this process wrote it */
    bool has_query = model_field_in_query(head.target, in_query);
    if (!has_query && answer_models(c, &head))
        return;
    bool in_body = find_in_body(c->routing, &head, &field);
    const char *model = has_query ? in_query : in_body ? field.name : NULL;
    if (!model && answer_for_port(c, &head))
        return;
    const struct route *route = model ? routes_find_model(routes, model) : routes->all[0];
    if (!admit(c, route, &head))
        refuse_key_or_model(c, &head, model);
    else if (route == &routes->own)
        deliver(c, &head, in_body ? &field : NULL);
    else
        begin_hand_over(c->routing, route->service);
}

void router_retry_waiting(struct router *r)
{
    for (struct routing *w = TAILQ_FIRST(&r->waiting), *next; w; w = next) {
        next = TAILQ_NEXT(w, in_waiting);
        if (w->retry_us > r->x->now_us)
            continue;
        struct route *route = routes_find_service(&r->routes, w->sibling);
        if (route) {
            hand_over(w, route);
        } else { /* it was stopped, and another service may have its model now */
            stop_waiting(w);
            dispatch(w->exchange);
        }
    }
}

void router_adopt(struct router *r, int take_client, struct text *take_request)
{
    struct exchange *c = exchange_new(r->x, take_client);
    struct routing *w = routing_new(c);
    struct sockaddr_storage peer = { .ss_family = AF_UNSPEC };
    struct request_head head;
    struct model_field field;
    const char *why = "The request was damaged between two endpoints.";
    (void)getpeername(take_client, (struct sockaddr *)&peer, &(socklen_t){ sizeof peer });
    peer_identify(&c->client, &peer, &c->from);
    swap(&w->request, take_request);
    c->request_complete = true;
    size_t body_at = routed_request_head(&w->request, &head);
    if (!body_at || check_head(c, &head, &why))
        refuse(c, 502, why);
    else if (!admit(c, &r->routes.own, &head))
        refuse_key_or_model(c, &head, NULL);
    else if (r->x->count - r->x->fetches > r->x->limits.connections)
        refuse(c, 503, "The endpoint of this model has too many connections. Try again.");
    else if (charge_body(c, w->request.len - body_at))
        deliver(c, &head, find_in_body(w, &head, &field) ? &field : NULL);
}

/* ---- reading ---- */

static bool admit_to_any(struct exchange *c, const struct request_head *head)
{
    const struct routes *routes = &c->x->router->routes;
    bool admitted = false;
    for (size_t i = 0; i < routes->count && !c->routing->key[0]; i++)
        admitted = admit(c, routes->all[i], head) || admitted;
    return admitted;
}

/* Health checks and preflights need no key. Returns false for other requests. */
static bool serve_open_request(struct exchange *c, const struct request_head *head)
{
    const struct router *r = c->x->router;
    struct key_store *keys = r->routes.own.keys;
    struct port_question q = question(c, head);
    char model[MODEL_FIELD_SIZE];
    bool health = c->request.kind == REQUEST_HEALTH &&
                  !(c->x->args.model && model_field_in_query(head->target, model));
    if (!health && !(port_is_preflight(head) && (keys || router_has_siblings(r))))
        return false;
    c->routing->counts = false;
    if (health && !router_has_siblings(r) && (!keys || key_store_has_keys(keys, q.now_us))) {
        struct request_head copy = *head;
        deliver_head(c, &copy);
        return true;
    }
    (health ? port_answer_health : port_answer_preflight)(&c->client.out, &q);
    exchange_finish(c);
    return true;
}

static void on_head(struct request_reader *reader, const struct request_head *head)
{
    struct exchange *c = (struct exchange *)reader;
    const char *why = NULL;
    routing_new(c);
    c->progress_us = c->x->now_us;
    unsigned status = check_head(c, head, &why);
    if (status) {
        refuse(c, status, why);
        return;
    }
    if (serve_open_request(c, head))
        return;
    const char *length = request_head_field(head, "Content-Length");
    if (!admit_to_any(c, head)) {
        refuse_key_or_model(c, head, NULL);
    } else if (!c->x->args.model) {
        struct request_head copy = *head;
        deliver_head(c, &copy);
    } else if (length && strtoull(length, NULL, 10) > ROUTER_BODY_MAX) {
        (void)charge_body(c, SIZE_MAX); /* refuses it, before the client sends the body */
    } else {
        routed_request_begin(&c->routing->request, head);
    }
}

static bool on_body(struct request_reader *reader, const char *data, size_t len)
{
    struct exchange *c = (struct exchange *)reader;
    if (c->routing->delivered)
        return exchange_reader_ops.body(reader, data, len);
    c->progress_us = c->x->now_us;
    if (charge_body(c, len))
        text_addn(&c->routing->request, data, len);
    return false;
}

static void on_end(struct request_reader *reader, bool complete)
{
    struct exchange *c = (struct exchange *)reader;
    if (!complete || c->stage != READING_HEAD) {
        exchange_reader_ops.end(reader, complete);
        return;
    }
    c->request_complete = true;
    dispatch(c);
}

const struct request_reader_ops router_reader_ops = { on_head, on_body, on_end };
