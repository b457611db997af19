/*
 * history_worker.h - queries ended jobs in a separate process.
 *
 * There may be millions of ended jobs, and a query for one user's can take seconds. So the event
 * loop reads only single rows, and leaves the rest to `divvyd --child archive`. That worker opens
 * the database read-only, serves one query at a time, and exits with its parent. The first query
 * starts it.
 *
 * A query is sent only after all earlier writes are committed, so a client that was told that a job
 * ended finds it in the history. Messages are JSON (host/driver/ipc/message.h):
 *
 *     {what: jobs|history|unmanaged|summary|check, …} -> {code, why, ids: […], rows: ["{…}", …], more, specs}
 *
 * `rows` are jobs in the API's format, in ascending ID order. `more` means that there is another
 * page. A `jobs` reply also has `older`, which is true if there are more than the newest
 * JOB_LIST_MAX. If details were requested, `specs` maps the IDs of live jobs to their submitted
 * specs.
 */
#ifndef DIVVY_DAEMON_HANDLERS_HISTORY_WORKER_H
#define DIVVY_DAEMON_HANDLERS_HISTORY_WORKER_H

#include <jansson.h>

#include "core/job/sweep/param_table.h"
#include "daemon/api/api.h"
#include "daemon/store/jobs.h"

struct history_worker;
struct daemon;

/* The parameters of GET /v1/jobs. */
struct job_list_query {
    struct job_filter filter;
    int64_t from_wall_us; /* omit the jobs that ended earlier */
    bool newest_only;     /* begin with the newest JOB_LIST_MAX ended jobs */
    bool sweeps;          /* see sweep_rows.h */
};

/* The parameters of GET /v1/history. */
struct history_list_query {
    struct history_filter filter;
    uint64_t job_id, sweep_of; /* as in struct history_query */
    bool sweeps;               /* likewise */
    char match[JOB_NAME_MAX + 1];
};

/*
 * Build queries for the worker. `take_specs` lists the IDs of live jobs (for an array, its first)
 * whose specs are needed; NULL without details.
 */
json_t *history_request_jobs(const struct job_list_query *query, json_t *take_specs);
json_t *history_request_attempts(const struct history_list_query *query);
/* The reply has `page`, the response to GET /v1/history/unmanaged. */
json_t *history_request_unmanaged(const struct history_filter *f);
/*
 * The reply has `page`, the response to GET /v1/usage/summary for the ledger's days, user and
 * account. The period ends at `now_wall_us` at the latest. `inv` may be NULL.
 */
json_t *history_request_summary(const struct ledger *l, const struct inventory *inv,
                                int64_t now_wall_us);
json_t *history_request_integrity(void);

/*
 * Queues a query and returns at once. `answer` is called exactly once from the event loop, with the
 * worker's `reply` (borrowed), or with NULL and an error in `e`. The error is -ESHUTDOWN if divvyd
 * exits first.
 */
typedef void (*history_worker_fn)(void *arg, json_t *reply, const struct err *e);
void history_worker_send(struct daemon *d, json_t *take_request, history_worker_fn answer,
                         void *arg);

/* At the end of a loop iteration: sends the next query. */
void history_worker_tick(struct daemon *d);
void history_worker_done(struct daemon *d);

/*
 * Starts a background integrity check of a database that was too large to check at startup. If it
 * is corrupt, divvyd logs the error and exits, and the next start checks it before opening it. Jobs
 * keep running.
 */
void history_worker_check_store(struct daemon *d);

/* The worker's main function. `dir` is the database's directory, `sock` its end of the socket. */
int history_worker_child_main(const char *dir, int sock);

/*
 * Builds a job view from its database row alone. The view borrows the row's strings and `why`,
 * which receives the reason.
 */
void job_view_from_row(const struct job_row *row, struct reason *why, struct job_view *ret);
/* Adds the submitted spec to the view, which borrows its strings. */
void job_view_add_spec(const struct job_spec *s, struct job_view *v);

/* The spec of the job or array that a list has read last. The caller releases `spec`. */
struct params_cache {
    uint64_t id;
    json_t *spec, *notes;
    json_t *own;              /* the spec of the last task, if it has its own */
    struct param_table table; /* of that spec */
    size_t batch_rows;
    char arguments[160];
};
void params_cache_done(struct params_cache *cache);
/* Adds its parameters or batch arguments, borrowed from the cache, if `f`'s viewer may see them. */
void job_view_add_params(struct store *s, const struct job_filter *f, struct params_cache *cache,
                         struct job_view *v);

#endif
