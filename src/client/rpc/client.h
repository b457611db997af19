/*
 * client.h - typed client for divvyd's API.
 *
 * A client has one connection to ROOT/run/divvy/divvyd.sock and makes one request at a time. Errors
 * have a message for the user and one of these codes:
 *
 *   -EHOSTDOWN   divvyd is not running; the message says how to start it
 *   -EACCES      this user may not use the socket or perform this action
 *   -ENOENT      no such job or GPU
 *   -EINVAL      invalid request; the message says what would work
 *   -EBUSY       not possible in the current state
 *   -EDQUOT      a limit of the account or of the connection was reached
 *   -E2BIG       the request is too large
 *   -EINTR       a handled signal arrived while waiting
 *   -EREMOTEIO   divvyd failed, or this version cannot read its response
 *
 *   struct client *c = NULL;
 *   if (client_open(root, &c, &e) < 0) …
 *   client_submit(c, &spec, &job, &e);
 *   client_close(c);
 *
 * It uses a minimal HTTP parser (http_response.h), because loading libcurl alone would exceed the
 * time budget of `divvy gpus`.
 *
 * Calls block. Except for waits, they fail with -EREMOTEIO after CLIENT_TIMEOUT_S without a
 * response. After a failed call, the next one reconnects.
 */
#ifndef DIVVY_CLIENT_RPC_CLIENT_H
#define DIVVY_CLIENT_RPC_CLIENT_H

#include "base/cleanup.h"
#include "core/proto/gpu_json.h"
#include "core/job/job_json.h"
#include "core/proto/job_signal.h"
#include "core/proto/gpu_usage_totals.h"
#include "core/proto/fairshare_report.h"
#include "core/job/api_views.h"

#define CLIENT_TIMEOUT_S 30
#define CLIENT_RESPONSE_MAX (256u * 1024u * 1024u) /* bytes */

struct client;

struct job_list {
    struct job_view *jobs; /* ascending ids */
    size_t count;
    bool older; /* divvyd omitted older finished jobs */
};

/* Connects to the divvyd of client_root(root). -EHOSTDOWN, -EACCES. */
int client_open(const char *root, struct client **ret, struct err *e);
/* Like client_open, but retries until `until_boot_us`, for a divvyd that is still starting. */
int client_open_until(const char *root, int64_t until_boot_us, struct client **ret, struct err *e);
void client_close(struct client *c); /* NULL is fine */

/* Returns `root` unless it is NULL or "", else DIVVY_ROOT, else NULL. */
const char *client_given_root(const char *root);
/* The given root, else "/" if it is configured, else the personal queue, else "/". Caller frees. */
char *client_root(const char *root);

/* divvyd's response to an accepted job. */
struct client_submitted {
    uint64_t id;
    char *note;        /* a notice for the user, or NULL */
    json_t *gpus;      /* names of the GPU models it may run on; NULL or []: all GPUs are alike */
    json_t *size_hint; /* a sentence for a terminal, or NULL */
};
void client_submitted_done(struct client_submitted *s);

/* On success the job is on disk. Free `ret` with client_submitted_done. */
int client_submit(struct client *c, const struct job_spec *spec, struct client_submitted *ret,
                  struct err *e);
/* divvyd's response to a batch. The lists have one entry per accepted job, in order. */
struct client_batch {
    json_t *ids;       /* NULL: no job was accepted */
    json_t *notes;     /* strings; null for a job without a notice */
    json_t *gpus;      /* lists as in client_submitted */
    json_t *size_hint; /* that of the first job that has one, or NULL */
    size_t refused;
    uint64_t batch_id; /* 0: no job was accepted, or the server has no batches */
};
void client_batch_done(struct client_batch *b);

/*
 * Submits 1 to JOB_BATCH_MAX jobs in one transaction. Returns 0 if all were accepted. Otherwise
 * only a prefix (often empty) was accepted, and `e` says why specs[ret->refused] was refused;
 * ret->refused == count means that the whole request failed. Accepted jobs are on disk. `ret` is
 * always set; free it with client_batch_done. A `batch_id` other than 0 continues that batch.
 * `more` announces another request, for which on_sweep_end then waits.
 */
int client_submit_many(struct client *c, const struct job_spec *specs, size_t count,
                       uint64_t batch_id, bool more, struct client_batch *ret, struct err *e);
/* The same for any route that takes {"jobs": […]}. */
int client_post_batch(struct client *c, const char *route, json_t *body, uint64_t batch_id,
                      bool more, struct client_batch *ret, struct err *e);
/*
 * Fetches one page of jobs; free it with job_list_done. Returns 1 if there are more, and advances
 * `f`; 0 on the last page. A job takes 7 KB and 100,000 may be pending, so keep only what you need.
 */
