/* Formats the GPU inventory as plain columns, for scripts. */
#include "client/render/gpus_view_internal.h"

#include <inttypes.h>

#include "base/macros.h"
#include "client/render/booking_view.h"
#include "client/render/share_format.h"
#include "client/render/vgpu_format.h"
#include "core/gpu/gpu_address.h"

static const char *pool_word(const struct inventory_gpu *c)
{
    return c->owners_known ? gpu_pool_name(c->pool) : "n/a";
}

static void cell_mib(struct table *t, bool known, uint64_t bytes)
{
    if (known)
        table_cellf(t, "%" PRIu64, bytes >> 20);
    else
        table_cell(t, "n/a");
}

/* Replaces spaces, because scripts split columns at them. */
static void cell_word(struct table *t, const char *s)
{
    auto_free char *word = text_dup(s[0] ? s : "-");
    for (char *p = word; *p; p++)
        if (*p == ' ')
            *p = '-';
    table_cell(t, word);
}

/* Appends the unmanaged processes on a slice (NULL: on the GPU itself) that no row names. */
static void add_unmanaged(struct text *t, const struct inventory *inv,
                          const struct inventory_gpu *c, const struct slice *s,
                          const struct gpus_view_options *options)
{
    for (size_t i = 0; i < c->gpu.process_count; i++) {
        const struct gpu_process *p = &c->gpu.processes[i];
        if (p->ownership != OWNERSHIP_UNMANAGED || gpus_shown_as_holder(c, p) ||
            gpu_slice(&c->gpu, p->gi, p->ci) != s)
            continue;
        text_add(t, "; ");
        gpus_add_holder(t, inv, c, &(struct holder){ .kind = HOLDER_UNMANAGED, .pid = p->pid },
                        options);
    }
}

/* True if the booking is under way and keeps a part of the slice (NULL: of the GPU). */
static bool keeps(const struct booking *b, const struct inventory *inv,
                  const struct inventory_gpu *c, const struct slice *s)
{
    AUTO(placement) struct placement p = booking_remaining(b);
    uint32_t units = s ? ((UINT32_C(1) << s->units) - 1) << s->start : UINT32_MAX;
    return booking_is_active(b, inv->now.wall_us) &&
           booking_placement_units(&p, c->gpu.ordinal) & units;
}

/* Bookings replace "idle" and "-", which scripts take for free. */
static void add_bookings(struct text *t, const struct inventory *inv, const struct inventory_gpu *c,
                         const struct slice *s, const struct gpus_view_options *options)
{
    for (size_t i = 0; i < options->booking_count; i++) {
        if (!keeps(&options->bookings[i], inv, c, s))
            continue;
        if (text_same(t->buf, "idle") || text_same(t->buf, "-"))
            text_clear(t);
        text_add(t, t->len ? "; " : "");
        booking_add_gpu_note(t, &options->bookings[i], c->gpu.ordinal, inv->now.wall_us);
    }
}

/* Appends why the GPU accepts no jobs, and the work that is still on it. */
static void add_fault(struct text *t, const struct inventory *inv, const struct inventory_gpu *c,
                      const struct gpus_view_options *options)
{
    if (c->gpu.health != GPU_OK)
        text_add(t, c->gpu.health_detail[0] ? c->gpu.health_detail : "n/a");
    else
        text_add(t, c->quarantine);
    if (c->holder.kind == HOLDER_NOBODY || c->gpu.mig_now)
        return;
    text_add(t, "; ");
    gpus_add_holder(t, inv, c, &c->holder, options);
}

static void cells_of_gpu(struct table *t, const struct inventory *inv,
                         const struct inventory_gpu *c, const struct gpus_view_options *options)
{
    AUTO(text) struct text holder = TEXT_INIT;
    bool mem = (c->gpu.known & KNOWN_MEMORY) != 0;
    table_cellf(t, "gpu%u", c->gpu.ordinal);
    cell_word(t, gpu_model_short_name(&c->gpu.gpu_model));
    table_cell(t, pool_word(c));
    table_cell(t, gpus_sharing_text(c));
    cell_mib(t, mem, c->gpu.mem_used_bytes);
    cell_mib(t, mem, c->gpu.mem_total_bytes);
    gpus_cell_number(t, &c->gpu, KNOWN_LOAD, c->gpu.load_percent, "");
    gpus_cell_number(t, &c->gpu, KNOWN_TEMPERATURE, c->gpu.temperature_c, "");
    gpus_cell_number(t, &c->gpu, KNOWN_POWER, (c->gpu.power_mw + 500) / 1000, "");
    cell_word(t, gpus_health_word(c));
    cell_word(t, c->gpu.uuid);
    if (c->gpu.health != GPU_OK || c->quarantined)
        add_fault(&holder, inv, c, options);
    else if (c->reserved[0] && c->holder.kind == HOLDER_NOBODY)
        text_addf(&holder, "reserved: %s", c->reserved);
    else if (gpus_window_now(inv, c) && inventory_gpu_free(c))
        gpus_add_window(&holder, gpus_window_now(inv, c), inv->now.wall_us);
    else if (c->mig_needs_reboot && c->holder.kind == HOLDER_NOBODY)
        text_addf(&holder, "MIG waits for a reboot of this machine");
    else if (c->pool == POOL_VGPU && c->gpu.vgpu)
        vgpu_format_totals(&holder, c->gpu.vgpu);
    else if (c->gpu.mig_now)
        text_add(&holder, "-");
    else if (gpus_is_shared(c) && c->holder.kind == HOLDER_NOBODY)
        share_format_totals(&holder, c);
    else
        gpus_add_holder(&holder, inv, c, &c->holder, options);
    add_bookings(&holder, inv, c, NULL, options);
    add_unmanaged(&holder, inv, c, NULL, options);
    if (c->paused_count) {
        text_add(&holder, "; paused: ");
        gpus_add_paused(&holder, inv, c);
    }
    if (gpus_shows_blocker(c)) {
        text_add(&holder, "; ");
        gpus_add_blocker(&holder, c);
    }
    table_cell(t, holder.buf);
}

