/* Accessors for the in-memory GPU state. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/gpus/internal.h"

void gpus_open(struct daemon *d, const struct inventory_callbacks *events)
{
    d->gpus = mem_new(sizeof *d->gpus);
    d->gpus->events = *events;
}

void gpus_close(struct daemon *d)
{
    if (d->gpus) {
        json_decref(d->gpus->published);
        json_decref(d->gpus->gone);
        free(d->gpus->volatile_states);
    }
    free(take_ptr(d->gpus));
}

void gpus_complete_uuid(const struct daemon *d, const char *bus_id, char uuid[GPU_UUID_SIZE])
{
    for (size_t i = 0; !uuid[0] && bus_id[0] && i < d->gpus->count; i++)
        if (strcmp(d->gpus->list[i]->row.bus_id, bus_id) == 0)
            memcpy(uuid, d->gpus->list[i]->row.uuid, GPU_UUID_SIZE);
}

size_t gpus_count(const struct daemon *d)
{
    return d->gpus->count;
}

struct gpu_record *gpus_at(const struct daemon *d, size_t i)
{
    return d->gpus->list[i];
}

struct inventory *gpus_cached_inventory(const struct daemon *d)
{
    return &d->gpus->inventory;
}

const struct inventory_gpu *gpus_shared_by(const struct daemon *d, const struct placement *p)
{
    bool shares = p->count && p->items[0].kind == ALLOCATION_SHARE;
    return shares ? inventory_gpu_by_uuid(gpus_cached_inventory(d), p->items[0].gpu_uuid) : NULL;
}

uint64_t gpus_inventory_generation(const struct daemon *d)
{
    return d->gpus->inventories;
}

void gpus_invalidate(struct daemon *d)
{
    d->gpus->stale = true;
}

bool gpus_is_stale(const struct daemon *d)
{
    return d->gpus->stale;
}

bool gpus_have_snapshot(const struct daemon *d)
{
    return d->gpus->came;
}

struct now gpus_snapshot_time(const struct daemon *d)
{
    return d->gpus->taken;
}

const char *gpus_driver_version(const struct daemon *d)
{
    return d->gpus->driver_version;
}

const char *gpus_driver_error(const struct daemon *d)
{
    return d->gpus->driver_error[0] ? d->gpus->driver_error : NULL;
}

bool gpus_set_driver_error(struct daemon *d, const char *why)
{
    bool first = !d->gpus->driver_error[0];
    d->gpus->compared = false; /* the driver may be reloaded before it responds again */
    (void)snprintf(d->gpus->driver_error, sizeof d->gpus->driver_error, "%s",
                   why); /* may truncate */
    return first;
}

void gpus_forget_snapshot(struct daemon *d)
{
    d->gpus->came = false;
}

struct driver_workers *gpus_driver_workers(const struct daemon *d)
{
    return &d->gpus->children;
}
