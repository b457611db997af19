/* The page of GPUs: sensors, problems with the command that addresses them, processes and events. */
#include "cmd/top/view/pages.h"

#include <inttypes.h>

#include "base/macros.h"
#include "base/parse/json_fields.h"
#include "client/render/booking_view.h"
#include "client/render/gpus_view.h"
#include "client/render/vgpu_format.h"
#include "cmd/top/model/short_text.h"
#include "cmd/top/view/gpu_map.h"
#include "cmd/top/view/sparkline.h"
#include "core/gpu/gpu_address.h"

#define SPARKLINE_WIDTH 30

static void add_reading(struct table *t, bool known, uint32_t value, const char *unit)
{
    if (known)
        table_cellf(t, "%u%s", value, unit);
    else
        table_cell(t, "n/a");
}

static void add_gpu(struct table *t, const struct inventory_gpu *g, bool wide)
{
    const struct gpu *gpu = &g->gpu;
    AUTO(text) struct text memory = TEXT_INIT;
    if (gpu->known & KNOWN_MEMORY)
        short_add_memory(&memory, (int64_t)gpu->mem_used_bytes, (int64_t)gpu->mem_total_bytes);
    table_cell(t, gpu_model_short_name(&gpu->gpu_model));
    table_cell(t, gpu_failure(g) ? gpu_failure(g) : health_state_name(g->health.state));
    table_set_colour(t, gpu_failure(g) ? COLOUR_BAD : gpu_warning(g) ? COLOUR_WAIT : COLOUR_GOOD);
    table_cell(t, g->owners_known ? gpu_pool_name(g->pool) : "n/a");
    table_cell(t, g->owners_known ? gpu_mode_name(g->mode) : gpus_sharing_text(g));
    table_cell(t, memory.len ? memory.buf : "n/a");
    add_reading(t, gpu->known & KNOWN_LOAD, gpu->load_percent, "%");
    add_reading(t, gpu->known & KNOWN_TEMPERATURE, gpu->temperature_c, "°");
    add_reading(t, gpu->known & KNOWN_POWER, (gpu->power_mw + 500) / 1000, " W");
    if (!wide)
        return;
    add_reading(t, gpu->known & KNOWN_POWER_LIMIT, (gpu->power_limit_mw + 500) / 1000, " W");
    table_cell(t, gpu->bus_id);
}

/* Adds sparklines to the right of the table, whose titles are on line `y`. */
static void add_history(const struct model *m, struct canvas *c, int y, const size_t *order)
{
    static const char *const charts[][2] = { { "LOAD, LAST 10 MINUTES", "load_percent" },
                                             { "MEMORY", "mem_used_bytes" } };
    int x = c->width;
    while (x > 0 && text_same(canvas_cell(c, x - 1, y + 1)->text, " "))
        x--;
    for (size_t k = 0; k < 2 && (x += 2) + SPARKLINE_WIDTH <= c->width; k++) {
        (void)canvas_put(c, x, y, SPARKLINE_WIDTH, STYLE_DIM, charts[k][0]);
        for (size_t i = 0; i < m->server.inventory.gpu_count; i++) {
            auto_free char *name =
                text_fmt("gpu%u", m->server.inventory.gpus[order[i]].gpu.ordinal);
            const json_t *series = gpu_map_find_series(m->server.json[RESOURCE_GPU_LOAD], name);
            sparkline_draw(c, x, y + 1 + (int)i, SPARKLINE_WIDTH,
                           json_object_get(series, charts[k][1]),
                           k ? member_number(series, "mem_total_bytes", 0) : 100);
        }
        x += SPARKLINE_WIDTH;
    }
}

