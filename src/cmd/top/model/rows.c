#include "cmd/top/model/rows.h"

#include <inttypes.h>
#include <string.h>

#include "base/map.h"
#include "client/render/job_name.h"
#include "client/render/job_status_message.h"
#include "client/render/load_view.h"
#include "client/render/queue_view.h"
#include "client/rpc/reason_format.h"
#include "cmd/top/model/short_text.h"
#include "core/gpu/gpu_address.h"
#include "core/proto/lease.h"

#define LOADS_LISTED_MAX 4 /* more allocations are summarized by their mean */

/* A row under construction. */
struct draft {
    struct row row;
    struct text cells[COLUMNS];
    bool runs_again; /* the end of its allocation is not the end of its time */
};

struct builder {
    const struct server_state *state;
    const struct tiles *tiles;
    const struct row_filter *filter;
    struct rows *rows;
    struct map *seen; /* the jobs so far, by item_key; the lists may overlap */
};

static uint64_t item_key(struct item item)
{
    return item.id ^ (uint64_t)item.server << 48 ^ (uint64_t)item.kind << 62;
}

static void row_done(struct row *row)
{
    free(row->indices);
    for (size_t i = 0; i < COLUMNS; i++)
        free(row->cells[i]);
}

void rows_done(struct rows *r)
{
    for (size_t i = 0; i < r->count; i++)
        row_done(&r->items[i]);
    free(r->items);
}

const struct row *rows_find(const struct rows *r, struct item item)
{
    for (size_t i = 0; i < r->count; i++)
        if (item_same(r->items[i].item, item))
            return &r->items[i];
    return NULL;
}

bool row_matches(const struct row *row, const char *text)
{
    auto_free char *id = text_fmt("%" PRIu64, row->item.id);
    auto_free char *array = text_fmt("%" PRIu64, row->array_id ? row->array_id : row->item.id);
    return text_same(id, text) || text_same(array, text) ||
           strcasestr(row->cells[COLUMN_NAME], text) || strcasestr(row->cells[COLUMN_USER], text) ||
           strcasestr(row->cells[COLUMN_ACCOUNT], text);
}

void row_add_title(struct text *t, const struct row *row)
{
    text_addf(t, "%s%s", row->item.kind == ITEM_JOB && !row->item.server ? "#" : "",
              row->cells[COLUMN_ID]);
}

static void draft_init(struct draft *d, enum item_kind kind, uint64_t id)
{
    d->row = (struct row){ .item = { kind, id }, .jobs = 1, .load_percent = -1, .used_bytes = -1 };
    d->runs_again = false;
    for (size_t i = 0; i < COLUMNS; i++)
        d->cells[i] = (struct text)TEXT_INIT;
}

/* Consumes the draft. */
static void add_row(const struct builder *b, struct draft *d)
{
    struct rows *r = b->rows;
    int64_t now_wall_us = b->state->now.wall_us;
    if (d->row.start_wall_us)
        screen_add_timestamp(&d->cells[COLUMN_START], d->row.start_wall_us, now_wall_us);
    if (d->row.until_wall_us && !d->cells[COLUMN_LEFT].len)
        short_add_duration(&d->cells[COLUMN_LEFT], d->row.until_wall_us - now_wall_us);
    for (size_t i = 0; i < COLUMNS; i++)
        d->row.cells[i] = text_take(&d->cells[i]);
    if ((b->filter->user[0] && !text_same(b->filter->user, d->row.cells[COLUMN_USER])) ||
        !row_matches(&d->row, b->filter->text)) {
        row_done(&d->row);
        return;
    }
    d->row.position = r->count;
    ARRAY_ROOM(r->items, r->alloc, r->count + 1);
    r->items[r->count++] = d->row;
}

/* The sums over the tiles of one holder. */
struct usage {
    int64_t tiles, idle, loads, load_sum, memories, used_bytes, total_bytes;
    int64_t idle_since_wall_us, idle_end_wall_us;
    bool load_joint;
};

