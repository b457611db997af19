#include "slurm/conf/room_gres.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/strv.h"
#include "core/gpu/shared_gpu_capacity.h"
#include "slurm/conf/allocatable_gres_counts.h"
#include "slurm/conf/line_edits.h"

#define UNLIMITED UINT64_C(10000000) /* a thousand times the most that a job is charged */
#define TOTAL (100 * UNLIMITED)
#define SIZE_MAX_GIB 1024u

void slurm_room_done(struct slurm_room *room)
{
    free(take_ptr(room->offers));
}

static uint32_t gib_rounded_up(uint64_t bytes)
{
    return (uint32_t)((bytes + (1u << 30) - 1) >> 30);
}

static uint32_t unit_gib(const struct gpu_model *model)
{
    return model->units ? gib_rounded_up(model->mem_bytes / model->units) : 0;
}

uint32_t slurm_room_of_gpu(const struct inventory_gpu *gpu)
{
    const struct gpu_model *model = &gpu->gpu.gpu_model;
    uint32_t gib = gpu->mode == MODE_SHARED ? (uint32_t)(sharing_capacity_bytes(&gpu->gpu) >> 30)
                                            : model->units * unit_gib(model);
    return gib ? gib : 1;
}

/* ---- what a GPU offers ---- */

static bool serves(const struct gpu_model *model, const struct profile *profile, uint32_t gib)
{
    struct request_fit fits[GPU_MODEL_PROFILES_MAX + 1];
    struct request request = { .kind = REQUEST_BY_SIZE,
                               .count = 1,
                               .mem_bytes = (uint64_t)gib << 30 };
    size_t count = request_fits(&request, model, fits);
    while (count && fits[count - 1].profile != profile)
        count--;
    return count > 0;
}

/* The largest --gpu-mem that a profile serves, or the whole GPU if it is NULL. */
static uint32_t largest_gib(const struct gpu_model *model, const struct profile *profile)
{
    uint32_t gib = 0;
    while (gib < SIZE_MAX_GIB && serves(model, profile, gib + 1))
        gib++;
    return gib;
}

static void add_offer(struct text *t, const char *name, uint32_t largest, uint32_t room,
                      uint32_t units, uint32_t compute_slices)
{
    text_addf(t, " { '%s', %u, %u, %u, %u },", name, largest, room, units, compute_slices);
}

static void add_offers(struct text *t, const struct inventory_gpu *gpu)
{
    const struct gpu_model *model = &gpu->gpu.gpu_model;
    uint32_t room = slurm_room_of_gpu(gpu), largest = largest_gib(model, NULL);
    if (gpu->mode == MODE_SHARED) {
        add_offer(t, "share", largest ? room : 0, room, SLURM_GPU_UNITS, 0);
        add_offer(t, SLURM_WHOLE, largest, room, SLURM_GPU_UNITS, 0);
        return;
    }
    for (const struct profile *p = model->profiles; p < model->profiles + model->profile_count; p++)
        if (!strchr(p->name, '+')) /* as in the counts */
            add_offer(t, p->name, largest_gib(model, p), p->units * unit_gib(model), p->units,
                      p->slices);
    if (gpu->mode == MODE_AUTO)
        add_offer(t, SLURM_WHOLE, largest, room, model->units, model->slices);
}

/* GPUs with the same name must have the same offers. */
static void add_name(struct text *t, const struct inventory_gpu *gpu)
{
    slurm_add_type(t, &gpu->gpu.gpu_model);
    if (gpu->mode == MODE_SHARED)
        text_addf(t, "_%u_shared", slurm_room_of_gpu(gpu));
    else
        text_addf(t, "_%u%s", gib_rounded_up(gpu->gpu.gpu_model.mem_bytes),
                  gpu->mode == MODE_SLICES ? "_slices" : "");
}

void slurm_room_add_gpu(struct slurm_room *room, const struct inventory_gpu *gpu)
{
    AUTO(text) struct text name = TEXT_INIT, offers = TEXT_INIT;
    room->room_gib += slurm_room_of_gpu(gpu);
    room->vram_gib += largest_gib(&gpu->gpu.gpu_model, NULL);
    room->compute_slices += gpu->gpu.gpu_model.slices;
    room->shared_gib += gpu->mode == MODE_SHARED ? slurm_room_of_gpu(gpu) : 0;
    add_name(&name, gpu);
    add_offers(&offers, gpu);
    if (room->offers && strstr(room->offers, offers.buf))
        return;
    auto_free char *kind = text_fmt("%s%s%s", room->kind, room->kind[0] ? "_" : "", name.buf);
    auto_free char *before = take_ptr(room->offers);
    text_fit(room->kind, sizeof room->kind, kind);
    room->offers = text_fmt("%s%s", before ? before : "", offers.buf);
}

/* ---- Gres= values ---- */

static bool is_room(const struct slurm_gres *g)
{
    return strcmp(g->name, "room") == 0;
}

void slurm_add_room_kinds(struct text *kinds, const char *gres)
{
    struct slurm_gres g;
    while (slurm_gres_next(&gres, &g))
        if (is_room(&g) && strcmp(g.type, "none") != 0 && !slurm_list_has(kinds->buf, g.type))
            text_addf(kinds, "%s%s", kinds->len ? "," : "", g.type);
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* The other kinds are sorted, so that the value does not depend on the order of the nodes. */
char *slurm_room_gres_extend(const char *gres, const char *kinds)
{
    struct text t = TEXT_INIT;
    AUTO(text) struct text all = TEXT_INIT;
    struct slurm_gres g;
    text_addf(&all, "compute,%s", kinds);
    slurm_add_room_kinds(&all, gres);
    for (const char *entry = gres; slurm_gres_next(&gres, &g); entry = gres)
        if (!is_room(&g) || (g.count != UNLIMITED && strcmp(g.type, "none") != 0))
            text_addf(&t, "%.*s,", (int)strcspn(entry, ","), entry);
    char **names = slurm_hostlist_expand(all.buf);
    qsort(names, strv_count(names), sizeof *names, compare_names);
    for (char **name = names; *name; name++)
        if (**name && !slurm_gres_sum(t.buf, "room", *name))
            text_addf(&t, "room:%s:%" PRIu64 ",", *name, UNLIMITED);
    strv_free(names);
    uint64_t used = slurm_gres_sum(t.buf, "room", NULL);
    text_addf(&t, "room:none:%" PRIu64, used < TOTAL ? TOTAL - used : 0);
    return text_take(&t);
}

void slurm_add_room_gres(struct text *t, const struct slurm_counts *c, const char *kinds)
{
    AUTO(text) struct text own = TEXT_INIT;
    if (!c->kind[0])
        return;
    text_addf(&own, "vram:%u,room:%s:%u", c->vram_gib, c->kind, c->room_gib);
    if (!c->shared_gib) /* a share takes no compute slice */
        text_addf(&own, ",room:compute:%u", c->compute_slices);
    else if (c->room_gib > c->shared_gib)
        text_addf(&own, ",room:%s_mig:%u", c->kind, c->room_gib - c->shared_gib);
    auto_free char *all = slurm_room_gres_extend(own.buf, kinds);
    text_addf(t, "%s%s", t->len ? "," : "", all);
}