static void add_gpus(const struct model *m, struct canvas *c)
{
    static const char *const numbers[] = { "MEMORY", "LOAD", "TEMP", "POWER" };
    const struct inventory *inv = &m->server.inventory;
    bool wide = c->width >= MODEL_WIDE_COLUMNS;
    auto_free size_t *order = mem_new(inv->gpu_count * sizeof *order);
    AUTO(table) struct table t = TABLE_INIT;
    table_column(&t, "GPU", 0);
    table_column(&t, "MODEL", TABLE_TRUNCATE);
    table_column(&t, "HEALTH", 0);
    table_column(&t, "POOL", 0);
    table_column(&t, "MODE", 0);
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        table_column(&t, numbers[i], TABLE_RIGHT);
    if (wide) {
        table_column(&t, "LIMIT", TABLE_RIGHT);
        table_column(&t, "BUS ID", 0);
    }
    size_t count = 0;
    for (int severity = 2; severity >= 0; severity--)
        for (size_t i = 0; i < inv->gpu_count; i++)
            if ((gpu_failure(&inv->gpus[i]) ? 2 : gpu_warning(&inv->gpus[i]) != NULL) == severity) {
                order[count++] = i;
                {
                    table_cell(&t, server_state_gpu_name(&m->server, i).text);
                    add_gpu(&t, &inv->gpus[i], wide);
                }
            }
    int y = c->height;
    page_add_table(c, &t);
    if (wide && m->server.json[RESOURCE_GPU_LOAD])
        add_history(m, c, y, order);
}

static void add_note(struct table *t, const struct inventory_gpu *g, enum colour colour,
                     const char *text)
{
    table_cellf(t, "gpu%u", g->gpu.ordinal);
    table_cell(t, text);
    table_set_colour(t, colour);
}

static void add_fault(struct table *t, const struct inventory_gpu *g, int64_t now_wall_us)
{
    AUTO(text) struct text line = TEXT_INIT;
    auto_free char *reason = gpu_health_reason(g);
    text_add(&line, gpu_failure(g) ? gpu_failure(g) : gpu_warning(g));
    if (g->health.since_wall_us) {
        text_add(&line, " since ");
        screen_add_timestamp(&line, g->health.since_wall_us, now_wall_us);
    }
    text_addf(&line, "%s%s", reason[0] ? ": " : "", reason);
    add_note(t, g, gpu_failure(g) ? COLOUR_BAD : COLOUR_WAIT, line.buf);
    table_cell(t, "");
    if (!g->owners_known)
        table_cell(t, "To diagnose it: divvy doctor");
    else
        table_cellf(t, "Details: divvy health gpu%u. To stop using it: sudo divvy pool gpu%u off",
                    g->gpu.ordinal, g->gpu.ordinal);
}

static void add_vgpu_notes(struct table *t, const struct inventory_gpu *g)
{
    const struct vgpu_host *h = g->gpu.vgpu;
    AUTO(text) struct text line = TEXT_INIT;
    vgpu_format_missing(&line, h);
    if (line.len)
        add_note(t, g, COLOUR_BAD, line.buf);
    for (const struct vgpu *v = h->vgpus; v < h->vgpus + h->count; v++) {
        bool unlicensed = v->active && vgpu_license_is_missing(v->license);
        text_clear(&line);
        text_addf(&line, "vGPU %s, %s: ", vgpu_id(v), v->type);
        vgpu_format_holder(&line, h, v);
        add_note(t, g, unlicensed ? COLOUR_BAD : COLOUR_NONE, line.buf);
    }
}

static void add_notes_of(struct table *t, const struct inventory_gpu *g, int64_t now_wall_us)
{
    if (gpu_failure(g) || gpu_warning(g))
        add_fault(t, g, now_wall_us);
    if (g->gpu.vgpu)
        add_vgpu_notes(t, g);
    if (g->reserved[0])
        add_note(t, g, COLOUR_WAIT, g->reserved);
    if (gpus_shows_blocker(g)) {
        auto_free char *line = text_fmt("cannot be reconfigured now: %s", g->in_the_way);
        add_note(t, g, COLOUR_WAIT, line);
    }
    for (uint32_t i = 0; i < g->planned_count; i++) {
        AUTO(text) struct text line = TEXT_INIT;
        bool drains = g->planned[i].until_wall_us == g->planned[i].from_wall_us;
        text_add(&line, drains ? "maintenance once its jobs have ended, by " : "maintenance from ");
        screen_add_timestamp(&line, g->planned[i].from_wall_us, now_wall_us);
        if (!drains) {
            text_add(&line, " until ");
            screen_add_timestamp(&line, g->planned[i].until_wall_us, now_wall_us);
        }
        add_note(t, g, COLOUR_WAIT, line.buf);
    }
}

