/* Fetches the usage, attempts and unmanaged sessions of a report from divvyd. */
#include "cmd/divvy/efficiency/report.h"

#include <errno.h>
#include <math.h>
#include <string.h>

#include "core/replay/trace.h"

static int fetch_gpus(struct client *c, struct report *r, struct err *e)
{
    int code = client_inventory(c, &r->gpus, e);
    for (size_t i = 0; code == 0 && i < r->gpus.gpu_count; i++) {
        const struct gpu *g = &r->gpus.gpus[i].gpu;
        for (size_t k = 0; k < r->count; k++)
            efficiency_add_gpu(&r->periods[k], g->ordinal, g->mem_total_bytes);
    }
    return code;
}

/* ---- hours ---- */

static struct ledger usage_query(const struct report *r, enum ledger_by by, int32_t from_day,
                                 int32_t to_day)
{
    struct ledger l = { .by = by, .from_day = from_day, .to_day = to_day };
    text_fit(l.user, sizeof l.user, r->user);
    text_fit(l.account, sizeof l.account, r->account);
    return l;
}

static int fetch_usage(struct client *c, const struct report *r, struct efficiency *p,
                       struct err *e)
{
    static const enum ledger_by groups[] = { LEDGER_BY_USER, LEDGER_BY_ACCOUNT, LEDGER_BY_GPU };
    for (size_t i = 0; i < sizeof groups / sizeof *groups; i++) {
        AUTO(ledger) struct ledger l = usage_query(r, groups[i], p->from_day, p->to_day);
        int code = client_usage(c, &l, e);
        if (code < 0)
            return code;
        efficiency_add_usage(p, &l);
    }
    return 0;
}

static double add_known(double sum, const json_t *daily, const char *key, size_t day)
{
    const json_t *value = json_array_get(json_object_get(daily, key), day);
    return json_is_number(value) ? (isnan(sum) ? 0 : sum) + json_number_value(value) : sum;
}

/* The sum over all lines of a daily response; NAN if none has a value. */
static double day_sum(const json_t *usage, const char *key, size_t day)
{
    const json_t *lines = json_object_get(usage, "lines");
    double sum = add_known(NAN, json_object_get(usage, "daily_other"), key, day);
    for (size_t i = 0; i < json_array_size(lines); i++)
        sum = add_known(sum, json_object_get(json_array_get(lines, i), "daily"), key, day);
    return sum;
}

static void add_day(struct efficiency *p, const json_t *usage, size_t at, int32_t day)
{
    struct efficiency_day d = { .day = day,
                                .held = day_sum(usage, "held_gpu_hours", at),
                                .unmanaged = day_sum(usage, "unmanaged_gpu_hours", at),
                                .used = day_sum(usage, "busy_gpu_hours", at),
                                .idle = day_sum(usage, "idle_gpu_hours", at) };
    d.held = isnan(d.held) ? 0 : d.held;
    d.unmanaged = isnan(d.unmanaged) ? 0 : d.unmanaged;
    efficiency_add_day(p, &d);
}

/* One response has a limited number of days, and names the day of divvyd's first record. */
static int fetch_days(struct client *c, const struct report *r, struct efficiency *p, struct err *e)
{
    int32_t day = p->from_day, end = p->to_us > p->from_us ? day_next(day_of(p->to_us - 1)) : day;
    while (day < end) {
        auto_json json_t *usage = NULL;
        struct ledger query = usage_query(r, LEDGER_BY_GPU, day, day);
        int32_t first = 0;
        query.daily = true;
        for (size_t n = 0; n < LEDGER_DAYS_MAX && query.to_day < end; n++)
            query.to_day = day_next(query.to_day);
        int code = client_usage_json(c, &query, &usage, e);
        if (code < 0)
            return code;
        const char *recorded = json_string_value(json_object_get(usage, "recorded_from"));
        if (!recorded || day_parse(recorded, "", &first, NULL) < 0)
            return err_set(e, -EREMOTEIO, "divvyd is older than this command; restart it");
        for (size_t at = 0; day < query.to_day; at++, day = day_next(day))
            if (day >= first)
                add_day(p, usage, at, day);
        day = day > first ? day : first;
    }
    return 0;
}

/* ---- attempts and sessions ---- */

static struct history_filter overlapping(const struct report *r, const struct efficiency *p)
{
    struct history_filter f = { .from_wall_us = p->from_us > 0 ? p->from_us : 0,
                                .to_wall_us = INT64_MAX,
                                .started_before_us = p->to_us > 1 ? p->to_us : 1 };
    text_fit(f.user, sizeof f.user, r->user);
    text_fit(f.account, sizeof f.account, r->account);
    return f;
}

static double usage_us(const json_t *attempt, const char *key)
{
    const json_t *hours = json_object_get(json_object_get(attempt, "usage"), key);
    return json_number_value(hours) * (double)CLOCK_HOUR;
}

