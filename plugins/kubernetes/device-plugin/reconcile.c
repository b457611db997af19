/*
 * Reconciles divvyd's leases with the kubelet's pods.
 *
 * Each round fetches the pods, the leases and, if needed, a fresh inventory. It then makes one
 * request to divvyd per step.
 */
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/log.h"
#include "kubernetes/transport/log_once.h"
#include "kubernetes/device-plugin/replicas.h"
#include "kubernetes/device-plugin/internal.h"

#define KUBELET_US (5 * CLOCK_SECOND)
#define DIVVYD_US (20 * CLOCK_SECOND)
#define WAITING_US (CLOCK_SECOND / 4)
#define BUSY_US (5 * CLOCK_SECOND)
#define IDLE_US (30 * CLOCK_SECOND)

static void call_divvyd(struct plugin *p, const char *method, const char *path, const char *json,
                        divvyd_response_fn *callback)
{
    p->asking =
        divvyd_call_start(p->loop, p->settings.root, method, path, json, DIVVYD_US, callback, p);
}

/* ---- the end of a round ---- */

static void end(struct plugin *p)
{
    p->running = false;
    prestart_release_ready(p);
    loop_after(p->loop, &p->round,
               p->again                           ? 0
               : p->starts                        ? WAITING_US
               : p->pods.count || p->leases.count ? BUSY_US
                                                  : IDLE_US);
    p->again = false;
}

static void on_final_leases(void *arg, int code, const char *text)
{
    struct plugin *p = arg;
    struct pod_leases leases;
    p->asking = NULL;
    if (code == 0 && pod_leases_read(text, &leases, NULL) == 0) {
        pod_leases_done(&p->leases);
        p->leases = leases;
    }
    end(p);
}

/* ---- steps ---- */

static void step(struct plugin *p);

static void stepped(void *arg, int code, const char *text)
{
    struct plugin *p = arg;
    p->asking = NULL;
    if (code < 0 && p->step_device[0]) {
        if (log_once_is_new(p->refusal, sizeof p->refusal, text))
            log_line(LOG_WARN, "cannot lease %s: %s", p->step_device, text);
        text_fit(p->refused_device, sizeof p->refused_device, p->step_device);
    } else if (strcmp(p->refused_device, p->step_device) == 0) {
        p->refused_device[0] = p->refusal[0] = '\0';
    }
    step(p);
}

/* Replaces characters that would need a JSON escape. Kubernetes names have none. */
static char *plain(const char *text)
{
    char *copy = text_dup(text);
    for (char *c = copy; *c; c++)
        if (*c < ' ' || *c == '"' || *c == '\\' || *c > '~')
            *c = '?';
    return copy;
}

static void lease(struct plugin *p, const struct pod_device *holder, const struct device *device)
{
    char id[LEASE_ID_SIZE], name[129];
    auto_free char *whole = text_fmt("%s/%s", holder->pod, holder->container);
    pod_lease_id(holder, id);
    text_fit(name, sizeof name, holder->replica ? replicas_holder(holder) : whole);
    auto_free char *plain_id = plain(id), *plain_name = plain(name);
    auto_free char *mps =
        holder->mps ? text_fmt(",\"mps_replicas\":%" PRIu32, device->mps.replicas) : NULL;
    auto_free char *json = text_fmt("{\"holder\":{\"kind\":\"kubernetes\",\"id\":\"%s\",\"name\":"
                                    "\"%s\"},\"part\":\"%s\"%s}",
                                    plain_id, plain_name, device->address, mps ? mps : "");
    text_fit(p->step_device, sizeof p->step_device, device->id);
    log_line(LOG_INFO, "leasing %s to pod %s", device->address, whole);
    call_divvyd(p, "POST", "/v1/leases", json, stepped);
}

static void step(struct plugin *p)
{
    struct pod_next next = pods_next_step(&p->pods, &p->leases, &p->devices, &p->at);
    p->step_device[0] = '\0';
    if (next.step == POD_LEASE) {
        lease(p, next.holder, next.device);
    } else if (next.step == POD_RELEASE) {
        auto_free char *path = text_fmt("/v1/leases/%" PRIu64, next.lease.number);
        log_line(LOG_INFO, "releasing the lease of %s", next.lease.id);
        call_divvyd(p, "DELETE", path, NULL, stepped);
    } else if (p->stepped) {
        call_divvyd(p, "GET", "/v1/leases", NULL, on_final_leases);
    } else {
        end(p);
    }
    p->stepped = p->stepped || next.step != POD_DONE;
}

