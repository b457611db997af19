/* Formats the GPU inventory as a diagram for terminals. */
#include "client/render/gpus_view_internal.h"

#include <inttypes.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/parse/json_fields.h"
#include "client/render/booking_view.h"
#include "client/render/share_format.h"
#include "client/render/table.h"
#include "client/render/vgpu_format.h"
#include "core/gpu/gpu_address.h"

#define INDENT 5u
#define DIAGRAM_WIDTH 72u

/* The line-drawing characters of a diagram. */
struct pen {
    const char *left, *right, *line, *dot;
};

static struct pen pen_of(const struct screen *s)
{
    if (s->utf8)
        return (struct pen){ "├", "┤", "─", "·" };
    return (struct pen){ "|", "|", "-", "." };
}

/* The state for drawing one GPU. */
struct drawing {
    const struct inventory *inv;
    const struct inventory_gpu *c;
    const struct gpus_view_options *options;
    struct pen pen;
    size_t unit_wide;
    struct text *ret;
};

static void add_gib(struct text *t, bool known, uint64_t used_bytes, uint64_t total_bytes)
{
    double gib = (double)(UINT64_C(1) << 30);
    if (known)
        text_addf(t, "%.1f/%.1f GiB", (double)used_bytes / gib, (double)total_bytes / gib);
    else
        text_add(t, "n/a");
}

void gpus_cell_number(struct table *t, const struct gpu *c, unsigned bit, uint32_t value,
                      const char *unit)
{
    if (c->known & bit)
        table_cellf(t, "%u%s", value, unit);
    else
        table_cell(t, "n/a");
}

/* Pools are unknown without divvyd. */
static const char *pool_word(const struct inventory_gpu *c)
{
    return c->owners_known ? gpu_pool_name(c->pool) : "n/a";
}

/* Also true after a mode change, while shares remain. */
bool gpus_is_shared(const struct inventory_gpu *c)
{
    return !c->gpu.mig_now && (c->mode == MODE_SHARED || c->share_count);
}

const char *gpus_sharing_text(const struct inventory_gpu *c)
{
    if (c->gpu.health == GPU_LOST)
        return "n/a"; /* it cannot be queried */
    return c->gpu.mig_now ? "slices" : gpus_is_shared(c) ? "shared" : "whole";
}

const char *gpus_health_word(const struct inventory_gpu *c)
{
    if (c->gpu.health != GPU_OK)
        return gpu_health_name(c->gpu.health);
    if (c->quarantined && health_accepts_jobs(c->health.state))
        return "quarantined"; /* for a reason other than health */
    return health_state_name(c->health.state);
}

const json_t *gpus_worse_health(const json_t *health, uint32_t ordinal, enum health_state state)
{
    const json_t *reports = json_object_get(health, "cards");
    for (size_t i = 0; i < json_array_size(reports); i++) {
        const json_t *report = json_array_get(reports, i);
        if (json_get_integer(report, "gpu") == ordinal)
            return health_state_from_name(json_get_text(report, "state")) > state ? report : NULL;
    }
    return NULL;
}

static void cell_health(struct table *t, const struct inventory_gpu *c)
{
    enum gpu_closed_reason why = inventory_gpu_closed_next(c, CLOSED_POOL);
    bool bad = why == CLOSED_HEALTH || why == CLOSED_QUARANTINE;
    table_cell(t, gpus_health_word(c));
    table_set_colour(t, bad                            ? COLOUR_BAD
                        : c->health.state != HEALTH_OK ? COLOUR_WAIT
                                                       : COLOUR_GOOD);
}

static void add_gpu_row(struct table *t, const struct inventory_gpu *c)
{
    AUTO(text) struct text mem = TEXT_INIT;
    const char *name = gpu_model_short_name(&c->gpu.gpu_model);
    table_cellf(t, "%u", c->gpu.ordinal);
    table_cell(t, name[0] ? name : "unknown model");
    table_cell(t, pool_word(c));
    table_cell(t, vgpu_format_host(c) ? "vGPUs" : gpus_sharing_text(c));
    add_gib(&mem, (c->gpu.known & KNOWN_MEMORY) != 0, c->gpu.mem_used_bytes,
            c->gpu.mem_total_bytes);
    table_cell(t, mem.buf);
    gpus_cell_number(t, &c->gpu, KNOWN_LOAD, c->gpu.load_percent, "%");
    gpus_cell_number(t, &c->gpu, KNOWN_TEMPERATURE, c->gpu.temperature_c, "");
    gpus_cell_number(t, &c->gpu, KNOWN_POWER, (c->gpu.power_mw + 500) / 1000, "");
    cell_health(t, c);
}

