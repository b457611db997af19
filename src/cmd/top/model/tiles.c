#include "cmd/top/model/tiles.h"

#include <inttypes.h>
#include <string.h>

#include "base/parse/json_fields.h"
#include "client/render/gpus_view.h"
#include "client/render/load_view.h"
#include "client/render/vgpu_format.h"
#include "cmd/top/model/short_text.h"
#include "core/gpu/gpu_address.h"
#include "core/gpu/shared_gpu_capacity.h"
#include "core/gpu/unmanaged/unmanaged_process.h"
#include "core/proto/lease.h"
#include "core/proto/usage_ratios.h"

/* The state for dividing one GPU. */
struct division {
    const struct server_state *state;
    const struct inventory_gpu *g;
    json_t *json; /* the GPU in divvyd's response; NULL without divvyd */
    size_t index, first;
    struct tiles *tiles;
};

void tiles_done(struct tiles *t)
{
    free(t->items);
}

const char *gpu_failure(const struct inventory_gpu *g)
{
    if (g->gpu.health != GPU_OK)
        return gpu_health_name(g->gpu.health);
    return g->quarantined ? "quarantined" : NULL;
}

const char *gpu_warning(const struct inventory_gpu *g)
{
    bool warns = !gpu_failure(g) && g->health.state > HEALTH_UNWATCHED;
    return warns ? health_state_name(g->health.state) : NULL;
}

char *gpu_health_reason(const struct inventory_gpu *g)
{
    struct text t = TEXT_INIT;
    if (g->gpu.health != GPU_OK)
        text_add(&t, g->gpu.health_detail);
    else
        text_add(&t, g->quarantined ? g->quarantine : g->health_reason);
    return text_take(&t);
}

const char *lease_tag(const char *kind)
{
    if (text_same(kind, "vgpu"))
        return "VM";
    return text_same(kind, "kubernetes") ? "pod" : text_same(kind, "slurm") ? "Slurm" : "lease";
}

static uint32_t ppm_of(uint64_t part, uint64_t whole)
{
    return part >= whole ? PPM : (uint32_t)((double)part * PPM / (double)whole + 0.5);
}

/* Appends a tile that spans the GPU. The pointer is valid until the next call. */
static struct tile *add_tile(const struct division *d, enum tile_kind kind, const char *who)
{
    struct tiles *t = d->tiles;
    ARRAY_ROOM(t->items, t->alloc, t->count + 1);
    struct tile *tile = &t->items[t->count++];
    *tile = (struct tile){ .kind = kind, .allocation = ALLOCATION_GPU, .gpu = d->index, .tag = "" };
    tile->to_ppm = PPM;
    tile->load_percent = tile->used_bytes = tile->total_bytes = -1;
    text_fit(tile->who, sizeof tile->who, who);
    (void)snprintf(tile->address, sizeof tile->address, "gpu%u", d->g->gpu.ordinal); /* fits */
    return tile;
}

static void set_address(struct tile *tile, const struct division *d, size_t allocation)
{
    AUTO(text) struct text address = TEXT_INIT;
    inventory_add_address(&address, d->g, allocation);
    text_fit(tile->address, sizeof tile->address, address.buf);
}

static uint64_t known_bytes(const struct gpu_process *p)
{
    return p->mem_bytes == UINT64_MAX ? 0 : p->mem_bytes;
}

