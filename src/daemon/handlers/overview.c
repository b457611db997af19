/* `GET /v1/inventory?overview=true` and `GET /v1/me`: what a viewer needs to draw the server. */
#include "daemon/handlers/internal.h"

#include <errno.h>
#include <string.h>
#include <sys/utsname.h>
#include <time.h>

#include "core/sharing/usage_attribution.h"
#include "daemon/attempts/attempts.h"
#include "daemon/bookings/bookings.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/paused.h"
#include "daemon/leases/leases.h"
#include "daemon/users/users.h"
#include "daemon/api/route.h"
#include "daemon/handlers/measured_use.h"

/* Writes a boot time as wall time. 0 and INT64_MAX become null. */
static void put_time(json_t *j, const char *key, int64_t boot_us, struct now now)
{
    bool known = boot_us && boot_us != INT64_MAX;
    json_put(j, key, known ? json_integer(reason_timestamp(boot_us, now)) : json_null());
}

static void put_known(json_t *j, const char *key, bool known, uint64_t value)
{
    json_put(j, key, known ? json_integer((json_int_t)value) : json_null());
}

/* ---- holders ---- */

/* The index in the job's placement of its allocation on this GPU or slice; SIZE_MAX: none. */
static size_t find_item(const struct job *j, const struct gpu *gpu, const struct slice *s)
{
    const struct placement *p = &j->attempt->place;
    for (size_t i = 0; i < p->count; i++)
        if (strcmp(p->items[i].gpu_uuid, gpu->uuid) == 0 &&
            (!s || (p->items[i].gi == s->gi && p->items[i].ci == s->ci)))
            return i;
    return SIZE_MAX;
}

static void put_job_activity(json_t *hold, const struct job *j, const struct gpu *gpu,
                             const struct slice *s, struct now now)
{
    size_t i = find_item(j, gpu, s);
    struct allocation_sample sample = {};
    if (i != SIZE_MAX)
        sample = samples_of_allocation(j, i);
    json_put_text(hold, "account", j->account);
    json_put_text(hold, "service", job_is_replica(&j->facts) ? j->service : NULL);
    if (job_is_paused(j))
        json_put_bool(hold, "paused", true);
    put_time(hold, "idle_since_wall_us", i != SIZE_MAX ? idle_allocation_since_us(j, i) : 0, now);
    put_time(hold, "idle_end_wall_us", idle_stop_time_us(j), now);
    put_known(hold, "load_percent", sample.load_known, sample.load_percent);
    if (sample.load_joint)
        json_put_bool(hold, "load_joint", true);
    put_known(hold, "mem_used_bytes", sample.mem_known, sample.mem_bytes);
}

static void put_lease(json_t *hold, const struct daemon *d, uint64_t id)
{
    const struct lease *l;
    for (size_t i = 0; (l = leases_next(d, &i));)
        if (l->id == id)
            json_put_text(hold, "lease_kind", l->kind);
}

/* The inventory has only the UID of an unmanaged process, which a browser cannot look up. */
static void put_user_name(json_t *hold, struct daemon *d, const char *uid_text)
{
    uint64_t uid = 0;
    if (text_parse_u64(uid_text, 0, UINT32_MAX - 1, "a UID", &uid, NULL) == 0)
        json_put_text(hold, "user", user_name(d, (uid_t)uid));
}

/* `part` is the JSON of a GPU, slice or share. `s` is NULL except for a slice. */
static void extend_holder(json_t *part, struct daemon *d, const struct holder *h,
                          const struct gpu *gpu, const struct slice *s, struct now now)
{
    json_t *hold = json_object_get(part, "hold");
    if (!json_is_object(hold))
        return;
    put_time(hold, "since_wall_us", h->since_boot_us, now);
    put_time(hold, "until_wall_us", h->until_boot_us, now);
    const struct job *j = h->kind == HOLDER_JOB ? jobs_find(d, h->job_id) : NULL;
    if (j && j->attempt)
        put_job_activity(hold, j, gpu, s, now);
    if (j && j->bound_us && h->since_boot_us + j->limit_us < h->until_boot_us)
        put_time(hold, "limit_end_wall_us", h->since_boot_us + j->limit_us, now);
    if (h->kind == HOLDER_LEASE)
        put_lease(hold, d, h->lease_id);
    if (h->kind == HOLDER_UNMANAGED)
        put_user_name(hold, d, h->user);
}

