#include "daemon/store/history/period_summary.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/macros.h"
#include "core/job/job_json.h"
#include "core/job/request_json.h"
#include "daemon/store/db.h"
#include "daemon/store/history/idle_waiting.h"
#include "daemon/store/history/unmanaged_sessions.h"

#define CACHED_MAX 4096u

/* Parsing JSON would take most of the time, but few requests and placements differ. */
struct parsed {
    char *text;
    struct request request;
    struct placement place;
};

struct cache {
    struct map by_text;
};

static void cache_done(struct cache *c)
{
    struct parsed *p;
    for (size_t i = 0; (p = map_next(&c->by_text, &i));) {
        placement_done(&p->place);
        free(p->text);
        free(p);
    }
    map_done(&c->by_text);
}

/* The result is valid until cache_done; NULL if the text is damaged. */
static const struct parsed *parse(struct cache *c, const char *text, bool is_placement,
                                  struct err *e)
{
    auto_json json_t *j = NULL;
    struct parsed *p = map_get_name(&c->by_text, text), read = {};
    if (p || json_parse(text, strlen(text), "an attempt", &j, e) < 0)
        return p;
    if ((is_placement ? placement_from_json(j, &read.place, e)
                      : request_from_json_lenient(j, &read.request, e)) < 0)
        return NULL;
    read.text = text_dup(text);
    p = mem_dup(&read, sizeof read);
    map_put_name(&c->by_text, p->text, p);
    return p;
}

/*
 * The column `facts` is compact JSON that differs for most jobs, and omits what is unset. A key with
 * its quotes cannot occur inside a string, where quotes are escaped. The reason comes last.
 */
static const char *fact(const char *facts, const char *quoted_key)
{
    const char *at = strstr(facts, quoted_key), *why = at ? strstr(facts, "\"why\":") : NULL;
    return at && (!why || at < why) ? at + strlen(quoted_key) : NULL;
}

static int64_t time_fact(const char *facts, const char *quoted_key)
{
    const char *number = fact(facts, quoted_key);
    return number ? strtoll(number, NULL, 10) : 0;
}

static void read_facts(const char *facts, struct job_view *v)
{
    v->eligible_wall_us = time_fact(facts, "\"eligible_wall_us\":");
    v->off_gpu_us = time_fact(facts, "\"off_gpu_us\":");
    v->left_wall_us = time_fact(facts, "\"left_gpu_wall_us\":");
    v->request.benchmark = fact(facts, "\"benchmark\":") != NULL;
    v->tenant = fact(facts, "\"tenant\":") != NULL;
    text_fit(v->service, sizeof v->service, fact(facts, "\"service\":") ? "any" : "");
}

static int add_row(struct query *q, struct cache *c, struct efficiency *r, struct err *e)
{
    struct job_view v = { .id = query_u64(q) };
    struct job_evidence measured = {};
    if (c->by_text.count > CACHED_MAX)
        cache_done(c);
    const struct parsed *request = parse(c, query_text(q), false, e);
    const struct parsed *place = request ? parse(c, query_text(q), true, e) : NULL;
    if (!place)
        return err_wrap(e, -EILSEQ, "the stored history of job %" PRIu64, v.id);
    v.request = request->request;
    v.place = place->place;
    read_facts(query_text(q), &v);
    v.user = query_text(q);
    v.account = query_text(q);
    v.start_wall_us = query_int(q);
    v.end_wall_us = query_int(q);
    v.submit_wall_us = query_int(q);
    v.attempt = (uint32_t)query_int(q);
    v.limit_us = query_int(q);
    if (job_state_parse(query_text(q), &v.state) < 0)
        v.state = JOB_LOST; /* a state name from a newer version */
    measured.peak_bytes = query_u64(q);
    int64_t load = query_int(q);
    measured.load_known = load >= 0;
    measured.load_percent = load >= 0 ? (uint32_t)load : 0;
    measured.seen_us = query_real(q);
    measured.idle_us = query_real(q);
    if (!v.tenant) /* its benchmark has the GPU */
        efficiency_add_attempt(r, &v, &measured);
    return 0;
}

static int add_rows(struct query *q, struct cache *c, struct efficiency *r, struct err *e)
{
    int code;
    while ((code = query_next(q, e)) > 0)
        if ((code = add_row(q, c, r, e)) < 0)
            break;
    return code;
}

#define FILTER " AND (?3 IS NULL OR user = ?3) AND (?4 IS NULL OR account = ?4)"

static int add_attempts(struct store *s, const struct history_query *hq, struct efficiency *r,
                        struct err *e)
{
    static const char *const sql[] = {
        "SELECT job_id, request, place, facts, user, account, started_wall_us, ended_wall_us,"
        " submit_wall_us, attempt, limit_us, outcome, gpu_mem_peak_bytes, gpu_load_percent, seen, "
        "idle"
        " FROM history WHERE ended_wall_us >= ?1 AND started_wall_us < ?2" FILTER
        " ORDER BY ended_wall_us, seq",
        "SELECT j.id, j.request, a.place, j.facts, user, account, a.started_wall_us, 0,"
        " j.submit_wall_us, j.attempt, j.limit_us, j.state, 0, -1, 0, 0"
        " FROM jobs j JOIN attempts a ON a.job_id = j.id AND a.attempt = j.attempt"
        " WHERE j.ended_wall_us IS NULL AND j.state IN ('running', 'ending')"
        " AND a.started_wall_us < ?2" FILTER,
    };
    AUTO(cache) struct cache cache = { .by_text.count = 0 };
    int code = 0;
    for (size_t i = 0; code == 0 && i < ARRAY_LEN(sql); i++) {
        AUTO(query) struct query q = {};
        query_open(&q, s, sql[i]);
        query_bind_int(&q, hq->from_wall_us);
        query_bind_int(&q, hq->started_before_us);
        query_bind_text(&q, hq->user);
        query_bind_text(&q, hq->account);
        code = add_rows(&q, &cache, r, e);
    }
    return code;
}

static void add_session(uint64_t, const struct unmanaged_session *session, void *arg)
{
    efficiency_add_session(arg, session);
}

int store_summarize_period(struct store *s, const char *user, const char *account,
                           struct efficiency *r, struct err *e)
{
    struct history_query q = { .from_wall_us = r->from_us,
                               .to_wall_us = INT64_MAX,
                               .started_before_us = r->to_us > 1 ? r->to_us : 1,
                               .user = user,
                               .account = account,
                               .limit = UINT32_MAX };
    int code = db_run(s->db, s->path, "BEGIN", e);
    if (code < 0)
        return code;
    code = add_attempts(s, &q, r, e);
    if (code == 0)
        code = store_each_unmanaged_session(s, &q, add_session, r, e);
    if (code == 0)
        code = db_number(s->db, s->path, "SELECT coalesce(min(first_seen_wall_us), 0) FROM cards",
                         &r->first_start_us, e);
    if (code == 0 && !user && !account)
        code = store_read_idle_waiting(s, r->from_day, r->to_day, &r->total.idle_waiting, e);
    (void)db_run(s->db, s->path, "ROLLBACK", NULL); /* nothing was written */
    return code;
}
