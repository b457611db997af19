#include "daemon/api/overview_routes.h"

#include "core/proto/gpu_json.h"

static int reply_overview(struct route_call *c, struct err *e)
{
    json_t *j = NULL;
    int r = c->ops->overview(c->ctx, &j, e);
    if (r == 0)
        request_reply(c->req, 200, j);
    return r;
}

int route_get_inventory(struct route_call *c, struct err *e)
{
    const struct inventory *inv = NULL;
    struct api_inventory_query q;
    int r = api_read_inventory(c->parameters, c->parameter_count, &q, e);
    if (r < 0)
        return r;
    if (q.overview)
        return reply_overview(c, e);
    if (q.fresh) {
        defer_response(c->req);
        c->ops->refresh(c->ctx, c->req);
        return 0;
    }
    r = c->ops->inventory(c->ctx, &inv, e);
    if (r == 0)
        request_reply(c->req, 200, inventory_to_json(inv));
    return r;
}

int route_get_me(struct route_call *c, struct err *e)
{
    (void)e; /* cannot fail */
    request_reply(c->req, 200, c->ops->me(c->ctx, c->who));
    return 0;
}

int route_get_usage(struct route_call *c, struct err *e)
{
    AUTO(ledger) struct ledger l = LEDGER_INIT;
    int r = api_read_usage(c->parameters, c->parameter_count, &l, e);
    if (r == 0)
        r = c->ops->usage(c->ctx, &l, e);
    if (r < 0)
        return r;
    if (l.waits) {
        defer_response(c->req);
        c->ops->add_waits(c->ctx, c->req, &l);
    } else {
        request_reply(c->req, 200, ledger_to_json(&l));
    }
    return 0;
}

int route_get_usage_summary(struct route_call *c, struct err *e)
{
    AUTO(ledger) struct ledger l = LEDGER_INIT;
    int r = api_read_usage_summary(c->parameters, c->parameter_count, &l, e);
    if (r < 0)
        return r;
    defer_response(c->req);
    c->ops->usage_summary(c->ctx, c->req, &l);
    return 0;
}

int route_get_unmanaged_history(struct route_call *c, struct err *e)
{
    struct history_filter filter;
    int r = api_read_unmanaged_history(c->parameters, c->parameter_count, &filter, e);
    if (r < 0)
        return r;
    defer_response(c->req);
    c->ops->unmanaged_history(c->ctx, c->req, &filter);
    return 0;
}

int route_get_load(struct route_call *c, struct err *e)
{
    struct load_query q;
    json_t *j = NULL;
    int r = api_read_load(c->parameters, c->parameter_count, &q, e);
    if (r == 0)
        r = c->ops->load(c->ctx, &q, &j, e);
    if (r == 0)
        request_reply(c->req, 200, j);
    return r;
}

int route_get_gpu_events(struct route_call *c, struct err *e)
{
    uint32_t gpu = 0, limit = 0;
    json_t *j = NULL;
    int r = api_read_gpu_events(c->parameters, c->parameter_count, &gpu, &limit, e);
    if (r == 0)
        r = c->ops->gpu_events(c->ctx, gpu, limit, &j, e);
    if (r == 0)
        request_reply(c->req, 200, j);
    return r;
}

int route_post_when(struct route_call *c, struct err *e)
{
    struct job_spec spec = { .name = NULL };
    int r = api_read_submit(c->req->body.buf, c->req->body.len, &spec, e);
    if (r < 0)
        return r;
    defer_response(c->req);
    c->ops->when(c->ctx, c->req, c->who, &spec);
    return 0;
}