static void add_notes(const struct model *m, struct canvas *c)
{
    const struct inventory *inv = &m->server.inventory;
    AUTO(table) struct table t = TABLE_INIT;
    t.untitled = true;
    table_column(&t, "", 0);
    table_column(&t, "", TABLE_WRAP);
    for (size_t i = 0; i < inv->gpu_count; i++)
        add_notes_of(&t, &inv->gpus[i], m->server.now.wall_us);
    if (!t.cell_count)
        return;
    page_add_heading(c, "Problems and maintenance");
    page_add_table(c, &t);
}

static void add_booking(struct table *t, json_t *j, int64_t now_wall_us)
{
    AUTO(text) struct text holder = TEXT_INIT, period = TEXT_INIT, devices = TEXT_INIT;
    AUTO(booking) struct booking b = {};
    if (booking_from_json(j, &b, NULL) < 0)
        return;
    booking_add_holder(&holder, &b);
    booking_add_period(&period, &b, now_wall_us);
    booking_add_skipped(&period, &b, now_wall_us);
    booking_add_devices(&devices, &b);
    bool at_risk = json_is_true(json_object_get(j, "at_risk"));
    text_add(&devices, at_risk ? "; may not be free in time" : "");
    text_add(&devices, json_is_string(json_object_get(j, "suspended")) ? "; suspended" : "");
    table_cellf(t, "%u", b.id);
    table_cell(t, holder.buf);
    table_cell(t, period.buf);
    table_cell(t, devices.buf);
    if (at_risk)
        table_set_colour(t, COLOUR_BAD);
}

static void add_bookings(const struct model *m, struct canvas *c)
{
    json_t *all = json_object_get(m->server.json[RESOURCE_INVENTORY], "bookings");
    AUTO(table) struct table t = TABLE_INIT;
    table_column(&t, "ID", 0);
    table_column(&t, "FOR", TABLE_TRUNCATE);
    table_column(&t, "WHEN", 0);
    table_column(&t, "GPUS", TABLE_WRAP);
    for (size_t i = 0; i < json_array_size(all); i++)
        add_booking(&t, json_array_get(all, i), m->server.now.wall_us);
    if (!t.cell_count)
        return;
    page_add_heading(c, "Bookings");
    page_add_table(c, &t);
}

static void add_process(struct table *t, const struct server_state *s, const struct gpu *gpu,
                        const struct gpu_process *p)
{
    static const char *const ownerships[] = { "", "", "exempt", "unmanaged" };
    const struct slice *slice = p->gi == NOT_AN_INSTANCE ? NULL : gpu_slice(gpu, p->gi, p->ci);
    AUTO(text) struct text where = TEXT_INIT, memory = TEXT_INIT;
    AUTO(text) struct text age = TEXT_INIT, command = TEXT_INIT;
    const struct process_details *details = server_state_find_process(s, p);
    int64_t load = process_load_percent(gpu, p);
    char user[USER_NAME_SIZE];
    server_state_user_text(s, p->uid, user);
    if (slice)
        address_add_text(&where, gpu, slice);
    else
        text_addf(&where, "gpu%u", gpu->ordinal);
    if (p->mem_bytes != UINT64_MAX)
        text_add_size(&memory, p->mem_bytes);
    if (details)
        short_add_duration(&age, s->now.boot_us - details->start_boot_us);
    server_state_add_command(&command, s, p);
    table_cell(t, where.buf);
    table_cellf(t, "%d", (int)p->pid);
    table_cell(t, user);
    table_cell(t, command.len ? command.buf : "");
    table_cell(t, memory.len ? memory.buf : "n/a");
    add_reading(t, load >= 0, (uint32_t)load, "%");
    table_cell(t, age.len ? age.buf : "n/a");
    table_cell(t, ownerships[p->ownership]);
    table_set_colour(t, p->ownership == OWNERSHIP_UNMANAGED ? COLOUR_WAIT : COLOUR_DIM);
}

