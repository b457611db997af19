#include "cmd/top/view/summary.h"

#include <inttypes.h>
#include <string.h>

#include "base/parse/json_fields.h"
#include "client/render/terminal_capabilities.h"
#include "cmd/top/model/short_text.h"
#include "cmd/top/view/phrases.h"

/* Importance of the phrases; on a narrow terminal the least important are omitted. */
enum { HOST = 1, RUNNING, CLOCK, WAITING, NEXT, TROUBLE, FREE, STATE };

/* A comma-separated list, whose short form is the first entry and a count. */
struct listing {
    struct text full, brief;
    size_t count;
};

#define LISTING_INIT { TEXT_INIT, TEXT_INIT, 0 }

static void listing_done(struct listing *l)
{
    text_done(&l->full);
    text_done(&l->brief);
}

static void listing_add(struct listing *l, char *take_entry)
{
    short_separate(&l->full, ", ");
    text_add(&l->full, take_entry);
    if (!l->count++)
        text_add(&l->brief, take_entry);
    free(take_entry);
}

static void add_listing(struct phrases *p, int importance, unsigned style, const char *before,
                        const struct listing *l)
{
    auto_free char *full = text_fmt("%s%s", before, l->full.buf);
    auto_free char *brief = text_fmt("%s%s +%zu", before, l->brief.buf, l->count - 1);
    if (l->count)
        phrases_add(p, importance, style, full, l->count > 1 ? brief : NULL);
}

static void add_time(struct phrases *p, int importance, unsigned style, const struct model *m,
                     const char *before, int64_t wall_us, const char *detail)
{
    AUTO(text) struct text brief = TEXT_INIT;
    text_add(&brief, before);
    screen_add_timestamp(&brief, wall_us, m->server.now.wall_us);
    auto_free char *full = text_fmt("%s%s", brief.buf, detail);
    phrases_add(p, importance, style, full, brief.buf);
}

static void add_count(struct phrases *p, int importance, uint64_t n, const char *what)
{
    AUTO(text) struct text t = TEXT_INIT;
    short_add_count(&t, n);
    text_addf(&t, " %s", what);
    phrases_add(p, importance, STYLE_PLAIN, t.buf, NULL);
}

/* ---- the server ---- */

static bool is_free(const struct tile *tile, enum allocation_kind kind)
{
    return tile->kind == TILE_FREE && tile->allocation == kind;
}

static bool has_model(const struct inventory *inv, size_t gpu, const char *model)
{
    AUTO(text) struct text t = TEXT_INIT;
    short_add_model(&t, &inv->gpus[gpu].gpu.gpu_model);
    return text_same(t.len ? t.buf : "GPU", model);
}

/* Counts the free GPUs of this model among the first `end` tiles. */
static size_t count_free_gpus(const struct model *m, const char *model, size_t end)
{
    size_t count = 0;
    for (const struct tile *tile = m->tiles.items; tile < m->tiles.items + end; tile++)
        count += is_free(tile, ALLOCATION_GPU) && has_model(&m->server.inventory, tile->gpu, model);
    return count;
}

/* Where the models differ, they are named: a free T4 is no use to a job that needs an H200. */
static void list_free_gpus(struct listing *l, const struct model *m)
{
    const struct inventory *inv = &m->server.inventory;
    for (size_t i = 0; i < m->tiles.count; i++) {
        if (!is_free(&m->tiles.items[i], ALLOCATION_GPU))
            continue;
        AUTO(text) struct text t = TEXT_INIT;
        short_add_model(&t, &inv->gpus[m->tiles.items[i].gpu].gpu.gpu_model);
        const char *model = t.len ? t.buf : "GPU";
        if (count_free_gpus(m, model, i))
            continue; /* already listed */
        size_t count = count_free_gpus(m, model, m->tiles.count), alike = 0;
        for (size_t gpu = 0; gpu < inv->gpu_count; gpu++)
            alike += has_model(inv, gpu, model);
        listing_add(l, alike < inv->gpu_count ? text_fmt("%zu × %s", count, model)
                                              : text_fmt("%zu GPU%s", count, count > 1 ? "s" : ""));
    }
}