static void head_lines(const struct inventory *inv, const struct screen *s, struct text *ret)
{
    AUTO(table) struct table t = TABLE_INIT;
    table_column(&t, "GPU", 0);
    table_column(&t, "MODEL", TABLE_TRUNCATE);
    table_column(&t, "POOL", 0);
    table_column(&t, "SHARING", 0);
    table_column(&t, "MEMORY", TABLE_RIGHT);
    table_column(&t, "LOAD", TABLE_RIGHT);
    table_column(&t, s->utf8 ? "°C" : "C", TABLE_RIGHT);
    table_column(&t, "W", TABLE_RIGHT);
    table_column(&t, "HEALTH", 0);
    for (size_t i = 0; i < inv->gpu_count; i++)
        add_gpu_row(&t, &inv->gpus[i]);
    table_draw(&t, s, ret);
}

static void add_indented(const struct drawing *d, const char *indent, enum colour colour,
                         const char *words)
{
    AUTO(table) struct table t = TABLE_INIT;
    t.untitled = true;
    table_column(&t, "", 0);
    table_column(&t, "", TABLE_WRAP);
    table_cell(&t, indent);
    table_cell(&t, words);
    table_set_colour(&t, colour);
    table_draw(&t, d->options->screen, d->ret);
}

static void add_line(const struct drawing *d, enum colour colour, const char *words)
{
    add_indented(d, "   ", colour, words); /* INDENT, including the column gap */
}

/* ---- the diagram ---- */

static void add_ruler(const struct drawing *d)
{
    AUTO(text) struct text line = TEXT_INIT;
    for (uint32_t u = 0; u < d->c->gpu.gpu_model.units; u++) {
        while (line.len < u * d->unit_wide)
            text_add(&line, " ");
        text_addf(&line, "%u", u);
    }
    text_add_repeated(d->ret, " ", INDENT);
    screen_add(d->options->screen, d->ret, COLOUR_DIM, line.buf);
    text_add(d->ret, "\n");
}

/* "├ 2g.20gb ────────┤", or "├·free··┤" */
static void add_box(const struct drawing *d, size_t units, const char *label, const char *fill)
{
    size_t inner = units * d->unit_wide - 2;
    AUTO(text) struct text words = TEXT_INIT;
    bool roomy = text_display_width(label) + 3 <= inner;
    text_add(&words, roomy ? (fill == d->pen.dot ? fill : " ") : "");
    text_add_truncated(&words, label, inner);
    text_add(&words, roomy && fill != d->pen.dot ? " " : "");
    text_add(d->ret, d->pen.left);
    text_add(d->ret, words.buf);
    size_t wide = text_display_width(words.buf);
    text_add_repeated(d->ret, fill, wide < inner ? inner - wide : 0);
    text_add(d->ret, d->pen.right);
}

/* Each GPU instance is represented by its first slice in the list. */
static bool begins_instance(const struct gpu *c, size_t i)
{
    for (size_t k = 0; k < i; k++)
        if (c->slices[k].gi == c->slices[i].gi)
            return false;
    return true;
}

static size_t instance_slices(const struct gpu *c, uint32_t gi)
{
    size_t n = 0;
    for (size_t i = 0; i < c->slice_count; i++)
        n += c->slices[i].gi == gi;
    return n;
}

/* Returns the slice whose GPU instance covers a memory unit, or slice_count if none does. */
static size_t slice_at(const struct gpu *c, uint32_t unit)
{
    for (size_t i = 0; i < c->slice_count; i++)
        if (begins_instance(c, i) && unit >= c->slices[i].start &&
            unit < c->slices[i].start + c->slices[i].units)
            return i;
    return c->slice_count;
}