/* Without divvyd, the process with the most memory stands for all on its GPU or slice. */
static void set_process(struct tile *tile, const struct division *d, const struct holder *h)
{
    const struct gpu *gpu = &d->g->gpu;
    const struct gpu_process *shown = NULL;
    size_t count = 0;
    tile->item = (struct item){ ITEM_PROCESS, (uint64_t)h->pid };
    tile->tag = h->kind == HOLDER_UNMANAGED ? "unmanaged" : "";
    for (size_t i = 0; i < gpu->process_count; i++)
        if (gpu->processes[i].pid == h->pid)
            shown = &gpu->processes[i];
    if (!shown)
        return;
    for (size_t i = 0; i < gpu->process_count && h->kind == HOLDER_UNKNOWN; i++) {
        const struct gpu_process *p = &gpu->processes[i];
        count += p->gi == shown->gi;
        if (p->gi == shown->gi && known_bytes(p) > known_bytes(shown))
            shown = p;
    }
    auto_free char *name = text_fmt("%s and %zu more", shown->name, count - 1);
    text_fit(tile->what, sizeof tile->what, count > 1 ? name : shown->name);
    server_state_user_text(d->state, shown->uid, tile->who);
    tile->item.id = (uint64_t)shown->pid;
    tile->mine = shown->uid == d->state->uid;
}

/* `parent` is the JSON of the GPU, slice or share. */
static struct tile *add_held(const struct division *d, const struct holder *h, json_t *parent)
{
    json_t *hold = json_object_get(parent, "hold");
    struct tile *tile = add_tile(d, TILE_HELD, h->user);
    text_fit(tile->what, sizeof tile->what, h->name);
    tile->load_percent = member_number(hold, "load_percent", -1);
    int64_t latest_end_us = member_number(hold, "until_wall_us", 0);
    tile->until_wall_us = member_number(hold, "limit_end_wall_us", latest_end_us);
    tile->idle_since_wall_us = member_number(hold, "idle_since_wall_us", 0);
    if (d->state->now.wall_us - tile->idle_since_wall_us < USAGE_IDLE_AFTER_US)
        tile->idle_since_wall_us = 0;
    tile->paused = json_is_true(json_object_get(hold, "paused"));
    tile->idle_end_wall_us = member_number(hold, "idle_end_wall_us", 0);
    tile->mine = h->user[0] && text_same(h->user, server_state_viewer(d->state));
    if (h->kind == HOLDER_JOB) {
        tile->item = item_of(ITEM_JOB, h->job_id, d->json);
        tile->array_id = h->array_id;
        tile->array_index = h->array_index;
        tile->tag = json_get_text_or_empty(hold, "service")[0] ? "service" : "";
        if (tile->tag[0])
            tile->idle_since_wall_us = 0;                 /* waiting for requests is its job */
    } else if (h->kind == HOLDER_LEASE && !h->lease_id) { /* a node's summary withholds it */
        text_fit(tile->who, sizeof tile->who, "in use");
    } else if (h->kind == HOLDER_LEASE) {
        tile->item = item_of(ITEM_LEASE, h->lease_id, d->json);
        tile->tag = lease_tag(json_get_text_or_empty(hold, "lease_kind"));
    } else {
        set_process(tile, d, h);
    }
    return tile;
}

