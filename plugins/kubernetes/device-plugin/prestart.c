/* Holds PreStartContainer calls until the container's devices and limits are ready. */
#include <fcntl.h>
#include <string.h>

#include "base/file.h"
#include "base/log.h"
#include "base/parse/json_fields.h"
#include "base/strv.h"
#include "kubernetes/device-plugin/container_limits.h"
#include "kubernetes/device-plugin/device_nodes.h"
#include "kubernetes/device-plugin/internal.h"
#include "kubernetes/device-plugin/kubelet_messages.h"
#include "kubernetes/device-plugin/replicas.h"
#include "kubernetes/transport/log_once.h"

#define START_US (25 * CLOCK_SECOND) /* the kubelet waits for 30 s */
#define CDI_MAX (8u * 1024u * 1024u)

static void start_free(struct prestart_call *s)
{
    struct plugin *p = s->plugin;
    for (struct prestart_call **at = &p->starts; *at; at = &(*at)->next)
        if (*at == s) {
            *at = s->next;
            break;
        }
    loop_cancel_timer(p->loop, &s->late);
    divvyd_call_cancel(s->asking);
    strv_free(s->ids);
    free(s);
}

static void on_start_cancelled(void *arg)
{
    start_free(arg);
}

static void on_start_timeout(void *arg)
{
    struct prestart_call *s = arg;
    log_line(LOG_WARN, "a container cannot start yet: %s", s->why);
    grpc_fail(s->call, GRPC_UNAVAILABLE, s->why); /* the kubelet retries */
    start_free(s);
}

void prestart_add(struct plugin *p, struct grpc_call *call, char **ids)
{
    struct prestart_call *s = mem_new(sizeof *s);
    *s = (struct prestart_call){ .plugin = p,
                                 .call = call,
                                 .ids = ids,
                                 .since_us = clock_now().boot_us,
                                 .late = { .due = on_start_timeout, .arg = s },
                                 .next = p->starts };
    text_fit(s->why, sizeof s->why, "the kubelet or divvyd does not respond");
    p->starts = s;
    grpc_on_cancel(call, on_start_cancelled, s);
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

static void release(struct prestart_call *s)
{
    struct grpc_call *call = s->call;
    start_free(s);
    grpc_respond(call, "", 0);
}

/* ---- the CUDA shim ---- */

/* What Allocate answered decides, not the current setting: the kubelet uses that answer again. */
static bool was_given_shim(const struct plugin *p, char *const *ids, const char *container)
{
    const struct device *x = ids[0] ? devices_find(&p->devices, ids[0]) : NULL;
    if (!x || !x->share)
        return false;
    int r = kubelet_checkpoint_responses_contain(p->unlisted, container);
    return r < 0 ? x->shim : r;
}

static void on_shim(void *arg, int code, const char *text)
{
    struct prestart_call *s = arg;
    s->asking = NULL;
    if (code == 0)
        release(s);
    else if (log_once_is_new(s->why, sizeof s->why, text)) /* the next round tries again */
        log_line(LOG_WARN, "cannot set up the CUDA shim for a container: %s", text);
}

static void request_shim(struct plugin *p, struct prestart_call *s, const char *container)
{
    auto_json json_t *body = json_pack("{s:s,s:[]}", "container", container, "leases");
    for (char **id = s->ids; *id; id++) {
        const struct pod_lease *lease = pod_leases_find(&p->leases, *id);
        if (!lease) {
            text_fit(s->why, sizeof s->why, "divvyd has not leased the container's shares yet");
            return;
        }
        json_add(json_object_get(body, "leases"), json_integer((json_int_t)lease->number));
    }
    auto_free char *json = json_dumps(body, JSON_COMPACT);
    s->asking = divvyd_call_start(p->loop, p->settings.root, "POST", "/v1/leases/shim", json,
                                  START_US, on_shim, s);
}

void prestart_release_ready(struct plugin *p)
{
    auto_free char *path = text_fmt("%s" CDI_FILE, p->settings.root);
    auto_free char *cdi = NULL;
    if (p->starts) /* without this file, another one describes the devices and cannot be checked */
        (void)file_read(AT_FDCWD, path, CDI_MAX, &cdi, NULL, NULL);
    for (struct prestart_call *s = p->starts, *next; s; s = next) {
        next = s->next;
        if (s->asking || !may_start(p, s, cdi))
            continue;
        auto_free char *container = container_limits_id(s->ids, strv_count(s->ids));
        if (was_given_shim(p, s->ids, container))
            request_shim(p, s, container);
        else
            release(s);
    }
}