/* Lists each profile once, largest first. */
static void list_free_slices(struct listing *l, const struct tiles *tiles)
{
    for (const char *last = NULL;;) {
        const char *next = NULL;
        size_t count = 0;
        for (size_t i = 0; i < tiles->count; i++) {
            const char *profile = tiles->items[i].profile;
            if (!is_free(&tiles->items[i], ALLOCATION_SLICE) ||
                (last && strverscmp(profile, last) >= 0))
                continue;
            int order = next ? strverscmp(profile, next) : 1;
            count = order > 0 ? 1 : count + (order == 0);
            next = order > 0 ? profile : next;
        }
        if (!next)
            return;
        listing_add(l, count > 1 ? text_fmt("%zu × %s", count, next) : text_dup(next));
        last = next;
    }
}

static void add_nothing_free(struct phrases *p, const struct model *m)
{
    AUTO(text) struct text t = TEXT_INIT;
    const json_t *first = NULL;
    size_t i;
    json_t *row;
    json_array_foreach(server_state_member(&m->server, RESOURCE_INVENTORY, "available"), i, row)
    {
        if (member_number(row, "next_wall_us", INT64_MAX) <
            member_number(first, "next_wall_us", INT64_MAX))
            first = row;
    }
    text_add(&t, "nothing free");
    if (first) {
        const char *profile = json_get_text_or_empty(first, "profile");
        text_addf(&t, "; %s by ", profile[0] ? profile : "a GPU");
        screen_add_timestamp(&t, member_number(first, "next_wall_us", 0), m->server.now.wall_us);
    }
    phrases_add(p, FREE, STYLE_STRONG, t.buf, "nothing free");
}

static void add_free(struct phrases *p, const struct model *m)
{
    AUTO(listing) struct listing l = LISTING_INIT;
    int64_t share_bytes = -1;
    for (size_t i = 0; i < m->tiles.count; i++) {
        const struct tile *tile = &m->tiles.items[i];
        if (is_free(tile, ALLOCATION_SHARE) && tile->total_bytes > share_bytes)
            share_bytes = tile->total_bytes;
    }
    list_free_gpus(&l, m);
    list_free_slices(&l, &m->tiles);
    if (share_bytes >= 0) {
        struct text share = TEXT_INIT;
        short_add_memory(&share, -1, share_bytes);
        text_add(&share, " shared");
        listing_add(&l, text_take(&share));
    }
    add_listing(p, FREE, STYLE_GOOD | STYLE_STRONG, "free ", &l);
    if (!l.count && m->server.cluster != CLUSTER_SLURM) /* whose whole GPUs may be free */
        add_nothing_free(p, m);
}

static void add_queue(struct phrases *p, const struct model *m)
{
    enum resource list = model_is_filtered(m) ? RESOURCE_NEXT : RESOURCE_WAITING;
    const json_t *next = json_array_get(server_state_member(&m->server, list, "jobs"), 0);
    int64_t start_wall_us = member_number(next, "expected_start_wall_us", 0);
    auto_free char *whose = text_fmt(" (%s)", json_get_text_or_empty(next, "user"));
    if (start_wall_us)
        add_time(p, NEXT, STYLE_PLAIN, m, "next start ", start_wall_us, whose);
    const json_t *jobs = server_state_member(&m->server, RESOURCE_STATUS, "jobs");
    int64_t running = 0;
    for (int state = JOB_PREPARING; state <= JOB_ENDING; state++)
        running += member_number(jobs, job_state_name((enum job_state)state), 0);
    const json_t *status = m->server.json[RESOURCE_STATUS];
    int64_t paused = member_number(status, "jobs_suspended", 0);
    int64_t between_runs = member_number(status, "jobs_between_runs", 0);
    add_count(p, RUNNING, (uint64_t)(running - paused), "running");
    add_count(p, WAITING, (uint64_t)(member_number(jobs, "pending", 0) - between_runs), "waiting");
    if (paused)
        add_count(p, WAITING, (uint64_t)paused, "paused");
    if (between_runs)
        add_count(p, WAITING, (uint64_t)between_runs, "between runs");
}

static void list_service_trouble(struct listing *l, const struct model *m)
{
    size_t i;
    json_t *service;
    json_array_foreach(server_state_member(&m->server, RESOURCE_SERVICES, "services"), i, service)
    {
        const char *state = json_get_text_or_empty(service, "state");
        if (text_same(state, "down") || text_same(state, "degraded"))
            listing_add(l,
                        text_fmt("service %s %s", json_get_text_or_empty(service, "name"), state));
    }
}

