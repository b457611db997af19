/* Reads the kubelet's checkpoint file, and finds out which of its pods have ended. */
#include "kubernetes/transport/kubelet_checkpoint.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/log.h"
#include "kubernetes/transport/apiserver.h"
#include "kubernetes/transport/base64.h"
#include "kubernetes/transport/log_once.h"
#include "kubernetes/transport/pod_resources.h"
#include "base/parse/json_fields.h"

#define CHECKPOINT_MAX (8u * 1024u * 1024u)
#define LOOKUP_US (5 * CLOCK_SECOND) /* after this, a device is leased without its pod's name */

/* One device of one pod in the checkpoint. */
struct kubelet_allocation {
    char *uid, *container, *resource, *id;
    char *pod;            /* "namespace/name"; NULL: not known */
    char *listed_as;      /* the pod under which a kubelet has listed it; NULL: none has */
    int64_t listed_by;    /* the kubelet_identity behind the last list, if that had it; else 0 */
    int64_t since_us;     /* when it was first missing from the list (boot time); 0: never */
    bool settled;         /* the kubelet lists it, or its pod has ended */
    bool in_file, in_api; /* seen in the latest read, and in the latest list of pods */
};

struct kubelet_checkpoint {
    struct kubelet_checkpoint_user user;
    struct kubelet_allocation *list;
    size_t count, alloc;
    struct apiserver_watch *watch;
    int64_t asked;     /* the kubelet_identity when the list was requested */
    char warning[256]; /* already logged */
};

static void remove_at(struct kubelet_checkpoint *u, size_t i)
{
    struct kubelet_allocation *a = &u->list[i];
    free(a->uid);
    free(a->container);
    free(a->resource);
    free(a->id);
    free(a->pod);
    free(a->listed_as);
    *a = u->list[--u->count];
}

/* ---- the checkpoint ---- */

static void read_device(struct kubelet_checkpoint *u, const json_t *entry, const char *id)
{
    const char *uid = apiserver_text(entry, "PodUID");
    if (!id || !uid[0] || !pod_device_id_is_uuid(id))
        return;
    for (size_t i = 0; i < u->count; i++)
        if (text_same(u->list[i].uid, uid) && text_same(u->list[i].id, id)) {
            u->list[i].in_file = true;
            return;
        }
    ARRAY_ROOM(u->list, u->alloc, u->count + 1);
    u->list[u->count++] =
        (struct kubelet_allocation){ .uid = text_dup(uid),
                                     .container = text_dup(apiserver_text(entry, "ContainerName")),
                                     .resource = text_dup(apiserver_text(entry, "ResourceName")),
                                     .id = text_dup(id),
                                     .in_file = true };
}

static void read_entry(struct kubelet_checkpoint *u, const json_t *entry)
{
    const char *numa_node;
    json_t *ids;
    json_object_foreach(json_object_get(entry, "DeviceIDs"), numa_node, ids)
    {
        for (size_t i = 0; i < json_array_size(ids); i++)
            read_device(u, entry, json_string_value(json_array_get(ids, i)));
    }
}

static char *checkpoint_path(const struct kubelet_checkpoint *u)
{
    return text_fmt("%s/kubelet_internal_checkpoint", u->user.device_plugins);
}

int kubelet_checkpoint_responses_contain(const struct kubelet_checkpoint *u, const char *word)
{
    auto_free char *path = checkpoint_path(u), *text = NULL;
    int r = file_read(AT_FDCWD, path, CHECKPOINT_MAX, &text, NULL, NULL);
    auto_json json_t *file = r < 0 ? NULL : json_loads(text, JSON_DECODE_INT_AS_REAL, NULL);
    const json_t *entries = apiserver_value(file, "Data.PodDeviceEntries");
    r = -ENODATA;
    for (size_t i = 0; r != 1 && i < json_array_size(entries); i++) {
        AUTO(text) struct text response = TEXT_INIT;
        if (base64_decode(apiserver_text(json_array_get(entries, i), "AllocResp"), &response) &&
            response.len)
            r = memmem(response.buf, response.len, word, strlen(word)) != NULL;
    }
    return r;
}

/* Changes whenever the kubelet restarts, because it creates its socket again. -1: no socket. */
static int64_t kubelet_identity(const struct kubelet_checkpoint *u)
{
    struct stat st;
    auto_free char *socket = text_fmt(POD_RESOURCES_SOCKET, u->user.kubelet);
    if (stat(socket, &st) < 0)
        return -1;
    return (int64_t)st.st_mtim.tv_sec * CLOCK_SECOND + st.st_mtim.tv_nsec / 1000;
}

void kubelet_checkpoint_read(struct kubelet_checkpoint *u)
{
    struct err e = ERR_INIT;
    u->asked = kubelet_identity(u);
    auto_free char *path = checkpoint_path(u);
    auto_free char *text = NULL;
    int r = file_read(AT_FDCWD, path, CHECKPOINT_MAX, &text, NULL, &e);
    auto_json json_t *file = r < 0 ? NULL : json_loads(text, JSON_DECODE_INT_AS_REAL, NULL);
    const json_t *entries = apiserver_value(file, "Data.PodDeviceEntries");
    if (!entries) { /* keep the known entries */
        if (r != -ENOENT &&
            log_once_is_new(u->warning, sizeof u->warning, r < 0 ? e.text : "unknown format"))
            log_line(LOG_WARN,
                     "cannot read %s (%s); do not repartition GPUs while init containers use them",
                     path, u->warning);
        return;
    }
    u->warning[0] = '\0';
    for (size_t i = 0; i < u->count; i++)
        u->list[i].in_file = false;
    for (size_t i = 0; i < json_array_size(entries); i++)
        read_entry(u, json_array_get(entries, i));
    for (size_t i = u->count; i > 0; i--)
        if (!u->list[i - 1].in_file)
            remove_at(u, i - 1);
}

