#include "slurm/conf/node_summary.h"

#include "base/cleanup.h"
#include "base/parse/json_writer.h"
#include "core/plan/free_placements.h"
#include "core/proto/gpu_json.h"
#include "slurm/conf/allocatable_gres_counts.h"
#include "slurm/conf/job_reconcile.h"
#include "slurm/conf/parser.h"

#define PREFIX "{\"divvy\":"

/* The members that are kept, at any depth. */
static const char state_keys[] =
    "driver_version,from_daemon,cards,gpu,uuid,health,health_state,pool,mode,"
    "owners_known,board,name,units,mem_bytes,reserved_bytes,profiles,id,mig_capable,mig_now,"
    "mig_pending,slices,profile_id,gi,ci,start,full,shared,open,shares,memory_held,enforced_by,"
    "hold,kind,job,free,profile,room_bytes,mode_stays,processes";
/* Free text, which can name users. */
static const char reason_keys[] = "quarantine,reserved,trouble,health_reason,in_the_way";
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

static json_t *placement_to_json(const struct free_placement *p, uint64_t mem_bytes)
{
    if (!p->profile)
        return json_pack("{ss sI}", "kind", p->kind == ALLOCATION_GPU ? "gpu" : "share",
                         "mem_bytes", (json_int_t)mem_bytes);
    return json_pack("{ss ss si si sI}", "kind", "slice", "profile", p->profile->name, "start",
                     (int)p->start, "units", (int)p->profile->units, "mem_bytes",
                     (json_int_t)mem_bytes);
}

/* What a Slurm job could get. Only Slurm knows whether one of its own GPUs is allocated. */
static json_t *list_free(const struct inventory_gpu *gpu, struct now now, bool all_requests)
{
    json_t *list = json_array();
    if (gpu->pool != POOL_SLURM || slurm_allocates_gpu(gpu, all_requests))
        return list;
    struct inventory_gpu offered = *gpu; /* borrows its arrays */
    const struct inventory one = { .gpus = &offered, .gpu_count = 1, .now = now };
    offered.mode = all_requests ? gpu->mode : MODE_SLICES;
    AUTO(free_placements)
    struct free_placements all =
        free_placements_list(&one, &(struct place_rules){ .slices_of_all = true });
    for (size_t i = 0; i < all.count; i++) {
        const struct free_placement *p = &all.items[i];
        /* Slurm's shares are whole GiB. */
        uint64_t bytes = p->kind == ALLOCATION_SHARE ? p->mem_bytes >> 30 << 30 : p->mem_bytes;
        if (bytes)
            json_add(list, placement_to_json(p, bytes));
    }
    return list;
}

static bool has_profile(const struct gpu *gpu, json_int_t id)
{
    for (size_t i = 0; i < gpu->slice_count; i++)
        if (gpu->slices[i].profile_id == id)
            return true;
    return false;
}

static void shorten_gpu(json_t *json, const struct inventory_gpu *gpu)
{
    json_t *profiles = json_object_get(json_object_get(json, "board"), "profiles");
    for (size_t i = json_array_size(profiles); i--;)
        if (!has_profile(&gpu->gpu, json_get_integer(json_array_get(profiles, i), "id")))
            (void)json_array_remove(profiles, i);               /* it exists */
    (void)json_array_clear(json_object_get(json, "processes")); /* null if they are unknown */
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
        if (json_is_string(value) && slurm_list_has(reason_keys, key))
            json_put_text(json, key, "see the node");
        else if (kept && !json_is_null(value) && !json_is_false(value))
            prune(value, measurements);
        else
            (void)json_object_del(json, key); /* it exists */
    }
}

char *slurm_summary_write(const struct inventory *inv, json_t *leases, bool all_requests,
                          bool measurements)
{
    auto_json json_t *json = inventory_to_json(inv);
    for (size_t i = 0; i < inv->gpu_count; i++) {
        json_t *gpu = json_array_get(json_object_get(json, "cards"), i);
        shorten_gpu(gpu, &inv->gpus[i]);
        json_put(gpu, "free", list_free(&inv->gpus[i], inv->now, all_requests));
    }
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