static void add_trouble(struct phrases *p, const struct model *m)
{
    const struct inventory *inv = &m->server.inventory;
    AUTO(listing) struct listing l = LISTING_INIT;
    if (m->server.driver_error.code ||
        json_get_text_or_empty(m->server.json[RESOURCE_STATUS], "driver_trouble")[0])
        listing_add(&l, text_dup("driver error"));
    for (size_t i = 0; i < inv->gpu_count; i++)
        if (gpu_failure(&inv->gpus[i]))
            listing_add(&l, text_fmt("%s %s", server_state_gpu_name(&m->server, i).text,
                                     gpu_failure(&inv->gpus[i])));
    const json_t *nodes = server_state_member(&m->server, RESOURCE_INVENTORY, "node_troubles");
    for (size_t i = 0; i < json_array_size(nodes); i++)
        listing_add(&l, text_dup(json_string_value(json_array_get(nodes, i))));
    bool failure = l.count;
    for (size_t i = 0; i < inv->gpu_count; i++)
        if (gpu_warning(&inv->gpus[i]))
            listing_add(&l, text_fmt("%s %s", server_state_gpu_name(&m->server, i).text,
                                     gpu_warning(&inv->gpus[i])));
    list_service_trouble(&l, m);
    add_listing(p, TROUBLE, (failure ? STYLE_BAD : STYLE_WARNING) | STYLE_STRONG, "! ", &l);
}

static void add_outage(struct phrases *p, const struct server_state *s)
{
    AUTO(text) struct text brief = TEXT_INIT;
    bool absent = s->daemon_error.code == -EHOSTDOWN;
    if (s->source == SOURCE_DAEMON) {
        text_add(&brief, "divvyd has not answered since ");
        screen_add_timestamp(&brief, s->down_since_wall_us, s->now.wall_us);
    } else {
        text_add(&brief, absent ? "divvyd is not running" : "no data from divvyd");
    }
    auto_free char *full =
        text_fmt("%s; %s", brief.buf,
                 s->source == SOURCE_DAEMON ? "jobs keep running" : "GPUs and processes only");
    phrases_add(p, STATE, STYLE_WARNING | STYLE_STRONG, full, brief.buf);
}

void summary_draw_server(const struct model *m, struct canvas *c)
{
    const struct server_state *s = &m->server;
    AUTO(phrases) struct phrases p = {};
    phrases_add(&p, HOST, STYLE_STRONG, s->host, NULL);
    add_time(&p, CLOCK, STYLE_DIM, m, "", s->now.wall_us, "");
    if (m->frozen)
        phrases_add(&p, STATE, STYLE_IDLE, " frozen; Z resumes ", " frozen ");
    if (s->down_since_wall_us && s->cluster) {
        auto_free char *why = text_fmt(": %s", s->daemon_error.text);
        add_time(&p, STATE, STYLE_WARNING | STYLE_STRONG, m, "stale since ", s->down_since_wall_us,
                 why);
    } else if (s->down_since_wall_us) {
        add_outage(&p, s);
    } else if (s->source == SOURCE_DAEMON) {
        add_free(&p, m);
        add_queue(&p, m);
    }
    if (s->source != SOURCE_DAEMON || !s->down_since_wall_us)
        add_trouble(&p, m);
    (void)phrases_draw(&p, c, 0, 0, c->width);
}

/* ---- the list ---- */

static void add_own_jobs(struct phrases *p, const struct model *m)
{
    uint64_t running = 0, paused = 0, waiting = 0, between_runs = 0;
    const struct row *next = NULL;
    for (size_t i = 0; i < m->rows.count; i++) {
        const struct row *row = &m->rows.items[i];
        if (!row->mine || row->item.kind != ITEM_JOB)
            continue;
        between_runs += row->waiting && row->has_started;
        if (row->paused)
            paused++;
        else
            *(row->waiting && !row->has_started ? &waiting : &running) += row->jobs;
        if (row->waiting && row->start_wall_us &&
            (!next || row->start_wall_us < next->start_wall_us))
            next = row;
    }
    uint64_t pending = (uint64_t)member_number(m->server.json[RESOURCE_MINE], "total", 0);
    if (pending > between_runs)
        waiting = pending - between_runs;
    if (!running && !paused && !waiting)
        return;
    AUTO(text) struct text t = TEXT_INIT;
    text_add(&t, "Yours: ");
    short_add_count(&t, running);
    text_add(&t, " running, ");
    if (paused) {
        short_add_count(&t, paused);
        text_add(&t, " paused, ");
    }
    short_add_count(&t, waiting);
    text_add(&t, " waiting");
    phrases_add(p, WAITING, STYLE_ACCENT, t.buf, NULL);
    if (!next)
        return;
    auto_free char *start = text_fmt("your next start %s", next->cells[COLUMN_START]);
    auto_free char *full = text_fmt("%s (%s%s %s)", start, next->item.server ? "" : "#",
                                    next->cells[COLUMN_ID], next->cells[COLUMN_NAME]);
    phrases_add(p, NEXT, STYLE_ACCENT | STYLE_STRONG, full, start);
}

