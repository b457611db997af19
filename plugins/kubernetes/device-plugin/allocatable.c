#include "kubernetes/device-plugin/allocatable.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/log.h"
#include "kubernetes/transport/node.h"
#include "kubernetes/transport/log_once.h"
#include "kubernetes/device-plugin/state.h"
#include "base/parse/json_fields.h"

#define SETTLE_US (CLOCK_SECOND / 2) /* by then the scheduler has seen it */
#define SHOWN_US (CLOCK_SECOND / 10) /* by then the kubelet has seen its list */
#define AGAIN_US (CLOCK_SECOND / 4)
#define RETRY_US (5 * CLOCK_SECOND)
#define PATIENCE_US (30 * CLOCK_SECOND)

static void look(void *arg);

static char *wanted(const struct plugin *p)
{
    AUTO(text) struct text t = TEXT_INIT;
    for (size_t i = 0; i < p->endpoint_count; i++) {
        const char *resource = endpoint_resource(p->endpoints[i]);
        text_addf(&t, "%s %zu%s\n", resource, devices_offered(&p->devices, resource),
                  endpoint_is_registered(p->endpoints[i]) ? "" : " unknown");
    }
    return text_take(&t);
}

static void over(struct plugin *p)
{
    p->numbers.busy = false;
    offers_send(p);
    allocatable_sync(p); /* something else may have changed meanwhile */
}

/* Off the kubelet's list. */
static void leave(struct plugin *p)
{
    AUTO(text) struct text names = TEXT_INIT;
    devices_withdraw(&p->devices, &names);
    log_line(LOG_NOTE, "%s takes no new pods: %s", names.buf,
             p->retired ? "divvy-device-plugin ends" : "divvyd wants it back");
    device_sync_publish(p);
}

/* Slices do not wait for ever for a server that is away or says no. */
static void stuck(struct plugin *p, int code, const char *why)
{
    struct allocatable *n = &p->numbers;
    if (log_once_is_new(n->trouble, sizeof n->trouble, why))
        log_line(LOG_WARN, "the numbers of the node are not changed: %s", why);
    offers_send(p);
    bool later = code == -EHOSTDOWN || code == -EBUSY || code == -EAGAIN;
    if (later && clock_now().boot_us - n->since_us < PATIENCE_US) {
        loop_after(p->loop, &n->timer, CLOCK_SECOND);
        return;
    }
    n->retry_us = clock_now().boot_us + RETRY_US;
    if (devices_need_withdrawal(&p->devices))
        leave(p);
    over(p);
}

static apiserver_response_fn told_pods;

/* Small pages, because each is parsed whole. A continue token is URL-safe base64. */
static void list_pods(struct plugin *p, const char *token)
{
    auto_free char *path = text_fmt("/api/v1/pods?fieldSelector=spec.nodeName%%3D%s,"
                                    "status.phase%%3DPending&limit=20%s%s",
                                    p->node, token[0] ? "&continue=" : "", token);
    p->numbers.asking = apiserver_request(p->api, "GET", path, NULL, told_pods, p);
}

static void told_pods(void *arg, int code, json_t *pods, const char *why)
{
    struct plugin *p = arg;
    struct allocatable *n = &p->numbers;
    n->asking = NULL;
    auto_free char *now = wanted(p), *awaited = code == 0 ? node_unadmitted_pod(pods) : NULL;
    if (code < 0 && code != -EACCES) {
        stuck(p, code, why);
        return;
    }
    const char *more = apiserver_text(pods, "metadata.continue");
    if (!awaited && more[0]) {
        list_pods(p, more);
        return;
    }
    bool late = clock_now().boot_us - n->since_us > PATIENCE_US;
    if (strcmp(now, n->wanted) != 0 || (awaited && !late)) {
        loop_after(p->loop, &n->timer, AGAIN_US);
        return;
    }
    if (awaited)
        log_line(LOG_WARN, "the kubelet has not taken up pod %s", awaited);
    leave(p);
    loop_after(p->loop, &n->timer, SHOWN_US);
}

static void patched(void *arg, int code, json_t *node, const char *why)
{
    struct plugin *p = arg;
    (void)node;
    p->numbers.asking = NULL;
    if (code < 0)
        stuck(p, code, why);
    else if (devices_need_withdrawal(&p->devices))
        loop_after(p->loop, &p->numbers.timer, SETTLE_US);
    else
        over(p);
}

/* What the node has to be told; NULL: nothing. */
static json_t *difference(const struct plugin *p, const json_t *node)
{
    json_t *numbers = json_object();
    for (size_t i = 0; i < p->endpoint_count; i++) {
        const char *resource = endpoint_resource(p->endpoints[i]);
        int64_t ours = (int64_t)devices_offered(&p->devices, resource);
        int64_t theirs = node_allocatable(node, resource);
        if (theirs == ours || endpoint_is_served_by_nvidia(p->endpoints[i]) ||
            (theirs < ours && !endpoint_is_registered(p->endpoints[i])))
            continue;
        auto_free char *number = text_fmt("%" PRId64, ours);
        json_put_text(numbers, resource, number);
        log_line(LOG_INFO, "the node offers %s of %s, not %" PRId64, number, resource, theirs);
    }
    if (json_object_size(numbers))
        return json_pack("{s:{s:o}}", "status", "allocatable", numbers);
    json_decref(numbers);
    return NULL;
}

static void told_node(void *arg, int code, json_t *node, const char *why)
{
    struct plugin *p = arg;
    struct allocatable *n = &p->numbers;
    n->asking = NULL;
    if (code < 0) {
        stuck(p, code, why);
        return;
    }
    n->trouble[0] = '\0';
    free(n->wanted);
    n->wanted = wanted(p);
    auto_json json_t *patch = difference(p, node);
    if (patch) {
        auto_free char *path = text_fmt("%s/status", n->path);
        n->asking = apiserver_request(p->api, "PATCH", path, patch, patched, p);
    } else if (devices_need_withdrawal(&p->devices)) {
        list_pods(p, "");
    } else {
        over(p);
    }
}

static void look(void *arg)
{
    struct plugin *p = arg;
    p->numbers.asking = apiserver_request(p->api, "GET", p->numbers.path, NULL, told_node, p);
}

void allocatable_sync(struct plugin *p)
{
    struct allocatable *n = &p->numbers;
    bool leaving = devices_need_withdrawal(&p->devices);
    if (n->busy || (!leaving && clock_now().boot_us < n->retry_us))
        return;
    if (!p->api) {
        if (leaving && !n->told)
            log_line(LOG_WARN,
                     "there is no access to the API server (--kubeconfig): a pod that the "
                     "scheduler sends to a slice that leaves may be rejected");
        n->told = n->told || leaving;
        if (leaving)
            leave(p);
        return;
    }
    auto_free char *now = wanted(p);
    if (!leaving && n->wanted && strcmp(now, n->wanted) == 0)
        return;
    n->busy = true;
    n->since_us = clock_now().boot_us;
    loop_after(p->loop, &n->timer, leaving ? 0 : SHOWN_US);
}

void allocatable_start(struct plugin *p)
{
    p->numbers = (struct allocatable){ .timer = { .due = look, .arg = p },
                                       .path = text_fmt("/api/v1/nodes/%s", p->node) };
}

void allocatable_stop(struct plugin *p)
{
    loop_cancel_timer(p->loop, &p->numbers.timer);
    apiserver_cancel(p->numbers.asking);
    free(p->numbers.path);
    free(p->numbers.wanted);
}