/* For a part without a holder that divvyd does not offer to jobs. */
static struct tile *add_unavailable(const struct division *d)
{
    const struct inventory_gpu *g = d->g;
    const char *failure = gpu_failure(g);
    AUTO(text) struct text why = TEXT_INIT;
    struct tile *tile = add_tile(d, failure ? TILE_FAILED : TILE_CLOSED, failure ? failure : "");
    if (json_get_text(d->json, "node_trouble")) {
        text_add(&why, json_get_text(d->json, "node_trouble"));
    } else if (failure) {
        auto_free char *reason = gpu_health_reason(g);
        text_add(&why, reason);
    } else if (d->state->cluster == CLUSTER_SLURM && g->pool == POOL_SLURM && !g->reserved[0]) {
        text_add(&why, "no process");
    } else if (!g->owners_known) {
        text_add(&why, g->gpu.known & KNOWN_PROCESSES || g->gpu.mig_now ? "no process"
                                                                        : "processes unknown");
    } else if (g->reserved[0]) {
        text_addf(&why, "reserved: %s", g->reserved);
    } else if (g->pool == POOL_OFF) {
        text_add(&why, "not in a pool");
    } else if (g->pool != POOL_QUEUE || d->state->cluster == CLUSTER_SLURM) {
        text_addf(&why, "unused, in pool %s", gpu_pool_name(g->pool));
    } else if (g->planned_count && g->planned[0].from_wall_us <= d->state->now.wall_us) {
        text_add(&why, "maintenance");
        tile->until_wall_us = g->planned[0].until_wall_us;
    } else if (member_number(d->json, "booked_until_wall_us", 0)) {
        text_addf(&why, "booked for %s", json_get_text_or_empty(d->json, "booked_for"));
        tile->until_wall_us = member_number(d->json, "booked_until_wall_us", 0);
    } else if (member_number(d->json, "draining_for", 0)) {
        struct job_label id =
            job_label_of((uint64_t)member_number(d->json, "draining_for", 0), 0, 0);
        const char *label = json_get_text(d->json, "draining_for_label");
        text_addf(&why, "reserved for #%s", label ? label : id.text);
    } else if (g->gpu.mig_now != g->gpu.mig_pending) {
        text_add(&why, "waiting for a reset");
    } else {
        text_add(&why, g->changing ? "being reconfigured" : "reserved");
    }
    text_fit(tile->what, sizeof tile->what, why.buf);
    return tile;
}

static struct tile *add_free(const struct division *d, const json_t *offer)
{
    struct tile *tile = add_tile(d, TILE_FREE, "free");
    tile->total_bytes = member_number(offer, "mem_bytes", -1);
    tile->until_wall_us = member_number(offer, "until_wall_us", 0);
    return tile;
}

/* Returns divvyd's first offer of this kind on the GPU, or NULL. */
static json_t *find_offer(const struct division *d, const char *kind)
{
    size_t i;
    json_t *offer;
    json_array_foreach(json_object_get(d->json, "free"), i, offer)
    {
        if (text_same(json_get_text_or_empty(offer, "kind"), kind))
            return offer;
    }
    return NULL;
}

/* The figures of the GPU or slice `s` include an unmanaged process that has entered it. */
static void exclude_intruders(struct tile *tile, const struct division *d, const struct slice *s,
                              json_t *parent)
{
    json_t *hold = json_object_get(parent, "hold");
    if (tile->item.kind == ITEM_PROCESS || !unmanaged_process_on(&d->g->gpu, s))
        return;
    tile->load_percent = member_number(hold, "load_percent", -1);
    tile->used_bytes = member_number(hold, "mem_used_bytes", -1);
}

static void add_whole(const struct division *d)
{
    const struct gpu *gpu = &d->g->gpu;
    struct tile *tile = add_held(d, &d->g->holder, d->json);
    if (tile->load_percent < 0 && gpu->known & KNOWN_LOAD)
        tile->load_percent = gpu->load_percent;
    if (gpu->known & KNOWN_MEMORY) {
        tile->used_bytes = (int64_t)gpu->mem_used_bytes;
        tile->total_bytes = (int64_t)gpu->mem_total_bytes;
    }
    exclude_intruders(tile, d, NULL, d->json);
}

/* ---- slices ---- */

static void place_at_units(struct tile *tile, const struct division *d, uint64_t start,
                           uint64_t units)
{
    tile->allocation = ALLOCATION_SLICE;
    tile->from_ppm = ppm_of(start, d->g->gpu.gpu_model.units);
    tile->to_ppm = ppm_of(start + units, d->g->gpu.gpu_model.units);
}

/* Removes the last tile if it is empty or overlaps an earlier one. */
static void drop_if_covered(const struct division *d)
{
    struct tiles *t = d->tiles;
    const struct tile *last = &t->items[t->count - 1];
    bool covered = last->from_ppm >= last->to_ppm;
    for (size_t i = d->first; i + 1 < t->count; i++)
        covered |= t->items[i].from_ppm < last->to_ppm && last->from_ppm < t->items[i].to_ppm;
    t->count -= covered;
}