static void label_instance(struct text *t, const struct gpu *c, size_t i)
{
    const struct slice *s = &c->slices[i];
    const struct profile *p = gpu_model_profile_by_id(&c->gpu_model, s->profile_id);
    size_t n = instance_slices(c, s->gi);
    if (p)
        text_add(t, p->name);
    else
        text_addf(t, "profile %u", s->profile_id);
    if (n > 1)
        text_addf(t, ": %zu parts", n);
    else if (s->ci == NOT_AN_INSTANCE)
        text_add(t, ", empty");
    else if (!s->full)
        text_add(t, ", in part");
}

/* Counts the consecutive free units from `unit`. */
static uint32_t free_run(const struct gpu *c, uint32_t unit)
{
    uint32_t n = 0;
    while (unit + n < c->gpu_model.units && slice_at(c, unit + n) == c->slice_count)
        n++;
    return n;
}

static void add_boxes(const struct drawing *d)
{
    const struct gpu *c = &d->c->gpu;
    text_add_repeated(d->ret, " ", INDENT);
    for (uint32_t u = 0; u < c->gpu_model.units;) {
        size_t i = slice_at(c, u);
        if (i == c->slice_count) {
            uint32_t n = free_run(c, u);
            add_box(d, n, "free", d->pen.dot);
            u += n;
            continue;
        }
        AUTO(text) struct text label = TEXT_INIT;
        label_instance(&label, c, i);
        uint32_t end = c->slices[i].start + c->slices[i].units;
        end = end > c->gpu_model.units ? c->gpu_model.units : end;
        add_box(d, end - u, label.buf, d->pen.line);
        u = end;
    }
    text_add(d->ret, "\n");
}

/* Draws the holders below the boxes. Sets needs_line for slices whose holder does not fit. */
static void add_holders(const struct drawing *d, bool *needs_line)
{
    const struct gpu *c = &d->c->gpu;
    AUTO(text) struct text line = TEXT_INIT;
    for (uint32_t u = 0; u < c->gpu_model.units;) {
        size_t i = slice_at(c, u);
        if (i == c->slice_count) {
            u += free_run(c, u);
            continue;
        }
        size_t wide = c->slices[i].units * d->unit_wide;
        size_t from = u * d->unit_wide + (wide > 12 ? 2 : 1);
        size_t have = text_display_width(line.buf);
        text_add_repeated(&line, " ", from > have ? from - have : 0);
        bool several = instance_slices(c, c->slices[i].gi) > 1;
        if (several)
            text_add(&line, "see below");
        else if (!holder_format_to_width(&line, d->inv, d->c, &d->c->slices[i].holder, d->options,
                                         wide - (wide > 12 ? 3 : 2)))
            needs_line[i] = d->c->slices[i].holder.kind != HOLDER_NOBODY;
        u = c->slices[i].start + c->slices[i].units;
    }
    if (!line.len)
        return;
    text_add_repeated(d->ret, " ", INDENT);
    text_add(d->ret, line.buf);
    text_add(d->ret, "\n");
}

/* With details this takes two lines, because the UUID leaves no room for the holder. */
static void add_slice_line(const struct drawing *d, size_t i)
{
    const struct slice *s = &d->c->gpu.slices[i];
    AUTO(text) struct text line = TEXT_INIT;
    address_add_text(&line, &d->c->gpu, s);
    text_add(&line, "  ");
    if (d->options->details) {
        text_addf(&line, "%s  ", s->uuid[0] ? s->uuid : "no UUID");
        add_gib(&line, s->mem_known, s->mem_used_bytes, s->mem_total_bytes);
        if (s->load_known)
            text_addf(&line, "  busy %u%%", s->load_percent);
        add_line(d, COLOUR_NONE, line.buf);
        if (d->c->slices[i].holder.kind == HOLDER_NOBODY)
            return; /* the diagram already shows it as idle */
        text_clear(&line);
        text_add(&line, "  ");
    }
    gpus_add_holder(&line, d->inv, d->c, &d->c->slices[i].holder, d->options);
    add_line(d, COLOUR_NONE, line.buf);
}

