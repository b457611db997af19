/*
 * The kubelet's pods and divvyd's leases are compared, and the next steps taken: a round. It asks
 * for the pods, the leases, and if need be for a look at the cards; then each step is a request.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/log.h"
#include "kubernetes/device-plugin/device_nodes.h"
#include "kubernetes/device-plugin/kubelet_messages.h"
#include "kubernetes/transport/log_once.h"
#include "kubernetes/device-plugin/replicas.h"
#include "kubernetes/device-plugin/state.h"

#define KUBELET_US (5 * CLOCK_SECOND)
#define DIVVYD_US (20 * CLOCK_SECOND)
#define START_US (25 * CLOCK_SECOND) /* the kubelet waits for 30 s */
#define WAITING_US (CLOCK_SECOND / 4)
#define BUSY_US (5 * CLOCK_SECOND)
#define IDLE_US (30 * CLOCK_SECOND)
#define CDI_MAX (8u * 1024u * 1024u)

static void ask(struct plugin *p, const char *method, const char *path, const char *json,
                divvyd_response_fn *told)
{
    p->asking =
        divvyd_call_start(p->loop, p->settings.root, method, path, json, DIVVYD_US, told, p);
}

/* ---- containers that wait ---- */

static void start_free(struct prestart_call *s)
{
    struct plugin *p = s->plugin;
    for (struct prestart_call **at = &p->starts; *at; at = &(*at)->next)
        if (*at == s) {
            *at = s->next;
            break;
        }
    loop_cancel_timer(p->loop, &s->late);
    device_ids_free(s->ids);
    free(s);
}

static void start_gone(void *arg)
{
    start_free(arg);
}

static void start_late(void *arg)
{
    struct prestart_call *s = arg;
    log_line(LOG_WARN, "a container cannot start yet: %s", s->why);
    grpc_fail(s->call, GRPC_UNAVAILABLE, s->why); /* the kubelet asks again */
    start_free(s);
}

void reconcile_add_prestart(struct plugin *p, struct grpc_call *call, char **ids)
{
    struct prestart_call *s = mem_new(sizeof *s);
    *s = (struct prestart_call){ .plugin = p,
                                 .call = call,
                                 .ids = ids,
                                 .since_us = clock_now().boot_us,
                                 .late = { .due = start_late, .arg = s },
                                 .next = p->starts };
    text_fit(s->why, sizeof s->why, "the kubelet or divvyd does not answer");
    p->starts = s;
    grpc_on_cancel(call, start_gone, s);
    loop_after(p->loop, &s->late, START_US);
    reconcile_schedule(p, 0);
}

static bool may_start(const struct plugin *p, struct prestart_call *s, const char *cdi)
{
    struct err why = ERR_INIT;
    for (size_t i = 0; s->ids[i]; i++) {
        if (pods_may_start(&p->pods, &p->leases, &p->devices, s->ids[i], s->since_us, cdi, &why))
            continue;
        const struct device *x = replicas_find(&p->devices, s->ids[i]);
        text_fit(s->why, sizeof s->why,
                 x && strcmp(p->refused_device, x->id) == 0 ? p->refusal : why.text);
        return false;
    }
    return true;
}

static void start_all(struct plugin *p)
{
    auto_free char *path = text_fmt("%s" CDI_FILE, p->settings.root);
    auto_free char *cdi = NULL;
    if (p->starts) /* without that file another one describes them, and nobody here knows */
        (void)file_read(AT_FDCWD, path, CDI_MAX, &cdi, NULL, NULL);
    for (struct prestart_call *s = p->starts, *next; s; s = next) {
        next = s->next;
        if (!may_start(p, s, cdi))
            continue;
        struct grpc_call *call = s->call;
        start_free(s);
        grpc_respond(call, "", 0);
    }
}

/* ---- the end of a round ---- */

static void end(struct plugin *p)
{
    p->running = false;
    start_all(p);
    loop_after(p->loop, &p->round,
               p->again                           ? 0
               : p->starts                        ? WAITING_US
               : p->pods.count || p->leases.count ? BUSY_US
                                                  : IDLE_US);
    p->again = false;
}

static void learned_leases(void *arg, int code, const char *text)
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
            log_line(LOG_WARN, "%s is not leased: %s", p->step_device, text);
        text_fit(p->refused_device, sizeof p->refused_device, p->step_device);
    } else if (strcmp(p->refused_device, p->step_device) == 0) {
        p->refused_device[0] = p->refusal[0] = '\0';
    }
    step(p);
}