/* The compute instances of one GPU instance divide its memory units evenly. */
static void place_slice(struct tile *tile, const struct division *d, size_t i)
{
    const struct gpu *gpu = &d->g->gpu;
    const struct slice *s = &gpu->slices[i];
    AUTO(text) struct text profile = TEXT_INIT;
    uint32_t before = 0, all = 1;
    for (size_t k = 0; k < gpu->slice_count; k++) {
        before += k < i && gpu->slices[k].gi == s->gi;
        all += k != i && gpu->slices[k].gi == s->gi;
    }
    place_at_units(tile, d, s->start, s->units);
    uint32_t from = tile->from_ppm, width = tile->to_ppm - from;
    tile->from_ppm = from + width * before / all;
    tile->to_ppm = from + width * (before + 1) / all;
    slice_add_profile(&profile, gpu, s);
    text_fit(tile->profile, sizeof tile->profile, profile.buf);
    set_address(tile, d, 1 + i);
    drop_if_covered(d);
}

static void add_held_slice(const struct division *d, size_t i)
{
    const struct slice *s = &d->g->gpu.slices[i];
    json_t *json = json_array_get(json_object_get(d->json, "slices"), i);
    struct tile *tile = add_held(d, &d->g->slices[i].holder, json);
    if (tile->load_percent < 0 && s->load_known)
        tile->load_percent = s->load_percent;
    if (s->mem_known) {
        tile->used_bytes = (int64_t)s->mem_used_bytes;
        tile->total_bytes = (int64_t)s->mem_total_bytes;
    }
    exclude_intruders(tile, d, s, json);
    place_slice(tile, d, i);
}

static void add_unheld_slice(const struct division *d, size_t i)
{
    const struct inventory_allocation *slice = &d->g->slices[i];
    bool failed = !health_accepts_jobs(slice->health.state) && !gpu_failure(d->g);
    struct tile *tile = failed ? add_tile(d, TILE_FAILED, "faulty") : add_unavailable(d);
    if (failed)
        text_fit(tile->what, sizeof tile->what, slice->health_reason);
    place_slice(tile, d, i);
}

static void add_free_slices(const struct division *d)
{
    size_t i;
    json_t *offer;
    json_array_foreach(json_object_get(d->json, "free"), i, offer)
    {
        if (!text_same(json_get_text_or_empty(offer, "kind"), "slice"))
            continue;
        struct tile *tile = add_free(d, offer);
        unsigned start = (unsigned)member_number(offer, "start", 0);
        text_fit(tile->profile, sizeof tile->profile, json_get_text_or_empty(offer, "profile"));
        auto_free char *address = text_fmt("%s/%s@%u", tile->address, tile->profile, start);
        text_fit(tile->address, sizeof tile->address, address);
        place_at_units(tile, d, start, (unsigned)member_number(offer, "units", 0));
        drop_if_covered(d);
    }
}

static int by_position(const void *a, const void *b)
{
    const struct tile *x = a, *y = b;
    return (x->from_ppm > y->from_ppm) - (x->from_ppm < y->from_ppm);
}

static void sort_tiles(const struct division *d)
{
    if (d->tiles->count > d->first)
        qsort(d->tiles->items + d->first, d->tiles->count - d->first, sizeof(struct tile),
              by_position);
}

static void add_gap(const struct division *d, uint32_t from_ppm, uint32_t to_ppm)
{
    if (from_ppm >= to_ppm)
        return;
    bool explained = gpu_failure(d->g) || to_ppm - from_ppm == PPM;
    struct tile *tile = explained ? add_unavailable(d) : add_tile(d, TILE_GAP, "");
    tile->from_ppm = from_ppm;
    tile->to_ppm = to_ppm;
}