static void usage_add(struct usage *u, const struct tile *tile)
{
    u->tiles++;
    if (tile->load_percent >= 0) {
        u->loads++;
        u->load_sum += tile->load_percent;
        u->load_joint |= tile->load_joint;
    }
    if (tile->used_bytes >= 0) {
        u->memories++;
        u->used_bytes += tile->used_bytes;
        u->total_bytes += tile->total_bytes;
    }
    u->idle += tile->idle_since_wall_us != 0;
    if (tile->idle_since_wall_us > u->idle_since_wall_us)
        u->idle_since_wall_us = tile->idle_since_wall_us;
    if (tile->idle_end_wall_us)
        u->idle_end_wall_us = tile->idle_end_wall_us;
}

static void add_idleness(const struct builder *b, struct draft *d, const struct usage *u)
{
    struct text *where = &d->cells[COLUMN_WHERE];
    d->row.idle = true;
    short_separate(where, "; ");
    if (u->idle < u->tiles) {
        text_addf(where, "%" PRId64 " of %" PRId64 " ", u->idle, u->tiles);
    } else if (!d->row.paused) {
        text_clear(&d->cells[COLUMN_STATE]);
        text_add(&d->cells[COLUMN_STATE], "idle");
    }
    text_add(where, "idle for ");
    short_add_duration(where, b->state->now.wall_us - u->idle_since_wall_us);
    if (u->idle_end_wall_us) {
        text_add(where, ", will be stopped at ");
        screen_add_timestamp(where, u->idle_end_wall_us, b->state->now.wall_us);
    }
}

/* Takes load, memory and idleness from the map, and an end that precedes the time limit. */
static void add_usage(const struct builder *b, struct draft *d)
{
    struct text *load = &d->cells[COLUMN_LOAD];
    struct usage u = {};
    for (size_t i = 0; !d->row.waiting && i < b->tiles->count; i++) {
        const struct tile *tile = &b->tiles->items[i];
        if (!item_same(tile->item, d->row.item))
            continue;
        usage_add(&u, tile);
        if (tile->until_wall_us && !d->runs_again &&
            (!d->row.until_wall_us || tile->until_wall_us < d->row.until_wall_us))
            d->row.until_wall_us = tile->until_wall_us;
        short_separate(load, "/");
        if (tile->load_percent >= 0)
            text_addf(load, "%" PRId64, tile->load_percent);
        else
            text_add(load, "-");
    }
    if (u.loads)
        d->row.load_percent = u.load_sum / u.loads;
    if (!u.loads || u.tiles > LOADS_LISTED_MAX)
        text_clear(load);
    if (u.loads && u.tiles > LOADS_LISTED_MAX)
        text_addf(load, "%" PRId64, d->row.load_percent);
    text_add(load, u.loads ? "%" : u.tiles ? "n/a" : "");
    if (u.load_joint && !u.idle) {
        short_separate(&d->cells[COLUMN_WHERE], "; ");
        text_add(&d->cells[COLUMN_WHERE], "load " LOAD_JOINT_TEXT);
    }
    if (u.memories) {
        d->row.used_bytes = u.used_bytes;
        short_add_memory(&d->cells[COLUMN_MEMORY], u.used_bytes, u.total_bytes);
    }
    if (u.idle)
        add_idleness(b, d, &u);
}

static void add_request(struct text *t, const struct request *r)
{
    if (r->kind != REQUEST_GPUS) {
        request_add_text(t, r);
        return;
    }
    text_addf(t, "%u GPU%s", r->count, r->count == 1 ? "" : "s");
    request_add_constraints(t, r);
}

/* ---- jobs ---- */

bool rows_parse_job(json_t *json, struct job_view *ret)
{
    if (job_view_from_json(json, ret, NULL) < 0)
        return false;
    client_format_job_reason(ret);
    json_t *clause = json_array_get(json_object_get(json, "reason_facts"), 0);
    if (text_same(json_get_text_or_empty(clause, "code"), reason_code_name(REASON_IDLE_WARNING)))
        ret->reason = NULL; /* the views say this for each allocation */
    return true;
}