static void add_diagram(const struct drawing *d)
{
    const struct gpu *c = &d->c->gpu;
    auto_free bool *needs_line = mem_new((c->slice_count + 1) * sizeof *needs_line);
    add_ruler(d);
    add_boxes(d);
    add_holders(d, needs_line);
    for (size_t i = 0; i < c->slice_count; i++)
        if (needs_line[i] || d->options->details || instance_slices(c, c->slices[i].gi) > 1)
            add_slice_line(d, i);
}

/* ---- the lines below a GPU ---- */

bool gpus_shown_as_holder(const struct inventory_gpu *c, const struct gpu_process *p)
{
    const struct inventory_allocation *part;
    for (size_t i = 0; (part = inventory_allocation(c, i)); i++)
        if (part->holder.kind != HOLDER_NOBODY && part->holder.pid == p->pid)
            return true;
    return false;
}

/*
 * Returns true if the process belongs to a job or lease. One of unknown ownership is attributed to
 * the holder of its allocation.
 */
static bool is_known(const struct inventory_gpu *c, const struct gpu_process *p)
{
    if (p->ownership != OWNERSHIP_UNKNOWN)
        return p->ownership != OWNERSHIP_UNMANAGED;
    const struct inventory_allocation *part;
    for (size_t i = 0; (part = inventory_allocation(c, i)); i++) {
        bool elsewhere = i && i <= c->gpu.slice_count && c->gpu.slices[i - 1].gi != p->gi;
        if (!elsewhere && (part->holder.kind == HOLDER_JOB || part->holder.kind == HOLDER_LEASE))
            return true;
    }
    return false;
}

/* Lists the processes that are not already shown as holders. */
static void add_processes(const struct drawing *d)
{
    for (size_t i = 0; i < d->c->gpu.process_count; i++) {
        const struct gpu_process *p = &d->c->gpu.processes[i];
        if (gpus_shown_as_holder(d->c, p) || is_known(d->c, p))
            continue;
        AUTO(text) struct text line = TEXT_INIT;
        struct holder h = { .kind = d->c->owners_known ? HOLDER_UNMANAGED : HOLDER_UNKNOWN,
                            .pid = p->pid };
        gpus_add_holder(&line, d->inv, d->c, &h, d->options);
        add_line(d, COLOUR_WAIT, line.buf);
    }
}

static void add_whole(const struct drawing *d)
{
    AUTO(text) struct text line = TEXT_INIT;
    gpus_add_holder(&line, d->inv, d->c, &d->c->holder, d->options);
    if (!d->c->gpu.mig_capable)
        text_add(&line, " (no MIG on this GPU)");
    add_line(d, COLOUR_NONE, line.buf);
}

static void add_shares(const struct drawing *d)
{
    AUTO(text) struct text line = TEXT_INIT;
    if (d->c->holder.kind != HOLDER_NOBODY) {
        add_whole(d);
        return;
    }
    share_format_totals(&line, d->c);
    add_line(d, COLOUR_NONE, line.buf);
    for (size_t i = 0; i < d->c->share_count; i++) {
        const struct inventory_share *s = &d->c->shares[i];
        text_clear(&line);
        share_format_amounts(&line, s);
        text_add(&line, "  ");
        gpus_add_holder(&line, d->inv, d->c, &s->holder, d->options);
        share_format_terms(&line, d->c, s);
        share_format_load(&line, "; ", s->load);
        add_indented(d, "     ", COLOUR_NONE, line.buf);
    }
}

void gpus_add_window(struct text *t, const struct maintenance_window *w, int64_t now_wall_us)
{
    text_add(t, "maintenance ");
    if (w->until_wall_us == w->from_wall_us) {
        text_add(t, "once its jobs have ended, by ");
        screen_add_timestamp(t, w->from_wall_us, now_wall_us);
        return;
    }
    if (w->from_wall_us > now_wall_us) {
        text_add(t, "from ");
        screen_add_timestamp(t, w->from_wall_us, now_wall_us);
        text_add(t, " ");
    }
    text_add(t, "until ");
    screen_add_timestamp(t, w->until_wall_us, now_wall_us);
}