static void fill_gaps(const struct division *d)
{
    uint32_t at = 0;
    sort_tiles(d);
    for (size_t i = d->first, count = d->tiles->count; i < count; i++) {
        add_gap(d, at, d->tiles->items[i].from_ppm);
        at = d->tiles->items[i].to_ppm;
    }
    add_gap(d, at, PPM);
    sort_tiles(d);
}

static void add_slices(const struct division *d)
{
    const struct inventory_gpu *g = d->g;
    for (size_t i = 0; i < g->gpu.slice_count; i++)
        if (g->slices[i].holder.kind != HOLDER_NOBODY)
            add_held_slice(d, i);
    add_free_slices(d);
    for (size_t i = 0; i < g->gpu.slice_count && !gpu_failure(g); i++)
        if (g->slices[i].holder.kind == HOLDER_NOBODY)
            add_unheld_slice(d, i);
    fill_gaps(d);
}

/* ---- shares ---- */

static void add_shares(const struct division *d)
{
    const struct inventory_gpu *g = d->g;
    json_t *shares = json_object_get(json_object_get(d->json, "shared"), "shares");
    uint64_t total = inventory_share_limits_bytes(g, INT64_MIN), at = 0;
    if (total < sharing_capacity_bytes(&g->gpu))
        total = sharing_capacity_bytes(&g->gpu);
    for (size_t i = 0; i < g->share_count; i++) {
        const struct inventory_share *share = &g->shares[i];
        if (share->holder.kind == HOLDER_NOBODY)
            continue;
        struct tile *tile = add_held(d, &share->holder, json_array_get(shares, i));
        tile->allocation = ALLOCATION_SHARE;
        tile->from_ppm = ppm_of(at, total);
        tile->to_ppm = ppm_of(at += share->mem_bytes, total);
        tile->total_bytes = (int64_t)share->mem_bytes;
        if (share->used_bytes != SHARE_USED_UNKNOWN)
            tile->used_bytes = (int64_t)share->used_bytes;
        if (share->load.known)
            tile->load_percent = share->load.percent;
        tile->load_joint = share->load.joint;
        set_address(tile, d, 1 + g->gpu.slice_count + i);
    }
    json_t *offer = find_offer(d, "share");
    uint32_t from_ppm = at ? ppm_of(at, total) : 0;
    if (offer) {
        struct tile *tile = add_free(d, offer);
        tile->allocation = ALLOCATION_SHARE;
        tile->from_ppm = from_ppm;
    } else {
        add_gap(d, from_ppm, PPM);
    }
}

/* ---- vGPUs ---- */

static struct tile *add_vgpu(const struct division *d, const struct vgpu *v)
{
    const struct vgpu_host *h = d->g->gpu.vgpu;
    struct tile *tile = add_tile(d, v->active ? TILE_HELD : TILE_CLOSED, "");
    AUTO(text) struct text what = TEXT_INIT;
    auto_free char *address = text_fmt("%s/%s", tile->address, vgpu_id(v));
    text_fit(tile->address, sizeof tile->address, address);
    tile->allocation = ALLOCATION_SHARE;
    tile->total_bytes = v->mem_bytes ? (int64_t)v->mem_bytes : -1;
    text_addf(&what, "%s, ", v->type);
    vgpu_format_holder(&what, h, v);
    text_fit(tile->what, sizeof tile->what, v->active ? v->type : what.buf);
    if (!v->active)
        return tile;
    text_fit(tile->who, sizeof tile->who, vgpu_format_vm(h, v));
    tile->tag = vgpu_license_is_missing(v->license) ? "unlicensed" : "VM";
    tile->mine = v->user[0] && text_same(v->user, server_state_viewer(d->state));
    tile->load_percent = v->load_percent == VGPU_NONE ? -1 : (int64_t)v->load_percent;
    tile->used_bytes = v->mem_used_bytes == UINT64_MAX ? -1 : (int64_t)v->mem_used_bytes;
    return tile;
}