static void cells_of_slice(struct table *t, const struct inventory *inv,
                           const struct inventory_gpu *c, size_t i,
                           const struct gpus_view_options *options)
{
    const struct slice *s = &c->gpu.slices[i];
    AUTO(text) struct text address = TEXT_INIT;
    AUTO(text) struct text profile = TEXT_INIT;
    AUTO(text) struct text holder = TEXT_INIT;
    address_add_text(&address, &c->gpu, s);
    slice_add_profile(&profile, &c->gpu, s);
    gpus_add_holder(&holder, inv, c, &c->slices[i].holder, options);
    add_bookings(&holder, inv, c, s, options);
    add_unmanaged(&holder, inv, c, s, options);
    table_cell(t, address.buf);
    cell_word(t, profile.buf);
    table_cell(t, pool_word(c));
    table_cell(t, "slice");
    cell_mib(t, s->mem_known, s->mem_used_bytes);
    cell_mib(t, s->mem_known, s->mem_total_bytes);
    if (s->load_known)
        table_cellf(t, "%u", s->load_percent);
    else
        table_cell(t, "n/a");
    table_cell(t, "n/a"), table_cell(t, "n/a");
    cell_word(t, c->gpu.health != GPU_OK ? gpu_health_name(c->gpu.health)
                                         : health_state_name(c->slices[i].health.state));
    cell_word(t, s->uuid);
    table_cell(t, holder.buf);
}

/* The row of one GPU share. */
static void cells_of_share(struct table *t, const struct inventory *inv,
                           const struct inventory_gpu *c, const struct inventory_share *s,
                           const struct gpus_view_options *options)
{
    AUTO(text) struct text address = TEXT_INIT;
    AUTO(text) struct text holder = TEXT_INIT;
    struct allocation part = allocation_of_share(&c->gpu, s->mem_bytes);
    allocation_add_text(&address, &part);
    gpus_add_holder(&holder, inv, c, &s->holder, options);
    share_format_terms(&holder, c, s);
    if (s->load.joint)
        share_format_load(&holder, "; ", s->load);
    table_cell(t, address.buf);
    cell_word(t, part.profile);
    table_cell(t, pool_word(c));
    table_cell(t, "share");
    cell_mib(t, s->used_bytes != SHARE_USED_UNKNOWN, s->used_bytes);
    cell_mib(t, true, s->mem_bytes);
    if (s->load.known)
        table_cellf(t, "%u", s->load.percent);
    else
        table_cell(t, "n/a");
    table_cell(t, "n/a"), table_cell(t, "n/a");
    cell_word(t, gpus_health_word(c));
    cell_word(t, c->gpu.uuid);
    table_cell(t, holder.buf);
}

static void cells_of_vgpu(struct table *t, const struct inventory_gpu *c, const struct vgpu *v)
{
    AUTO(text) struct text holder = TEXT_INIT;
    vgpu_format_holder(&holder, c->gpu.vgpu, v);
    table_cellf(t, "gpu%u/%s", c->gpu.ordinal, vgpu_id(v));
    cell_word(t, v->type);
    table_cell(t, pool_word(c));
    table_cell(t, "vgpu");
    cell_mib(t, v->active && v->mem_used_bytes != UINT64_MAX, v->mem_used_bytes);
    cell_mib(t, v->mem_bytes != 0, v->mem_bytes);
    if (v->active && v->load_percent != VGPU_NONE)
        table_cellf(t, "%u", v->load_percent);
    else
        table_cell(t, "n/a");
    table_cell(t, "n/a"), table_cell(t, "n/a");
    cell_word(t, gpus_health_word(c));
    cell_word(t, v->uuid);
    table_cell(t, holder.buf);
}

void gpus_draw_columns(const struct inventory *inv, const struct gpus_view_options *options,
                       struct text *ret)
{
    static const char *const titles[] = { "ADDRESS",  "WHAT",      "POOL", "SHARING",
                                          "USED_MIB", "TOTAL_MIB", "LOAD", "TEMP",
                                          "POWER",    "HEALTH",    "UUID", "HOLDER" };
    AUTO(table) struct table t = TABLE_INIT;
    for (size_t i = 0; i < ARRAY_LEN(titles); i++)
        table_column(&t, titles[i], i >= 4 && i <= 8 ? TABLE_RIGHT : 0);
    for (size_t i = 0; i < inv->gpu_count; i++) {
        cells_of_gpu(&t, inv, &inv->gpus[i], options);
        for (size_t k = 0; k < inv->gpus[i].gpu.slice_count; k++)
            cells_of_slice(&t, inv, &inv->gpus[i], k, options);
        for (size_t k = 0; k < inv->gpus[i].share_count; k++)
            cells_of_share(&t, inv, &inv->gpus[i], &inv->gpus[i].shares[k], options);
        const struct vgpu_host *h = inv->gpus[i].pool == POOL_VGPU ? inv->gpus[i].gpu.vgpu : NULL;
        for (size_t k = 0; h && k < h->count; k++)
            cells_of_vgpu(&t, &inv->gpus[i], &h->vgpus[k]);
    }
    table_draw(&t, options->screen, ret);
}
