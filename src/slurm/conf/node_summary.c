#include "slurm/conf/node_summary.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/parse/json_writer.h"
#include "core/plan/mig_occupancy.h"
#include "core/proto/gpu_json.h"
#include "slurm/conf/job_reconcile.h"
#include "slurm/conf/parser.h"

#define PREFIX "{\"divvy\":"

/* The members that are kept, at any depth. */
static const char state_keys[] =
    "driver_version,from_daemon,cards,gpu,uuid,health,health_state,quarantine,reserved,pool,mode,"
    "owners_known,board,name,units,mem_bytes,reserved_bytes,profiles,id,mig_capable,mig_now,"
    "mig_pending,slices,profile_id,gi,ci,start,full,shared,open,shares,memory_held,enforced_by,"
    "hold,"
    "kind,job,free,profile,room_bytes";
static const char measurement_keys[] = "taken_boot_us,taken_wall_us,since_boot_us,temperature_c,"
                                       "power_mw,load_percent,mem_total_bytes,mem_used_bytes,"
                                       "used_bytes";

static void visit(json_t *parts, void (*each)(json_t *holder, void *arg), void *arg)
{
    for (size_t i = 0; i < json_array_size(parts); i++) {
        json_t *part = json_array_get(parts, i), *holder = json_object_get(part, "hold");
        if (json_is_object(holder))
            each(holder, arg);
        visit(json_object_get(part, "slices"), each, arg);
        visit(json_object_get(json_object_get(part, "shared"), "shares"), each, arg);
    }
}

void slurm_summary_for_each_holder(json_t *inventory, void (*each)(json_t *holder, void *arg),
                                   void *arg)
{
    visit(json_object_get(inventory, "cards"), each, arg);
}

/* Only a Slurm job keeps an identity. */
static void anonymize(json_t *holder, void *leases)
{
    json_t *list = json_object_get(leases, "leases");
    json_int_t lease = json_get_integer(holder, "lease");
    json_int_t since_boot_us = json_get_integer(holder, "since_boot_us");
    uint64_t job = 0;
    for (size_t i = 0; i < json_array_size(list); i++)
        if (json_get_integer(json_array_get(list, i), "id") == lease)
            job = slurm_lease_job(json_array_get(list, i));
    (void)json_object_clear(holder); /* it is an object */
    json_put_text(holder, "kind", job ? "job" : "lease");
    json_put_nonzero(holder, "job", (int64_t)job);
    json_put_nonzero(holder, "since_boot_us", job ? since_boot_us : 0);
}

static void add_free_slices(json_t *list, const struct gpu_model *model, struct occupancy taken)
{
    for (uint32_t units = model->units; units; units--)
        for (const struct profile *p = model->profiles; p < model->profiles + model->profile_count;
             p++)
            for (uint32_t i = 0; i < p->start_count; i++) {
                if (p->units != units || strchr(p->name, '+') ||
                    !occupancy_fits(&taken, model, p, p->starts[i]))
                    continue;
                occupancy_add(&taken, model, p, p->starts[i]);
                json_add(list, json_pack("{ss ss si si sI}", "kind", "slice", "profile", p->name,
                                         "start", (int)p->starts[i], "units", (int)units,
                                         "mem_bytes", (json_int_t)p->mem_bytes));
            }
}

/* The largest slices that fit. Only Slurm knows whether one of its whole GPUs is allocated. */
static json_t *free_slices(const struct inventory_gpu *gpu)
{
    const struct gpu_model *model = &gpu->gpu.gpu_model;
    struct occupancy taken = { .units = 0 };
    json_t *list = json_array();
    if (gpu->pool != POOL_SLURM || !gpu_mode_allows_slices(gpu->mode) || gpu->reserved[0] ||
        gpu->holder.kind != HOLDER_NOBODY || gpu->gpu.health != GPU_OK || gpu->quarantined ||
        !health_accepts_jobs(gpu->health.state))
        return list;
    for (size_t i = 0; i < gpu->gpu.slice_count; i++) {
        const struct slice *slice = &gpu->gpu.slices[i];
        const struct profile *p = gpu_model_profile_by_id(model, slice->profile_id);
        if (gpu->slices[i].holder.kind == HOLDER_NOBODY &&
            health_accepts_jobs(gpu->slices[i].health.state))
            continue;
        if (p)
            occupancy_add(&taken, model, p, slice->start);
        else
            occupancy_add_units(&taken, slice->start, slice->units);
    }
    add_free_slices(list, model, taken);
    return list;
}

static bool has_profile(const struct gpu *gpu, json_int_t id)
{
    for (size_t i = 0; i < gpu->slice_count; i++)
        if (gpu->slices[i].profile_id == id)
            return true;
    return false;
}

/* Reasons are free text, which can name users. */
static void shorten_gpu(json_t *json, const struct inventory_gpu *gpu)
{
    json_t *profiles = json_object_get(json_object_get(json, "board"), "profiles");
    for (size_t i = json_array_size(profiles); i--;)
        if (!has_profile(&gpu->gpu, json_get_integer(json_array_get(profiles, i), "id")))
            (void)json_array_remove(profiles, i); /* it exists */
    json_put_text(json, "quarantine", gpu->quarantined ? "see the node" : NULL);
    json_put_text(json, "reserved", gpu->reserved[0] ? "see the node" : NULL);
    json_put(json, "free", free_slices(gpu));
}

static void prune(json_t *json, bool measurements)
{
    const char *key;
    json_t *value;
    void *next;
    for (size_t i = 0; i < json_array_size(json); i++)
        prune(json_array_get(json, i), measurements);
    json_object_foreach_safe(json, next, key, value)
    {
        bool kept = slurm_list_has(state_keys, key) ||
                    (measurements && slurm_list_has(measurement_keys, key));
        if (kept && !json_is_null(value) && !json_is_false(value))
            prune(value, measurements);
        else
            (void)json_object_del(json, key); /* it exists */
    }
}

char *slurm_summary_write(const struct inventory *inv, json_t *leases, bool measurements)
{
    auto_json json_t *json = inventory_to_json(inv);
    for (size_t i = 0; i < inv->gpu_count; i++)
        shorten_gpu(json_array_get(json_object_get(json, "cards"), i), &inv->gpus[i]);
    slurm_summary_for_each_holder(json, anonymize, leases);
    prune(json, measurements);
    auto_free char *text = json_write_compact(json);
    return text_fmt(PREFIX "%s}", text);
}

bool slurm_summary_is_ours(const char *extra)
{
    auto_json json_t *inventory = slurm_summary_read(extra);
    return inventory != NULL;
}

/* An object with further members is the site's: it would lose them. */
json_t *slurm_summary_read(const char *extra)
{
    auto_json json_t *json = json_loads(extra, 0, NULL);
    json_t *inventory = json_object_get(json, "divvy");
    return json_object_size(json) == 1 && json_is_object(inventory) ? json_incref(inventory) : NULL;
}