/* ---- fetching pods, leases and inventory ---- */

static void on_inventory(void *arg, int code, const char *text)
{
    struct plugin *p = arg;
    p->asking = NULL;
    if (code == 0)
        (void)device_sync_update(p, text); /* it logs a failure */
    step(p);
}

static void on_leases(void *arg, int code, const char *text)
{
    struct plugin *p = arg;
    struct pod_leases leases;
    p->asking = NULL;
    if (code < 0 || pod_leases_read(text, &leases, NULL) < 0) {
        end(p); /* the inventory watch logs divvyd's outages */
        return;
    }
    pod_leases_done(&p->leases);
    p->leases = leases;
    device_sync_publish(p); /* a lease says whether its pods use MPS */
    p->at = 0;
    p->stepped = false;
    if (pods_need_inventory_refresh(&p->pods, &p->leases, &p->devices) || p->starts)
        call_divvyd(p, "GET", "/v1/inventory?fresh=true", NULL, on_inventory);
    else
        step(p);
}

static void on_pods(void *arg, enum grpc_status status, const char *text, const void *message,
                    size_t len)
{
    struct plugin *p = arg;
    struct err e = ERR_INIT;
    struct pods pods;
    p->listing = NULL;
    if (status != GRPC_OK || pods_read(message, len, p->requested_us, &pods, &e) < 0) {
        const char *why = e.code ? e.text : text;
        if (strncmp(p->silence, why, sizeof p->silence - 1) != 0)
            log_line(LOG_WARN, "cannot get the kubelet's list of pod resources: %s", why);
        text_fit(p->silence, sizeof p->silence, why);
        end(p);
        return;
    }
    p->silence[0] = '\0';
    kubelet_checkpoint_add_unlisted(p->unlisted, &pods);
    pods_done(&p->pods);
    p->pods = pods;
    devices_prune(&p->devices, &p->pods);
    device_sync_publish(p);
    call_divvyd(p, "GET", "/v1/leases", NULL, on_leases);
}

static void begin(void *arg)
{
    struct plugin *p = arg;
    struct err e = ERR_INIT;
    p->running = true;
    p->requested_us = clock_now().boot_us;
    kubelet_checkpoint_read(p->unlisted);
    const struct grpc_request r = {
        .socket = p->pod_socket, .path = POD_RESOURCES_LIST, .message = "", .timeout_us = KUBELET_US
    };
    if (grpc_client_call_start(p->loop, &r, on_pods, p, &p->listing, &e) >= 0)
        return;
    if (log_once_is_new(p->silence, sizeof p->silence, e.text))
        log_line(LOG_WARN,
                 "cannot reach %s, so no container gets a GPU; if the kubelet runs with "
                 "--root-dir, pass that directory as --kubelet",
                 p->pod_socket);
    end(p); /* the kubelet is down; it keeps its pods across a restart */
}

void reconcile_schedule(struct plugin *p, int64_t span_us)
{
    if (p->running)
        p->again = true;
    else
        loop_after(p->loop, &p->round, span_us);
}

static void on_checkpoint_changed(void *arg)
{
    reconcile_schedule(arg, 0);
}

void reconcile_start(struct plugin *p)
{
    const struct kubelet_checkpoint_user user = { .kubelet = p->settings.kubelet,
                                                  .device_plugins = p->sockets,
                                                  .api = p->api,
                                                  .node = p->node,
                                                  .changed = on_checkpoint_changed,
                                                  .arg = p };
    p->unlisted = kubelet_checkpoint_new(&user);
    p->round = (struct timer){ .due = begin, .arg = p };
    loop_after(p->loop, &p->round, 0);
}

void reconcile_stop(struct plugin *p)
{
    loop_cancel_timer(p->loop, &p->round);
    kubelet_checkpoint_free(p->unlisted);
    grpc_client_call_cancel(p->listing);
    divvyd_call_cancel(p->asking);
}
