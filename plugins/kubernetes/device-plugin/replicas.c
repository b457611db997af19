/* Resource names and device IDs for time-slicing. */
#include "kubernetes/device-plugin/replicas.h"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "kubernetes/device-plugin/gpu_shares.h"

uint32_t replicas_of(const struct time_slicing *t, const char *resource)
{
    uint32_t most = 0;
    for (size_t i = 0; i < t->count; i++) {
        if (!text_starts(resource, t->list[i].resource))
            continue;
        const char *rest = resource + strlen(t->list[i].resource);
        if ((!rest[0] || strcmp(rest, REPLICAS_SUFFIX) == 0) && t->list[i].replicas > most)
            most = t->list[i].replicas;
    }
    return most;
}

bool replicas_is_renamed(const char *resource)
{
    return text_same(strrchr(resource, '.'), REPLICAS_SUFFIX);
}

void replicas_apply(struct device *x, const struct time_slicing *t)
{
    x->replicas = replicas_of(t, x->resource);
    if (!x->replicas || !t->rename)
        return;
    auto_free char *name = text_fmt("%s" REPLICAS_SUFFIX, x->resource);
    text_fit(x->resource, sizeof x->resource, name);
}

void replicas_keep(struct device *x, const struct pods *pods, const struct time_slicing *t)
{
    uint32_t held = 0, wanted = replicas_of(t, x->resource);
    for (size_t i = 0; i < pods->count; i++)
        if (pods->list[i].replica > held && strcmp(pods->list[i].id, x->id) == 0)
            held = pods->list[i].replica;
    x->replicas = held && wanted > held ? wanted : held;
}

struct device *replicas_find(const struct devices *d, const char *id)
{
    char uuid[DEVICE_ID_SIZE];
    gpu_shares_parent_uuid(id, uuid);
    struct device *x = devices_find(d, uuid);
    return x && x->replicas && x->resource[0] ? x : devices_find(d, id);
}