static void add_job_place(struct text *t, const struct job_view *v)
{
    size_t i;
    json_t *address;
    text_add(t, json_get_text_or_empty(v->json, "nodes"));
    json_array_foreach(json_object_get(v->json, "addresses"), i, address)
    {
        short_separate(t, i ? ", " : " ");
        text_add(t, json_is_string(address) ? json_string_value(address) : "?");
    }
    if (v->reason && v->state != JOB_STARTING) {
        short_separate(t, "; ");
        text_add(t, v->state == JOB_PENDING ? job_reason_without_request(v) : v->reason);
    }
    if (v->paused && !v->reason) {
        short_separate(t, "; ");
        text_add(t, "divvy resume continues it");
    }
    if (v->service[0]) {
        short_separate(t, "; ");
        text_addf(t, "service %s", v->service);
    }
}

static void add_job(const struct builder *b, const struct job_view *v)
{
    struct draft d;
    draft_init(&d, ITEM_JOB, v->id);
    d.row.item = item_of(ITEM_JOB, v->id, v->json);
    d.row.array_id = v->array_id;
    if (v->array_id)
        d.row.indices = v->indices ? text_dup(v->indices) : text_fmt("%u", v->array_index);
    d.row.jobs = v->array_tasks ? v->array_tasks : 1;
    d.row.waiting = v->state == JOB_PENDING;
    d.row.has_started = !job_awaits_first_run(&v->facts);
    d.row.held = v->hold != JOB_HOLD_NONE;
    d.row.paused = v->paused;
    d.runs_again = v->runs_again;
    d.row.run_us = job_view_run_us(v, b->state->now.wall_us);
    d.row.mine = v->uid == b->state->uid;
    d.row.replica = v->service[0];
    d.row.start_wall_us = d.row.waiting ? v->expected_start_wall_us : v->start_wall_us;
    d.row.until_wall_us = job_limit_end_wall_us(v);
    if (v->limit_us && d.row.has_started && !d.row.until_wall_us) /* its clock is stopped */
        short_add_duration(&d.cells[COLUMN_LEFT],
                           v->limit_us - job_view_limit_used_us(v, b->state->now.wall_us));
    if (d.row.item.server)
        text_addf(&d.cells[COLUMN_ID], "%s:", json_get_text_or_empty(v->json, "nodes"));
    job_view_add_id(&d.cells[COLUMN_ID], v);
    text_add(&d.cells[COLUMN_USER], v->user);
    text_add(&d.cells[COLUMN_ACCOUNT], v->account ? v->account : "");
    text_add(&d.cells[COLUMN_NAME], v->name);
    if (!job_name_add_params(&d.cells[COLUMN_NAME], v) && v->arguments)
        text_addf(&d.cells[COLUMN_NAME], " %s", v->arguments);
    add_request(&d.cells[COLUMN_REQUEST], &v->request);
    text_add(&d.cells[COLUMN_STATE], job_state_word(v));
    add_job_place(&d.cells[COLUMN_WHERE], v);
    add_usage(b, &d);
    add_row(b, &d);
}

static void add_jobs(const struct builder *b, enum resource list)
{
    size_t i;
    json_t *job;
    json_array_foreach(server_state_member(b->state, list, "jobs"), i, job)
    {
        struct job_view v;
        uint64_t key = item_key(item_of(ITEM_JOB, (uint64_t)json_get_integer(job, "id"), job));
        if (map_get(b->seen, key) || !rows_parse_job(job, &v))
            continue; /* an invalid job counts as not listed */
        map_put(b->seen, key, job);
        add_job(b, &v);
        job_view_done(&v);
    }
}