/* An attempt that ended while the report was being fetched is removed from `running`. */
static int add_attempt(json_t *j, struct efficiency *p, struct map *running, struct err *e)
{
    struct job_view v;
    if (job_view_from_json(j, &v, e) < 0)
        return err_wrap(e, -EREMOTEIO, "divvyd's response");
    struct trace_usage used = trace_usage_from_json(j);
    struct job_evidence measured = { .peak_bytes = used.gpu_mem_bytes,
                                     .load_known = used.load_known,
                                     .load_percent = used.load_percent,
                                     .seen_us = usage_us(j, "seen_card_hours"),
                                     .idle_us = usage_us(j, "idle_card_hours") };
    const struct job_view *live = map_get(running, v.id);
    if (live && live->attempt == v.attempt)
        (void)map_remove(running, v.id);
    efficiency_add_attempt(p, &v, &measured);
    job_view_done(&v);
    return 0;
}

static int fetch_history(struct client *c, struct history_filter f, struct efficiency *p,
                         struct map *running, struct err *e)
{
    int more;
    do {
        auto_json json_t *list = NULL;
        more = client_history(c, &f, &list, e);
        for (size_t i = 0; more >= 0 && i < json_array_size(list); i++)
            if (add_attempt(json_array_get(list, i), p, running, e) < 0)
                return e->code;
    } while (more > 0);
    return more;
}

/* The pages of running jobs, whose number the server's CPUs limit. */
struct job_pages {
    struct job_list *pages;
    size_t count, alloc;
    struct map by_id;
};

static void job_pages_done(struct job_pages *all)
{
    for (size_t i = 0; i < all->count; i++)
        job_list_done(&all->pages[i]);
    free(all->pages);
    map_done(&all->by_id);
}

static int fetch_running(struct client *c, const struct report *r, struct job_pages *ret,
                         struct err *e)
{
    struct job_filter f = { .states = 1u << JOB_RUNNING | 1u << JOB_ENDING };
    int more;
    text_fit(f.user, sizeof f.user, r->user);
    text_fit(f.account, sizeof f.account, r->account);
    do {
        struct job_list page = { .jobs = NULL };
        more = client_jobs(c, &f, &page, e);
        if (more < 0)
            return more;
        ARRAY_ROOM(ret->pages, ret->alloc, ret->count + 1);
        ret->pages[ret->count++] = page;
        for (size_t i = 0; i < page.count; i++)
            if (!page.jobs[i].tenant) /* its benchmark has the GPU, as in the history */
                map_put(&ret->by_id, page.jobs[i].id, &page.jobs[i]);
    } while (more);
    return 0;
}

/* The running jobs are fetched first, so that none can slip between the two lists. */
static int fetch_attempts(struct client *c, const struct report *r, struct efficiency *p,
                          struct err *e)
{
    AUTO(job_pages) struct job_pages running = { .pages = NULL };
    int code = fetch_running(c, r, &running, e);
    if (code == 0)
        code = fetch_history(c, overlapping(r, p), p, &running.by_id, e);
    struct job_view *v;
    for (size_t i = 0; code == 0 && (v = map_next(&running.by_id, &i));) {
        v->end_wall_us = 0;
        efficiency_add_attempt(p, v, &(struct job_evidence){ .run_us = 0 });
    }
    return code;
}

static int fetch_sessions(struct client *c, struct history_filter f, struct efficiency *p,
                          struct err *e)
{
    int more;
    do {
        auto_json json_t *list = NULL;
        more = client_unmanaged_history(c, &f, &list, e);
        for (size_t i = 0; more >= 0 && i < json_array_size(list); i++) {
            struct unmanaged_session s;
            if (unmanaged_session_from_json(json_array_get(list, i), &s, e) < 0)
                return err_wrap(e, -EREMOTEIO, "divvyd's response");
            efficiency_add_session(p, &s);
        }
    } while (more > 0);
    return more;
}

static int fetch_period(struct client *c, const struct report *r, struct efficiency *p,
                        struct err *e)
{
    int code = fetch_usage(c, r, p, e);
    if (code == 0)
        code = fetch_days(c, r, p, e);
    if (code == 0)
        code = fetch_attempts(c, r, p, e);
    return code < 0 ? code : fetch_sessions(c, overlapping(r, p), p, e);
}

int report_fetch(struct client *c, struct report *r, struct err *e)
{
    int code = fetch_gpus(c, r, e);
    for (size_t i = 0; code == 0 && i < r->count; i++)
        code = fetch_period(c, r, &r->periods[i], e);
    if (code < 0)
        return code;
    if (r->count > 1) {
        efficiency_add_names(&r->periods[0], &r->periods[1]);
        efficiency_add_names(&r->periods[1], &r->periods[0]);
    }
    for (size_t i = 0; i < r->count; i++)
        efficiency_finish(&r->periods[i]);
    return 0;
}