static void add_idle(struct phrases *p, const struct model *m)
{
    AUTO(listing) struct listing l = LISTING_INIT;
    const struct tile *last = NULL;
    for (size_t i = 0; i < m->tiles.count; i++) {
        const struct tile *tile = &m->tiles.items[i];
        if (!tile->idle_since_wall_us ||
            (last && last->gpu == tile->gpu && text_same(last->who, tile->who)))
            continue;
        listing_add(
            &l, text_fmt("%s on %s", tile->who, server_state_gpu_name(&m->server, tile->gpu).text));
        last = tile;
    }
    add_listing(p, CLOCK, STYLE_WARNING, "idle: ", &l);
}

static void add_list_state(struct phrases *p, const struct model *m)
{
    static const char *const sorts[COLUMNS] = {
        [COLUMN_ID] = "ID",          [COLUMN_USER] = "user", [COLUMN_NAME] = "name",
        [COLUMN_LEFT] = "time left", [COLUMN_LOAD] = "load", [COLUMN_MEMORY] = "memory",
    };
    AUTO(text) struct text t = TEXT_INIT;
    if (m->filter.user[0])
        text_addf(&t, " user %s ", m->filter.user);
    if (m->filter.text[0])
        text_addf(&t, " filter '%s' ", m->filter.text);
    phrases_add(p, STATE, STYLE_SELECTED, t.buf, NULL);
    text_clear(&t);
    if (m->mark_count)
        text_addf(&t, "%zu marked", m->mark_count);
    phrases_add(p, FREE, STYLE_STRONG, t.buf, NULL);
    text_clear(&t);
    if (sorts[m->sort])
        text_addf(&t, "sorted by %s", sorts[m->sort]);
    phrases_add(p, TROUBLE, STYLE_STRONG, t.buf, NULL);
}

static void add_unlisted(struct phrases *p, uint64_t count, const char *state)
{
    AUTO(text) struct text brief = TEXT_INIT;
    short_add_count(&brief, count);
    text_addf(&brief, " more %s", state);
    auto_free char *full = text_fmt("%s, not listed", brief.buf);
    if (count)
        phrases_add(p, TROUBLE, STYLE_DIM, full, brief.buf);
}

static void add_closed_gpus(struct phrases *p, const struct server_state *s)
{
    if (s->source != SOURCE_DRIVER || !s->closed_gpus)
        return;
    auto_free char *full =
        text_fmt("only jobs can open %s; the rest are numbered from 0", s->closed_gpus);
    phrases_add(p, STATE, STYLE_WARNING, full, "GPUs that only jobs can open are not shown");
}

void summary_draw_list(const struct model *m, struct canvas *c, int y)
{
    AUTO(phrases) struct phrases p = {};
    if (m->map_focused) {
        AUTO(text) struct text t = TEXT_INIT;
        tile_describe(&t, &m->tiles.items[m->tile], m->server.now.wall_us);
        (void)canvas_put(c, 0, y, c->width, STYLE_STRONG, t.buf);
        return;
    }
    add_list_state(&p, m);
    add_closed_gpus(&p, &m->server);
    if (m->server.source == SOURCE_DRIVER && m->server.daemon_error.code != -EHOSTDOWN)
        phrases_add(&p, FREE, STYLE_WARNING, m->server.daemon_error.text, NULL);
    if (!model_is_filtered(m))
        add_own_jobs(&p, m);
    add_idle(&p, m);
    add_unlisted(&p, m->rows.unlisted_waiting, "waiting");
    add_unlisted(&p, m->rows.unlisted_running, "running");
    (void)phrases_draw(&p, c, 0, y, c->width);
}