/* The jobs of `list` that have no row. Its rows begin at `first`. */
static uint64_t count_unlisted(const struct builder *b, enum resource list, size_t first)
{
    const json_t *page = b->state->json[list];
    int64_t left = member_number(page, "next", 0) ? member_number(page, "total", 0) : 0;
    for (size_t i = first; i < b->rows->count; i++)
        left -= b->rows->items[i].jobs;
    return left > 0 ? (uint64_t)left : 0;
}

/* ---- leases and processes ---- */

static void add_lease(const struct builder *b, const struct lease *l)
{
    struct draft d;
    draft_init(&d, ITEM_LEASE, l->id);
    d.row.waiting = l->state == LEASE_WAITING;
    d.row.mine = l->uid == b->state->uid;
    d.row.start_wall_us = d.row.waiting ? 0 : l->since_wall_us;
    d.row.until_wall_us = l->until_wall_us;
    text_addf(&d.cells[COLUMN_ID], "lease %" PRIu64, l->id);
    text_add(&d.cells[COLUMN_USER], l->user);
    text_add(&d.cells[COLUMN_ACCOUNT], l->account);
    text_add(&d.cells[COLUMN_NAME], l->name[0] ? l->name : l->reason);
    if (l->request.kind != REQUEST_NOTHING)
        add_request(&d.cells[COLUMN_REQUEST], &l->request);
    else if (text_same(l->kind, "vgpu"))
        text_add(&d.cells[COLUMN_REQUEST], l->reason); /* the vGPU's type */
    else if (l->place.count)                           /* it named a GPU or a slice */
        text_add(&d.cells[COLUMN_REQUEST],
                 l->place.items[0].profile[0] ? l->place.items[0].profile : "1 GPU");
    text_add(&d.cells[COLUMN_STATE], d.row.waiting ? "waiting" : lease_tag(l->kind));
    placement_add_text(&d.cells[COLUMN_WHERE], &l->place);
    if (text_same(l->kind, "slurm")) {
        short_separate(&d.cells[COLUMN_WHERE], "; ");
        text_addf(&d.cells[COLUMN_WHERE], "Slurm job %s", l->ref);
    }
    add_usage(b, &d);
    add_row(b, &d);
}

static void add_leases(const struct builder *b)
{
    size_t i;
    json_t *json;
    json_array_foreach(server_state_member(b->state, RESOURCE_LEASES, "leases"), i, json)
    {
        struct lease lease;
        if (lease_from_json(json, &lease, NULL) < 0)
            continue; /* the map still shows it */
        add_lease(b, &lease);
        lease_done(&lease);
    }
}

static void add_process_use(struct draft *d, const struct gpu *gpu, const struct gpu_process *p)
{
    const struct slice *slice = p->gi == NOT_AN_INSTANCE ? NULL : gpu_slice(gpu, p->gi, p->ci);
    short_separate(&d->cells[COLUMN_WHERE], ", ");
    if (slice)
        address_add_text(&d->cells[COLUMN_WHERE], gpu, slice);
    else
        text_addf(&d->cells[COLUMN_WHERE], "gpu%u", gpu->ordinal);
    if (p->mem_bytes != UINT64_MAX)
        d->row.used_bytes = (d->row.used_bytes > 0 ? d->row.used_bytes : 0) + (int64_t)p->mem_bytes;
    if (process_load_percent(gpu, p) > d->row.load_percent)
        d->row.load_percent = process_load_percent(gpu, p);
}

