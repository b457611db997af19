/* The plugin's life cycle, and the dispatch of the kubelet's requests. */
#include "kubernetes/device-plugin/plugin.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>

#include "base/cleanup.h"
#include "base/log.h"
#include "kubernetes/device-plugin/device_nodes.h"
#include "kubernetes/device-plugin/kubelet_messages.h"
#include "kubernetes/transport/node_object.h"
#include "kubernetes/device-plugin/internal.h"
#include "base/parse/json_fields.h"

/* after Allocate, for the kubelet to record the device's pod */
#define NAMED_US (CLOCK_SECOND / 10)

/* ---- kubelet requests ---- */

void plugin_handle_request(void *arg, struct grpc_call *c, const char *name, const void *message,
                           size_t len)
{
    struct plugin *p = arg;
    struct err e = ERR_INIT;
    AUTO(text) struct text response = TEXT_INIT;
    char **ids = NULL;
    int r = 0;
    if (strcmp(name, "Allocate") == 0) {
        auto_json json_t *cdi = device_nodes_load(&p->settings);
        r = message_allocate(message, len, &p->devices, &p->settings, cdi, clock_now().boot_us,
                             &response, &e);
        reconcile_schedule(p, NAMED_US);
    } else if (strcmp(name, "GetPreferredAllocation") == 0) {
        r = message_preferred(message, len, &p->devices, &p->settings, &response, &e);
    } else if (strcmp(name, "PreStartContainer") == 0) {
        r = message_prestart_ids(message, len, &ids, &e);
        if (r == 0) {
            prestart_add(p, c, ids);
            return;
        }
    } else {
        grpc_fail(c, GRPC_UNIMPLEMENTED, "unknown method");
        return;
    }
    if (r < 0)
        grpc_fail(c, GRPC_INVALID, e.text);
    else
        grpc_respond(c, response.buf, response.len);
}

/* ---- life cycle ---- */

static void check_dir(void *arg)
{
    struct plugin *p = arg;
    p->lost = !dir_is_at(p->lock, p->sockets);
    for (size_t i = 0; !p->lost && i < p->endpoint_count; i++)
        endpoint_check_registration(p->endpoints[i]);
}

static int lock_dir(struct plugin *p, struct err *e)
{
    p->lock = open(p->sockets, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (p->lock < 0)
        return err_sys(e, "cannot open the kubelet's directory %s (set it with --kubelet)",
                       p->sockets);
    if (flock(p->lock, LOCK_EX | LOCK_NB) < 0)
        return err_set(e, -EBUSY, "another divvy-device-plugin serves the kubelet at %s",
                       p->settings.kubelet);
    dir_watch_start(&p->dir, p->loop, (const char *const[]){ p->sockets, NULL });
    return 0;
}

/* Uses the pod's service account or a kubeconfig. Most features work without either. */
static int find_server(struct plugin *p, struct err *e)
{
    const struct apiserver_config config = { .kubeconfig = p->settings.kubeconfig,
                                             .url = p->settings.server };
    int r = node_name(p->settings.node, &p->node, e);
    if (r == 0)
        r = apiserver_open(p->loop, &config, &p->api, e);
    if (r != -ENOENT || config.kubeconfig || config.url)
        return r;
    if (p->settings.by_label)
        return err_set(e, -EINVAL,
                       "a directory of configuration files needs access to the API server; use "
                       "--kubeconfig, or name one file");
    if (p->settings.layouts || p->settings.create_after_us)
        return err_set(e, -EINVAL, "%s needs access to the API server; use --kubeconfig",
                       p->settings.layouts ? "--mig-config-file" : "--cut-after");
    return 0;
}

static void watch_pending_pods(struct plugin *p)
{
    pending_pods_free(take_ptr(p->waiting));
    if (p->api && (p->settings.create_after_us || p->settings.strategy == STRATEGY_SINGLE))
        p->waiting = pending_pods_new(p);
}

static void serve(struct plugin *p)
{
    p->serving = true;
    watch_pending_pods(p);
    device_sync_start(p);
    reconcile_start(p);
}

int plugin_open(struct loop *l, struct settings *take, struct plugin **ret, struct err *e)
{
    struct plugin *p = mem_new(sizeof *p);
    *p = (struct plugin){
        .loop = l, .settings = *take, .lock = -1, .dir = { .changed = check_dir, .arg = p }
    };
    *take = (struct settings)SETTINGS_INIT;
    p->sockets = kubelet_device_plugin_dir(p->settings.kubelet, KUBELET_DEVICE_PLUGINS);
    p->pod_socket = text_fmt(POD_RESOURCES_SOCKET, p->settings.kubelet);
    int r = lock_dir(p, e);
    if (r == 0)
        r = find_server(p, e);
    if (r < 0) {
        plugin_close(p);
        return r;
    }
    allocatable_start(p);
    if (p->api)
        p->describe = node_labeller_new(p);
    if (p->settings.layouts && p->api)
        p->label = mig_config_label_new(p);
    if (!p->settings.by_label)
        serve(p);
    *ret = p;
    return 0;
}

void plugin_set_settings(struct plugin *p, struct settings *take)
{
    char *kubelet = p->settings.kubelet, *root = p->settings.root;
    bool changed = take->strategy != p->settings.strategy ||
                   take->create_after_us != p->settings.create_after_us;
    free(take->kubelet);
    free(take->root);
    p->settings.kubelet = p->settings.root = NULL;
    settings_done(&p->settings);
    p->settings = *take;
    p->settings.kubelet = kubelet;
    p->settings.root = root;
    *take = (struct settings)SETTINGS_INIT;
    if (!p->serving)
        serve(p);
    else if (changed)
        watch_pending_pods(p);
    device_sync_publish(p);
}

bool plugin_is_lost(const struct plugin *p)
{
    return p->lost;
}

void plugin_retire(struct plugin *p)
{
    p->retired = true;
    node_labeller_retire(p->describe);
    devices_retire(&p->devices);
    device_sync_publish(p);
}

bool plugin_is_retired(const struct plugin *p)
{
    return !p->numbers.busy && !devices_need_withdrawal(&p->devices) && !p->telling.asking &&
           node_labeller_is_retired(p->describe);
}

void plugin_close(struct plugin *p)
{
    if (!p)
        return;
    /* first, to cancel pending PreStartContainer calls */
    for (size_t i = 0; i < p->endpoint_count; i++)
        endpoint_free(p->endpoints[i]);
    device_sync_stop(p);
    reconcile_stop(p);
    allocatable_stop(p);
    mig_config_label_free(p->label);
    node_labeller_free(p->describe);
    pending_pods_free(p->waiting);
    offers_stop(p);
    apiserver_close(p->api);
    free(p->endpoints);
    dir_watch_stop(&p->dir);
    if (p->lock >= 0)
        (void)close(p->lock);
    devices_done(&p->devices);
    pods_done(&p->pods);
    pod_leases_done(&p->leases);
    settings_done(&p->settings);
    free(p->node);
    free(p->sockets);
    free(p->pod_socket);
    free(p);
}