static void add_windows(const struct drawing *d)
{
    for (uint32_t i = 0; i < d->c->planned_count; i++) {
        AUTO(text) struct text line = TEXT_INIT;
        gpus_add_window(&line, &d->c->planned[i], d->inv->now.wall_us);
        add_line(d, COLOUR_WAIT, line.buf);
    }
}

/* Shows the bookings that are under way, and the next one. */
static void add_bookings(const struct drawing *d)
{
    for (size_t i = 0; i < d->options->booking_count; i++) {
        AUTO(text) struct text line = TEXT_INIT;
        const struct booking *b = &d->options->bookings[i];
        booking_add_gpu_note(&line, b, d->c->gpu.ordinal, d->inv->now.wall_us);
        if (!line.len)
            continue;
        add_line(d, COLOUR_WAIT, line.buf);
        if (b->from_wall_us > d->inv->now.wall_us)
            return;
    }
}

/* Returns the maintenance window in progress, or NULL. */
const struct maintenance_window *gpus_window_now(const struct inventory *inv,
                                                 const struct inventory_gpu *c)
{
    bool begun = c->planned_count && c->planned[0].from_wall_us <= inv->now.wall_us;
    return begun ? &c->planned[0] : NULL;
}

void gpus_add_blocker(struct text *t, const struct inventory_gpu *c)
{
    auto_free char *words = text_sanitize_for_terminal(c->in_the_way);
    text_addf(t, "%s cannot be changed now: %s", c->mig_mode_blocked ? "MIG" : "its slices", words);
}

/* Shows health warnings of a usable GPU, and its unhealthy slices. */
static void add_health(const struct drawing *d)
{
    const struct inventory_gpu *c = d->c;
    if (c->health_reason[0] && c->gpu.health == GPU_OK && !c->quarantined)
        add_line(d, COLOUR_WAIT, c->health_reason);
    for (size_t i = 0; i < c->gpu.slice_count && !c->quarantined; i++) {
        AUTO(text) struct text line = TEXT_INIT;
        if (health_accepts_jobs(c->slices[i].health.state) || c->gpu.health != GPU_OK)
            continue;
        address_add_text(&line, &c->gpu, &c->gpu.slices[i]);
        text_add(&line, " accepts no jobs: ");
        text_add(&line, c->slices[i].health_reason);
        add_line(d, COLOUR_BAD, line.buf);
    }
}

static void add_problems(const struct drawing *d)
{
    const struct gpu *c = &d->c->gpu;
    if (c->health != GPU_OK) {
        auto_free char *words = text_sanitize_for_terminal(
            c->health_detail[0] ? c->health_detail : "the driver gives no reason");
        add_line(d, COLOUR_BAD, words);
    }
    if (d->c->quarantined) {
        AUTO(text) struct text line = TEXT_INIT;
        auto_free char *words = text_sanitize_for_terminal(d->c->quarantine);
        text_add(&line, "accepts no jobs: ");
        text_add(&line, words);
        add_line(d, COLOUR_BAD, line.buf);
    }
    add_health(d);
    if (d->c->reserved[0]) {
        AUTO(text) struct text line = TEXT_INIT;
        auto_free char *words = text_sanitize_for_terminal(d->c->reserved);
        text_addf(&line, "reserved: %s", words);
        add_line(d, COLOUR_WAIT, line.buf);
    }
    if (c->mig_now != c->mig_pending) {
        AUTO(text) struct text line = TEXT_INIT;
        /* A layout that waits for a reboot reserves its GPU. */
        text_addf(&line, "MIG turns %s at the next %s", c->mig_pending ? "on" : "off",
                  d->c->mig_needs_reboot || d->c->reserved[0] ? "reboot" : "GPU reset or reboot");
        add_line(d, COLOUR_WAIT, line.buf);
    } else if (d->c->mig_needs_reboot) {
        add_line(d, COLOUR_WAIT, "changing the MIG mode needs a reboot of this machine");
    }
    if (c->slices_fixed && c->mig_obstacle < OBSTACLE_BUILD)
        add_line(d, COLOUR_DIM, "slice placements are inferred: the driver does not report them");
    if (gpus_shows_blocker(d->c)) {
        AUTO(text) struct text line = TEXT_INIT;
        gpus_add_blocker(&line, d->c);
        add_line(d, COLOUR_WAIT, line.buf);
    }
}