/* ---- which pods have ended ---- */

/* A static pod has a different UID in the kubelet than in the API server. */
static const char *kubelet_uid(const json_t *pod)
{
    const json_t *annotations = apiserver_value(pod, "metadata.annotations");
    const char *uid =
        json_string_value(json_object_get(annotations, "kubernetes.io/config.mirror"));
    return uid ? uid : apiserver_text(pod, "metadata.uid");
}

static void pod_changed(void *arg, enum apiserver_event news, json_t *pod)
{
    struct kubelet_checkpoint *u = arg;
    const char *phase = apiserver_text(pod, "status.phase"), *uid = kubelet_uid(pod);
    for (size_t i = 0; i < u->count; i++) {
        struct kubelet_allocation *a = &u->list[i];
        if (a->settled || !a->since_us || (pod && !text_same(a->uid, uid)))
            continue;
        if (news == APISERVER_LIST_BEGIN) {
            a->in_api = false;
            continue;
        }
        if (pod) {
            a->in_api = news == APISERVER_UPDATED && !text_same(phase, "Succeeded") &&
                        !text_same(phase, "Failed");
            free(a->pod);
            a->pod = text_fmt("%s/%s", apiserver_text(pod, "metadata.namespace"),
                              apiserver_text(pod, "metadata.name"));
        }
        a->settled = !a->in_api;
        u->user.changed(u->user.arg);
    }
}

/* False also where the kubelet's pods directory is not visible, as in a container. */
static bool directory_is_gone(const struct kubelet_checkpoint *u,
                              const struct kubelet_allocation *a)
{
    auto_free char *all = text_fmt("%s/pods", u->user.kubelet);
    auto_free char *own = text_fmt("%s/%s", all, a->uid);
    return access(all, X_OK) == 0 && access(own, F_OK) < 0 && errno == ENOENT;
}

static const struct pod_device *find_listed(const struct pods *pods,
                                            const struct kubelet_allocation *a)
{
    auto_free char *id = text_dup(a->id);
    struct pod_device wanted = { .resource = a->resource, .id = id };
    pod_device_split_id(&wanted);
    for (size_t i = 0; i < pods->count; i++)
        if (pods->list[i].replica == wanted.replica && text_same(pods->list[i].id, id))
            return &pods->list[i];
    return NULL;
}

/* A device that leaves the list has lost its pod, unless another kubelet had listed it. */
static void settle_listed(struct kubelet_checkpoint *u, const struct pods *pods)
{
    int64_t answered_by = kubelet_identity(u);
    for (size_t i = 0; i < u->count; i++) {
        struct kubelet_allocation *a = &u->list[i];
        const struct pod_device *listed = find_listed(pods, a);
        bool lost_in_restart = !listed && a->listed_by && a->listed_by != answered_by;
        if (listed) {
            a->settled = true;
            free(a->listed_as);
            a->listed_as = text_dup(listed->pod);
        } else if (lost_in_restart) {
            a->settled = false;
            a->since_us = 0;
            free(take_ptr(a->pod));
        }
        a->listed_by = listed ? u->asked : 0;
    }
}

static char *pod_name(const struct kubelet_allocation *a)
{
    const char *name = a->listed_as ? a->listed_as : a->pod;
    return name ? text_dup(name) : text_fmt("unknown/%s", a->uid);
}

void kubelet_checkpoint_add_unlisted(struct kubelet_checkpoint *u, struct pods *pods)
{
    const struct kubelet_checkpoint_user *p = &u->user;
    size_t listed = pods->count;
    bool relist = false; /* only a list newer than an entry shows that its pod has ended */
    settle_listed(u, pods);
    for (size_t i = 0; i < u->count; i++) {
        struct kubelet_allocation *a = &u->list[i];
        if (a->settled)
            continue;
        if (!a->since_us) {
            a->since_us = pods->listed_us;
            relist = true;
        }
        bool recent = pods->listed_us - a->since_us < LOOKUP_US;
        bool absent = !a->pod && directory_is_gone(u, a);
        if (absent && !recent)
            continue;
        ARRAY_ROOM(pods->list, pods->alloc, pods->count + 1);
        pods->list[pods->count++] =
            (struct pod_device){ .resource = text_dup(a->resource),
                                 .id = text_dup(a->id),
                                 .pod = pod_name(a),
                                 .container = text_dup(a->container),
                                 .uid =
                                     a->listed_as ? NULL : text_dup(a->uid), /* keeps its lease */
                                 .unconfirmed = absent || (p->api && !a->pod && recent) };
        pod_device_split_id(&pods->list[pods->count - 1]);
    }
    if (relist || pods->count == listed)
        apiserver_watch_stop(take_ptr(u->watch));
    if (p->api && !u->watch && pods->count > listed) {
        auto_free char *path = text_fmt("/api/v1/pods?fieldSelector=spec.nodeName%%3D%s", p->node);
        u->watch = apiserver_watch_start_matching(p->api, path, "\"limits\"", pod_changed, u);
    }
}

struct kubelet_checkpoint *kubelet_checkpoint_new(const struct kubelet_checkpoint_user *user)
{
    struct kubelet_checkpoint *u = mem_new(sizeof *u);
    u->user = *user;
    return u;
}

void kubelet_checkpoint_free(struct kubelet_checkpoint *u)
{
    if (!u)
        return;
    apiserver_watch_stop(u->watch);
    while (u->count)
        remove_at(u, u->count - 1);
    free(u->list);
    free(u);
}