/* One row for all the GPUs that the process uses. */
static void add_process(const struct builder *b, const struct gpu_process *p)
{
    const struct inventory *inv = &b->state->inventory;
    char user[USER_NAME_SIZE];
    struct draft d;
    draft_init(&d, ITEM_PROCESS, (uint64_t)p->pid);
    d.row.mine = p->uid == b->state->uid;
    for (const struct inventory_gpu *g = inv->gpus; g < inv->gpus + inv->gpu_count; g++)
        for (size_t i = 0; i < g->gpu.process_count; i++)
            if (g->gpu.processes[i].pid == p->pid)
                add_process_use(&d, &g->gpu, &g->gpu.processes[i]);
    server_state_user_text(b->state, p->uid, user);
    text_addf(&d.cells[COLUMN_ID], "pid %d", (int)p->pid);
    text_add(&d.cells[COLUMN_USER], user);
    server_state_add_command(&d.cells[COLUMN_NAME], b->state, p);
    text_add(&d.cells[COLUMN_STATE], p->ownership == OWNERSHIP_UNMANAGED ? "unmanaged"
                                     : p->graphics                       ? "graphics"
                                                                         : "compute");
    if (d.row.load_percent >= 0)
        text_addf(&d.cells[COLUMN_LOAD], "%" PRId64 "%%", d.row.load_percent);
    else
        text_add(&d.cells[COLUMN_LOAD], "n/a");
    short_add_memory(&d.cells[COLUMN_MEMORY], d.row.used_bytes, -1);
    if (p->job_id)
        text_addf(&d.cells[COLUMN_WHERE], "; started by #%s",
                  job_label_of(p->job_id, p->array_id, p->array_index).text);
    add_row(b, &d);
}

static void add_processes(const struct builder *b, const struct gpu *gpu)
{
    for (size_t i = 0; i < gpu->process_count; i++) {
        const struct gpu_process *p = &gpu->processes[i];
        bool listed = b->state->source == SOURCE_DRIVER || p->ownership == OWNERSHIP_UNMANAGED;
        if (listed && !rows_find(b->rows, (struct item){ ITEM_PROCESS, (uint64_t)p->pid }))
            add_process(b, p);
    }
}

void rows_build(const struct server_state *s, const struct tiles *tiles,
                const struct row_filter *filter, struct rows *ret)
{
    AUTO(map) struct map seen = MAP_INIT;
    const struct builder b = { s, tiles, filter, ret, &seen };
    add_jobs(&b, RESOURCE_WAITING);
    add_jobs(&b, RESOURCE_MINE);
    ret->unlisted_waiting = count_unlisted(&b, RESOURCE_WAITING, 0);
    size_t waiting = ret->count;
    add_jobs(&b, RESOURCE_RUNNING);
    ret->unlisted_running = count_unlisted(&b, RESOURCE_RUNNING, waiting);
    add_leases(&b);
    for (size_t i = 0; i < s->inventory.gpu_count; i++)
        add_processes(&b, &s->inventory.gpus[i].gpu);
}

/* ---- order ---- */

static int64_t sort_number(const struct row *row, enum column by)
{
    switch (by) {
    case COLUMN_ID:
        return row->item.kind == ITEM_JOB ? (int64_t)row->item.id : INT64_MAX;
    case COLUMN_LEFT:
        return row->until_wall_us ? row->until_wall_us : INT64_MAX;
    case COLUMN_LOAD:
        return -row->load_percent;
    case COLUMN_MEMORY:
        return -row->used_bytes;
    default:
        return 0;
    }
}

static int compare_rows(const void *a, const void *b, void *column)
{
    const struct row *x = a, *y = b;
    enum column by = *(const enum column *)column;
    int64_t m = sort_number(x, by), n = sort_number(y, by);
    int order = by == COLUMN_USER || by == COLUMN_NAME ? strverscmp(x->cells[by], y->cells[by])
                                                       : (m > n) - (m < n);
    return order ? order : (x->position > y->position) - (x->position < y->position);
}

void rows_sort(struct rows *r, enum column by)
{
    if (r->count)
        qsort_r(r->items, r->count, sizeof *r->items, compare_rows, &by);
}

void rows_keep_order(struct rows *r, const struct rows *before)
{
    AUTO(map) struct map by_item = MAP_INIT;
    for (size_t i = 0; i < before->count; i++)
        map_put(&by_item, item_key(before->items[i].item), &before->items[i]);
    for (size_t i = 0; i < r->count; i++) {
        const struct row *old = map_get(&by_item, item_key(r->items[i].item));
        r->items[i].position = old ? (size_t)(old - before->items) : before->count + i;
    }
    rows_sort(r, COLUMN_START);
}