static void add_vgpus(const struct drawing *d, const struct vgpu_host *h)
{
    AUTO(text) struct text line = TEXT_INIT;
    AUTO(table) struct table t = TABLE_INIT;
    t.untitled = true;
    table_column(&t, "", 0);
    table_column(&t, "", 0);
    table_column(&t, "", 0);
    table_column(&t, "", TABLE_WRAP);
    vgpu_format_totals(&line, h);
    add_line(d, COLOUR_NONE, line.buf);
    for (const struct vgpu *v = h->vgpus; v < h->vgpus + h->count; v++) {
        text_clear(&line);
        vgpu_format_holder(&line, h, v);
        bool unlicensed = v->active && vgpu_license_is_missing(v->license);
        table_cell(&t, "     ");
        table_cell(&t, vgpu_id(v));
        table_cell(&t, v->type);
        table_cell(&t, line.buf);
        table_set_colour(&t, unlicensed ? COLOUR_BAD : COLOUR_NONE);
    }
    if (h->count)
        table_draw(&t, d->options->screen, d->ret);
    text_clear(&line);
    vgpu_format_missing(&line, h);
    if (line.len)
        add_line(d, COLOUR_BAD, line.buf);
}

static void add_identity(const struct drawing *d)
{
    AUTO(text) struct text line = TEXT_INIT;
    const struct gpu *c = &d->c->gpu;
    text_addf(&line, "%s  %s  mode %s", c->uuid[0] ? c->uuid : "no UUID", c->bus_id,
              gpu_mode_name(d->c->mode));
    add_line(d, COLOUR_DIM, line.buf);
}

static void add_paused(const struct drawing *d)
{
    AUTO(text) struct text line = TEXT_INIT;
    if (!d->c->paused_count)
        return;
    text_add(&line, "paused: ");
    gpus_add_paused(&line, d->inv, d->c);
    add_line(d, COLOUR_WAIT, line.buf);
}

static void add_below(const struct drawing *d)
{
    const struct gpu *c = &d->c->gpu;
    if (d->options->details)
        add_identity(d);
    add_problems(d);
    add_windows(d);
    add_bookings(d);
    add_paused(d);
    if (c->health != GPU_OK && !c->slice_count && d->c->holder.kind == HOLDER_NOBODY)
        return;
    if (vgpu_format_host(d->c)) {
        add_vgpus(d, c->vgpu); /* their processes are the vGPU manager's */
        return;
    }
    if (c->mig_now && (c->known & KNOWN_SLICES || c->slice_count) && c->gpu_model.units)
        add_diagram(d);
    else if (c->mig_now)
        add_line(d, COLOUR_WAIT, "its slices cannot be listed");
    else if (gpus_is_shared(d->c))
        add_shares(d);
    else
        add_whole(d);
    add_processes(d);
}

static void draw_diagrams(const struct inventory *inv, const struct gpus_view_options *options,
                          struct text *ret)
{
    AUTO(text) struct text heads = TEXT_INIT;
    head_lines(inv, options->screen, &heads);
    const char *line = heads.buf;
    for (size_t i = 0; i <= inv->gpu_count; i++) {
        size_t len = strcspn(line, "\n") + 1;
        text_addn(ret, line, len);
        line += len;
        if (!i)
            continue;
        struct drawing d = { inv, &inv->gpus[i - 1], options, pen_of(options->screen), 0, ret };
        uint32_t units = d.c->gpu.gpu_model.units ? d.c->gpu.gpu_model.units : 1;
        size_t wide = options->screen->width < DIAGRAM_WIDTH + INDENT + 1
                          ? options->screen->width - INDENT - 1
                          : DIAGRAM_WIDTH;
        d.unit_wide = wide / units > 3 ? wide / units : 3;
        add_below(&d);
    }
}

void gpus_draw(const struct inventory *inv, const struct gpus_view_options *options,
               struct text *ret)
{
    if (!inv->gpu_count)
        text_add(ret, "No NVIDIA GPU was found.\n");
    else if (options->screen->tty)
        draw_diagrams(inv, options, ret);
    else
        gpus_draw_columns(inv, options, ret);
}
