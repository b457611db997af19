/* Reads device nodes from divvyd's CDI specification. */
#include "kubernetes/device-plugin/device_nodes.h"

#include "base/cleanup.h"
#include "base/log.h"
#include "kubernetes/transport/apiserver.h"
#include "base/parse/json_fields.h"

json_t *device_nodes_load(const struct settings *s)
{
    if (!s->nodes || s->lists & (LIST_CDI_CRI | LIST_CDI_ANNOTATIONS))
        return NULL;
    auto_free char *path = text_fmt("%s" CDI_FILE, s->root);
    json_t *cdi = json_load_file(path, 0, NULL);
    if (!cdi)
        log_line(LOG_WARN,
                 "pass-device-specs has no effect: cannot read %s; set 'cdi: on' in divvy.yaml",
                 path);
    return cdi;
}

static void add_edits(const json_t *owner, json_t *ret)
{
    const json_t *nodes = apiserver_value(owner, "containerEdits.deviceNodes");
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const char *path = apiserver_text(json_array_get(nodes, i), "path");
        const char *host = apiserver_text(json_array_get(nodes, i), "hostPath");
        if (path[0])
            json_put_text(ret, path, host[0] ? host : path);
    }
}

void device_nodes_add(const json_t *cdi, const char *uuid, json_t *ret)
{
    const json_t *devices = json_object_get(cdi, "devices");
    add_edits(cdi, ret);
    for (size_t i = 0; i < json_array_size(devices); i++)
        if (text_same(apiserver_text(json_array_get(devices, i), "name"), uuid))
            add_edits(json_array_get(devices, i), ret);
}