static void add_processes(const struct model *m, struct canvas *c)
{
    const struct inventory *inv = &m->server.inventory;
    AUTO(table) struct table t = TABLE_INIT;
    table_column(&t, "WHERE", 0);
    table_column(&t, "PID", TABLE_RIGHT);
    table_column(&t, "USER", TABLE_TRUNCATE);
    table_column(&t, "COMMAND", TABLE_TRUNCATE);
    table_column(&t, "MEMORY", TABLE_RIGHT);
    table_column(&t, "LOAD", TABLE_RIGHT);
    table_column(&t, "AGE", TABLE_RIGHT);
    table_column(&t, "", 0);
    for (size_t i = 0; i < inv->gpu_count; i++)
        for (size_t k = 0; k < inv->gpus[i].gpu.process_count; k++)
            add_process(&t, &m->server, &inv->gpus[i].gpu, &inv->gpus[i].gpu.processes[k]);
    page_add_heading(c, "Processes");
    if (t.cell_count)
        page_add_table(c, &t);
    else
        page_add_text(c, COLOUR_DIM, "None is listed.");
}

static void add_events(const struct model *m, struct canvas *c)
{
    AUTO(table) struct table t = TABLE_INIT;
    size_t i;
    json_t *event;
    t.untitled = true;
    table_column(&t, "", 0);
    table_column(&t, "", 0);
    table_column(&t, "", TABLE_WRAP);
    json_array_foreach(server_state_member(&m->server, RESOURCE_GPU_EVENTS, "events"), i, event)
    {
        AUTO(text) struct text time = TEXT_INIT;
        const char *user = json_get_text_or_empty(event, "user");
        screen_add_timestamp(&time, member_number(event, "wall_us", 0), m->server.now.wall_us);
        table_cell(&t, time.buf);
        table_set_colour(&t, COLOUR_DIM);
        table_cell(&t, json_get_text_or_empty(event, "address"));
        table_cellf(&t, user[0] ? "%s (%s)" : "%s%s", json_get_text_or_empty(event, "text"), user);
    }
    page_add_heading(c, "Recent events");
    if (t.cell_count)
        page_add_table(c, &t);
    else if (page_require(m, c, RESOURCE_GPU_EVENTS))
        page_add_text(c, COLOUR_DIM, "None.");
}

char *page_no_gpus_text(const struct model *m)
{
    const char *problem = json_get_text_or_empty(m->server.json[RESOURCE_STATUS], "driver_trouble");
    if (m->server.source == SOURCE_DRIVER && m->server.closed_gpus)
        return text_fmt("Only jobs can open %s, so nothing can be shown until divvyd is back.",
                        m->server.closed_gpus);
    if (m->server.driver_error.code)
        return text_dup(m->server.driver_error.text);
    return text_dup(problem[0] ? problem : "No NVIDIA GPU was found.");
}

void page_draw_gpus(const struct model *m, struct canvas *c)
{
    const struct inventory *inv = &m->server.inventory;
    if (!inv->gpu_count) {
        auto_free char *text = page_no_gpus_text(m);
        page_add_text(c, COLOUR_BAD, text);
        return;
    }
    auto_free char *heading = text_fmt("GPUs, driver %s%s%s", inv->driver_version,
                                       inv->cuda_version[0] ? ", CUDA " : "", inv->cuda_version);
    page_add_heading(c, heading);
    add_gpus(m, c);
    add_notes(m, c);
    add_bookings(m, c);
    add_processes(m, c);
    if (m->server.source != SOURCE_DAEMON)
        return;
    add_events(m, c);
    page_add_heading(c, "To change a GPU");
    page_add_text(c, COLOUR_DIM, "divvy pool, divvy mode, divvy layout plan, divvy maintenance");
}
