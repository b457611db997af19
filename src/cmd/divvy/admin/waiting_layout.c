#include "cmd/divvy/admin/waiting_layout.h"

#include "cmd/divvy/layout/layout_view.h"
#include "core/plan/layout.h"
#include "core/proto/layout_request.h"

static void add_finding(const struct layout_view *v, const struct layout_view_verdict *busy,
                        const struct inventory *inv, struct findings *found)
{
    const struct inventory_gpu *c = inventory_gpu(inv, busy->gpu);
    bool has_pods = c && c->pool == POOL_KUBERNETES;
    struct finding *x =
        finding_add(found, "the layout that %s asked for waits for gpu%u", v->who, busy->gpu);
    x->id = "layout-waits";
    x->severity = has_pods ? SEVERITY_TROUBLE : SEVERITY_ADVICE;
    if (busy->why)
        finding_why(x, "%s.", busy->why);
    finding_why(x,
                "Meanwhile, new %s get neither the devices that the layout replaces nor the new "
                "ones. End the work that is in the way, or cancel the change:",
                has_pods ? "pods" : "jobs");
    finding_next(x, "sudo divvy layout stop");
}

void waiting_layout_check(const struct session *s, const struct inventory *inv,
                          struct findings *found)
{
    AUTO_PTR(client_close) struct client *c = NULL;
    AUTO_PTR(layout_view_free) struct layout_view *v = NULL;
    if (client_open(s->root, &c, NULL) < 0 || layout_view_fetch(c, NULL, &v, NULL) < 0)
        return;
    if (!text_same(v->outcome, layout_outcome_name(LAYOUT_OPEN)))
        return;
    for (size_t i = 0; i < v->verdict_count; i++)
        if (text_same(v->verdicts[i].verdict, layout_verdict_name(LAYOUT_BUSY)))
            add_finding(v, &v->verdicts[i], inv, found);
}