/* Like shares, they lie side by side. One of unknown size counts as an equal part. */
static void add_vgpus(const struct division *d, const struct vgpu_host *h)
{
    uint64_t total = d->g->gpu.mem_total_bytes, part = total / h->count + 1, sum = 0, at = 0;
    for (size_t i = 0; i < h->count; i++)
        sum += h->vgpus[i].mem_bytes ? h->vgpus[i].mem_bytes : part;
    total = total > sum ? total : sum;
    for (const struct vgpu *v = h->vgpus; v < h->vgpus + h->count; v++) {
        struct tile *tile = add_vgpu(d, v);
        tile->from_ppm = ppm_of(at, total);
        tile->to_ppm = ppm_of(at += v->mem_bytes ? v->mem_bytes : part, total);
    }
    add_gap(d, ppm_of(at, total), PPM);
}

static void divide(const struct division *d)
{
    const struct inventory_gpu *g = d->g;
    if (g->gpu.health == GPU_OK && g->gpu.vgpu && g->gpu.vgpu->count)
        add_vgpus(d, g->gpu.vgpu);
    else if (g->gpu.health == GPU_OK && g->holder.kind != HOLDER_NOBODY)
        add_whole(d);
    else if (g->gpu.health != GPU_OK)
        (void)add_unavailable(d);
    else if (g->share_count || find_offer(d, "share"))
        add_shares(d);
    else if (find_offer(d, "gpu"))
        (void)add_free(d, find_offer(d, "gpu"));
    else
        add_slices(d);
}

void tiles_build(const struct server_state *s, struct tiles *ret)
{
    json_t *gpus = server_state_member(s, RESOURCE_INVENTORY, "cards");
    ret->count = 0;
    for (size_t i = 0; i < s->inventory.gpu_count; i++)
        divide(&(struct division){ s, &s->inventory.gpus[i], json_array_get(gpus, i), i, ret->count,
                                   ret });
}

size_t tiles_of_gpu(const struct tiles *t, size_t gpu, size_t *ret_first)
{
    size_t first = 0, count = 0;
    while (first < t->count && t->items[first].gpu != gpu)
        first++;
    while (first + count < t->count && t->items[first + count].gpu == gpu)
        count++;
    *ret_first = first;
    return count;
}

static void describe_holder(struct text *t, const struct tile *tile)
{
    static const char *const prefixes[] = { "", "#", "lease ", "pid " };
    if (tile->item.kind != ITEM_NONE)
        text_addf(t, "%s%s ", prefixes[tile->item.kind],
                  job_label_of(tile->item.id, tile->array_id, tile->array_index).text);
    text_addf(t, "%s%s%s", tile->who, tile->who[0] ? " " : "", tile->what);
    if (tile->tag[0] && !text_same(tile->tag, "lease"))
        text_addf(t, " (%s)", tile->tag);
}

void tile_describe(struct text *t, const struct tile *tile, int64_t now_wall_us)
{
    text_addf(t, "%s  ", tile->address);
    if (tile->kind == TILE_HELD)
        describe_holder(t, tile);
    else if (tile->kind == TILE_GAP)
        text_add(t, "this memory is reserved, or too little for another job");
    else
        text_addf(t, "%s%s%s", tile->who, tile->who[0] && tile->what[0] ? ": " : "", tile->what);
    if (tile->idle_since_wall_us) {
        text_add(t, ", idle for ");
        short_add_duration(t, now_wall_us - tile->idle_since_wall_us);
    } else if (tile->load_percent >= 0) {
        text_addf(t, ", load %" PRId64 "%%", tile->load_percent);
        text_add(t, tile->load_joint ? " " LOAD_JOINT_TEXT : "");
    }
    if (tile->total_bytes >= 0) {
        text_add(t, ", ");
        short_add_memory(t, tile->used_bytes, tile->total_bytes);
    }
    if (tile->until_wall_us) {
        text_add(t, ", until ");
        screen_add_timestamp(t, tile->until_wall_us, now_wall_us);
    }
}