int client_jobs(struct client *c, struct job_filter *f, struct job_list *ret, struct err *e);
void job_list_done(struct job_list *l);
/* Fetches one job; free it with job_view_done. -ENOENT. */
int client_job(struct client *c, uint64_t id, struct job_view *ret, struct err *e);
/* Like client_job, but retries while divvyd restarts. For callers that will wait for the job. */
int client_job_with_retry(struct client *c, uint64_t id, struct job_view *ret, struct err *e);
/*
 * Cancels, holds, releases or requeues a job or a whole array. `indices` ("3-9") selects tasks of
 * the array `id`. A cancel returns before the job has stopped. -EALREADY: the job has already
 * ended, or is not held. *ret_note is a notice for the user (caller frees) or NULL.
 *
 * Inside a job, a cancel or requeue makes this process ignore SIGTERM from then on, so that it can
 * report the result even if it stops its own job.
 */
int client_job_action(struct client *c, uint64_t id, enum job_action what, const char *indices,
                      char **ret_note, struct err *e);

/*
 * Modifies a job; see core/proto/job_change.h. `change` is borrowed. *ret_note as in
 * client_job_action.
 */
int client_change(struct client *c, uint64_t id, json_t *change, char **ret_note, struct err *e);
/* Submits a copy of a current or finished job with `change` applied, which may be empty. */
int client_resubmit(struct client *c, uint64_t id, json_t *change, struct client_submitted *ret,
                    struct err *e);

/* Signals the running tasks; arguments as in client_job_action. -EBUSY: none is running. */
int client_signal(struct client *c, uint64_t id, const struct job_signal *s, const char *indices,
                  char **ret_note, struct err *e);

/* STARTING: the supervisor was launched, so attach_open will soon succeed. */
enum client_until { CLIENT_UNTIL_STARTING, CLIENT_UNTIL_STARTED, CLIENT_UNTIL_ENDED };

/*
 * Waits until the job has reached or passed `until`, for at most timeout_us (negative: no limit).
 * Also returns 0 on a timeout, so check the state in `ret`. Free it with job_view_done.
 */
int client_wait(struct client *c, uint64_t id, enum client_until until, int64_t timeout_us,
                struct job_view *ret, struct err *e);
/*
 * Gives divvyd at most timeout_us to record the end of a job whose command has exited. Returns at
 * once if divvyd is down, and ignores every error.
 */
void client_await_end(struct client *c, uint64_t id, int64_t timeout_us);

/* Free `ret` with inventory_done. */
int client_inventory(struct client *c, struct inventory *ret, struct err *e);
/*
 * Like client_inventory, but divvyd polls the driver first. For comparisons with a desired state.
 */
int client_refresh_inventory(struct client *c, struct inventory *ret, struct err *e);
/* A NULL `pool` or `mode` is left unchanged. *ret_note as in client_job_action. */
int client_set_gpu(struct client *c, uint32_t ordinal, const char *pool, const char *mode,
                   char **ret_note, struct err *e);
/* Free `ret` with daemon_view_done. */
int client_daemon_status(struct client *c, struct daemon_view *ret, struct err *e);
/* Free `ret` with fairshare_report_done. */
int client_fairshare(struct client *c, struct fairshare_report *ret, struct err *e);
/* Free `ret` with why_view_done. */
int client_why(struct client *c, uint64_t id, struct why_view *ret, struct err *e);

/* Adds GPU usage rows to `ret`. The caller sets ret->by, from_day and to_day, and frees it. */
int client_usage(struct client *c, struct ledger *ret, struct err *e);
/* Returns the response itself, which also has the daily values. Caller decrefs. */
int client_usage_json(struct client *c, const struct ledger *query, json_t **ret, struct err *e);

/*
 * Fetches one page of finished attempts from /v1/history, ordered by end time. Caller decrefs.
 * Returns 1 if there are more, and advances `f`; 0 on the last page. A year can have millions of
 * attempts, so do not accumulate them.
 */
int client_history(struct client *c, struct history_filter *f, json_t **ret, struct err *e);
/* The same for the sessions of unmanaged processes (core/job/unmanaged_session.h). */
int client_unmanaged_history(struct client *c, struct history_filter *f, json_t **ret,
                             struct err *e);

/* POSTs `body` (borrowed; may be NULL) to `path` and returns the JSON response. Caller decrefs. */
int client_post(struct client *c, const char *path, json_t *body, json_t **ret, struct err *e);

/* DELETE `path`. */
int client_delete(struct client *c, const char *path, struct err *e);

/* GETs `path` ("/v1/jobs?account=nlp") and returns the JSON response. Caller decrefs. */
int client_get(struct client *c, const char *path, json_t **ret, struct err *e);

/* GETs a non-JSON resource such as "/metrics" within timeout_ms, and appends it to `ret`. */
int client_get_text(struct client *c, const char *path, int timeout_ms, struct text *ret,
                    struct err *e);

DEFINE_AUTO_PTR(struct client, client_close);

#endif