static void name_unmanaged_owners(json_t *j, struct daemon *d, const struct gpu *gpu)
{
    json_t *processes = json_object_get(j, "processes");
    for (size_t i = 0; i < gpu->process_count && i < json_array_size(processes); i++) {
        const struct gpu_process *p = &gpu->processes[i];
        if (p->ownership == OWNERSHIP_UNMANAGED && p->uid != (uid_t)-1)
            json_put_text(json_array_get(processes, i), "user", user_name(d, p->uid));
    }
}

static void extend_holders(json_t *j, struct daemon *d, const struct inventory_gpu *c,
                           struct now now)
{
    json_t *slices = json_object_get(j, "slices");
    json_t *shares = json_object_get(json_object_get(j, "shared"), "shares");
    extend_holder(j, d, &c->holder, &c->gpu, NULL, now);
    for (size_t i = 0; i < c->gpu.slice_count; i++)
        extend_holder(json_array_get(slices, i), d, &c->slices[i].holder, &c->gpu,
                      &c->gpu.slices[i], now);
    for (size_t i = 0; i < c->share_count; i++)
        extend_holder(json_array_get(shares, i), d, &c->shares[i].holder, &c->gpu, NULL, now);
}

/* ---- free capacity ---- */

static json_t *free_to_json(const struct free_placement *p, struct now now)
{
    static const char *const kinds[] = { [ALLOCATION_GPU] = "gpu",
                                         [ALLOCATION_SLICE] = "slice",
                                         [ALLOCATION_SHARE] = "share" };
    json_t *j = json_object();
    json_put_text(j, "kind", kinds[p->kind]);
    json_put_text(j, "profile", p->profile ? p->profile->name : NULL);
    put_known(j, "start", p->profile, p->start);
    put_known(j, "units", p->profile, p->profile ? p->profile->units : 0);
    json_put_u64(j, "mem_bytes", p->mem_bytes);
    put_time(j, "until_wall_us", p->until_boot_us, now);
    return j;
}

/* The job for which the GPU drains although its start time is unknown; 0: none. */
static uint64_t draining_for(const struct daemon *d, uint32_t ordinal)
{
    struct sched_reservation r;
    for (size_t i = 0; sched_reservation(d->sched, i, &r); i++)
        for (size_t k = 0; r.when_us == INT64_MAX && k < r.gpu_count; k++)
            if (r.gpus[k] == ordinal)
                return r.job_id;
    return 0;
}

static void put_booking(json_t *j, const struct booking *b)
{
    json_put_text(j, "booked_for", b ? booking_holder(b) : NULL);
    put_known(j, "booked_until_wall_us", b, b ? (uint64_t)booking_until_us(b) : 0);
}

static void extend_gpus(json_t *gpus, struct daemon *d, const struct inventory *inv)
{
    AUTO(free_placements)
    struct free_placements all = sched_free_placements(d->sched, inv, inv->now);
    for (size_t i = 0, next = 0; i < inv->gpu_count; i++) {
        json_t *j = json_array_get(gpus, i), *list = json_array();
        uint64_t job = draining_for(d, inv->gpus[i].gpu.ordinal);
        for (; next < all.count && all.items[next].gpu == i; next++)
            json_add(list, free_to_json(&all.items[next], inv->now));
        json_put(j, "free", list);
        put_known(j, "draining_for", job, job);
        if (job)
            json_put_text(j, "draining_for_label", jobs_label(d, job).text);
        put_booking(j, bookings_find_on_gpu(d, inv->gpus[i].gpu.ordinal, inv->now));
        extend_holders(j, d, &inv->gpus[i], inv->now);
        name_unmanaged_owners(j, d, &inv->gpus[i].gpu);
    }
}