/* Names of Kubernetes have letters, digits, '-' and '.'; anything else would be no JSON. */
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
    text_fit(name, sizeof name, holder->replica ? REPLICAS_HOLDER : whole);
    auto_free char *plain_id = plain(id), *plain_name = plain(name);
    auto_free char *json = text_fmt("{\"holder\":{\"kind\":\"kubernetes\",\"id\":\"%s\",\"name\":"
                                    "\"%s\"},\"part\":\"%s\"}",
                                    plain_id, plain_name, device->address);
    text_fit(p->step_device, sizeof p->step_device, device->id);
    log_line(LOG_INFO, "%s is for pod %s", device->address, whole);
    ask(p, "POST", "/v1/leases", json, stepped);
}

static void step(struct plugin *p)
{
    struct pod_next next = pods_next_step(&p->pods, &p->leases, &p->devices, &p->at);
    p->step_device[0] = '\0';
    if (next.step == POD_LEASE) {
        lease(p, next.holder, next.device);
    } else if (next.step == POD_RELEASE) {
        auto_free char *path = text_fmt("/v1/leases/%" PRIu64, next.lease.number);
        log_line(LOG_INFO, "%s is given back", next.lease.id);
        ask(p, "DELETE", path, NULL, stepped);
    } else if (p->stepped) {
        ask(p, "GET", "/v1/leases", NULL, learned_leases);
    } else {
        end(p);
    }
    p->stepped = p->stepped || next.step != POD_DONE;
}

/* ---- what is asked before ---- */

static void looked(void *arg, int code, const char *text)
{
    struct plugin *p = arg;
    p->asking = NULL;
    if (code == 0)
        (void)device_sync_update(p, text); /* the log says what was wrong */
    step(p);
}

static void told_leases(void *arg, int code, const char *text)
{
    struct plugin *p = arg;
    struct pod_leases leases;
    p->asking = NULL;
    if (code < 0 || pod_leases_read(text, &leases, NULL) < 0) {
        end(p); /* device_sync.c tells that divvyd does not answer */
        return;
    }
    pod_leases_done(&p->leases);
    p->leases = leases;
    p->at = 0;
    p->stepped = false;
    if (pods_need_inventory_refresh(&p->pods, &p->leases, &p->devices) || p->starts)
        ask(p, "GET", "/v1/inventory?fresh=true", NULL, looked);
    else
        step(p);
}

static void told_pods(void *arg, enum grpc_status status, const char *text, const void *message,
                      size_t len)
{
    struct plugin *p = arg;
    struct err e = ERR_INIT;
    struct pods pods;
    p->listing = NULL;
    if (status != GRPC_OK || pods_read(message, len, p->asked_us, &pods, &e) < 0) {
        const char *why = e.code ? e.text : text;
        if (strncmp(p->silence, why, sizeof p->silence - 1) != 0)
            log_line(LOG_WARN, "the kubelet does not say which pods have devices: %s", why);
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
    ask(p, "GET", "/v1/leases", NULL, told_leases);
}

static void begin(void *arg)
{
    struct plugin *p = arg;
    struct err e = ERR_INIT;
    p->running = true;
    p->asked_us = clock_now().boot_us;
    kubelet_checkpoint_read(p->unlisted);
    const struct grpc_request r = { .socket = p->pod_socket,
                                    .path = "/v1.PodResourcesLister/List",
                                    .message = "",
                                    .timeout_us = KUBELET_US };
    if (grpc_client_call_start(p->loop, &r, told_pods, p, &p->listing, &e) >= 0)
        return;
    if (log_once_is_new(p->silence, sizeof p->silence, e.text))
        log_line(LOG_WARN,
                 "cannot reach %s, so no container gets a GPU; if the kubelet runs with "
                 "--root-dir, pass that directory as --kubelet",
                 p->pod_socket);
    end(p); /* the kubelet is away; it has all pods when it comes back */
}

void reconcile_schedule(struct plugin *p, int64_t span_us)
{
    if (p->running)
        p->again = true;
    else
        loop_after(p->loop, &p->round, span_us);
}

void reconcile_start(struct plugin *p)
{
    p->unlisted = kubelet_checkpoint_new(p);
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
