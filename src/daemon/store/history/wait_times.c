#include "daemon/store/history/wait_times.h"

#include <stdlib.h>

#include "base/text.h"
#include "daemon/store/db.h"

/*
 * job_eligible_wall_us of a history row. SQLite may lack its JSON functions; the key cannot occur
 * inside a string, where quotes are escaped.
 */
#define ELIGIBLE_AT "nullif(instr(facts, '\"eligible_wall_us\":'), 0)"
#define HISTORY_ELIGIBLE_SQL                                                                       \
    "max(submit_wall_us, coalesce(CAST(substr(facts, " ELIGIBLE_AT " + 19) AS INTEGER), 0))"

/* The waits of one key, in ascending order. */
struct group {
    char *key;
    int64_t *waits_us;
    size_t count, alloc;
};

static void end_group(struct group *g, store_wait_times_fn fn, void *arg)
{
    if (g->count) {
        struct wait_times w = wait_times_of_sorted(g->waits_us, g->count);
        fn(g->key, &w, arg);
    }
    free(take_ptr(g->key));
    g->count = 0;
}

int store_each_wait_times(struct store *s, const struct history_query *hq, bool by_account,
                          store_wait_times_fn fn, void *arg, struct err *e)
{
    struct group g = { .key = NULL };
    AUTO(query) struct query q = { 0 };
    query_open(&q, s,
               "SELECT CASE WHEN ?1 THEN account ELSE user END,"
               " max(started_wall_us - " HISTORY_ELIGIBLE_SQL ", 0) FROM history"
               " WHERE ended_wall_us >= ?2 AND ended_wall_us < ?3 AND attempt = 1"
               " AND (?4 IS NULL OR user = ?4) AND (?5 IS NULL OR account = ?5) ORDER BY 1, 2");
    query_bind_int(&q, by_account);
    query_bind_int(&q, hq->from_wall_us);
    query_bind_int(&q, hq->to_wall_us);
    query_bind_text(&q, hq->user);
    query_bind_text(&q, hq->account);
    int r;
    while ((r = query_next(&q, e)) > 0) {
        const char *key = query_text(&q);
        if (!text_same(key, g.key)) {
            end_group(&g, fn, arg);
            g.key = text_dup(key);
        }
        ARRAY_ROOM(g.waits_us, g.alloc, g.count + 1);
        g.waits_us[g.count++] = query_int(&q);
    }
    end_group(&g, fn, arg);
    free(g.waits_us);
    return r;
}