static json_t *available_to_json(struct daemon *d, const struct inventory *inv)
{
    json_t *list = json_array();
    AUTO(availability)
    struct availability a = sched_availability(d->sched, inv, d->config.default_time_us, inv->now);
    for (size_t i = 0; i < a.count; i++) {
        json_t *j = json_object();
        json_put_text(j, "model", gpu_model_short_name(a.rows[i].gpu_model));
        json_put_text(j, "profile", a.rows[i].profile ? a.rows[i].profile->name : NULL);
        json_put_u64(j, "free", a.rows[i].free);
        put_time(j, "next_wall_us", a.rows[i].next_boot_us, inv->now);
        json_add(list, j);
    }
    return list;
}

int overview_to_json(struct daemon *d, json_t **ret, struct err *e)
{
    const struct inventory *inv = NULL;
    int r = handlers_inventory(d, &inv, e);
    if (r < 0)
        return r;
    json_t *j = measured_use_inventory_to_json(d, inv);
    extend_gpus(json_object_get(j, "cards"), d, inv);
    json_put(j, "available", available_to_json(d, inv));
    json_put(j, "bookings", bookings_to_json(d));
    json_put_i64(j, "now_wall_us", inv->now.wall_us);
    *ret = j;
    return 0;
}

/* ---- the caller ---- */

static json_t *accounts_of(struct daemon *d, const struct api_caller *who, const char *usual)
{
    json_t *list = json_array();
    struct api_caller member = *who;
    member.is_operator = false; /* operators may charge any account */
    if (usual)
        json_add(list, json_string(usual));
    for (size_t i = 0; i < d->config.account_count; i++) {
        const char *name = d->config.accounts[i].name, *account = NULL;
        if (!text_same(name, usual) && account_of(d, &member, name, &account, NULL) == 0)
            json_add(list, json_string(account));
    }
    return list;
}

static int show_caller(struct daemon *d, struct route_call *c, struct err *)
{
    struct now now = clock_now();
    time_t seconds = (time_t)(now.wall_us / CLOCK_SECOND);
    struct tm local = {};
    struct utsname host = { .nodename = "" };
    const char *usual = NULL;
    (void)account_of(d, c->who, NULL, &usual, NULL); /* a user may have no account */
    (void)localtime_r(&seconds, &local);             /* UTC if it fails */
    (void)uname(&host);                              /* cannot fail */
    json_t *j = json_object();
    json_put_text(j, "user", user_name(d, c->who->uid));
    json_put_u64(j, "uid", c->who->uid);
    json_put_bool(j, "operator", c->who->is_operator);
    json_put(j, "accounts", accounts_of(d, c->who, usual));
    json_put_text(j, "default_account", usual);
    json_put_text(j, "host", host.nodename);
    json_put_i64(j, "now_wall_us", now.wall_us);
    json_put_i64(j, "utc_offset_s", local.tm_gmtoff);
    return route_reply(c, j);
}

struct inventory_query {
    bool fresh, overview;
};

static const struct query_row inventory_rows[] = {
    { "fresh", JSON_AT(struct inventory_query, fresh), .names = { "false", "true" },
      .expected = "true (ask the driver first) or false" },
    { "overview", JSON_AT(struct inventory_query, overview) },
    { NULL },
};

static int show_inventory(struct daemon *d, struct route_call *c, struct err *e)
{
    struct inventory_query query = {};
    const struct inventory *inv = NULL;
    int r = route_read_query(c, &query, e);
    if (r < 0)
        return r;
    if (query.fresh && query.overview)
        return err_set(e, -EINVAL, "fresh and overview cannot be combined");
    if (query.overview)
        return overview_to_json(d, &c->reply, e);
    if (query.fresh) {
        gpu_refresh_respond(d, c->req);
        return 0;
    }
    r = handlers_inventory(d, &inv, e);
    return r < 0 ? r : route_reply(c, measured_use_inventory_to_json(d, inv));
}

const struct api_route overview_routes[] = {
    { "GET", "/v1/inventory", ROUTE_ANYBODY, show_inventory, .query = inventory_rows },
    { "GET", "/v1/me", ROUTE_ANYBODY, show_caller },
    { NULL },
};
