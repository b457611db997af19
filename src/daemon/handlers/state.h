/*
 * state.h - what the files of answers/ share, and nobody else sees.
 */
#ifndef DIVVY_DAEMON_HANDLERS_STATE_H
#define DIVVY_DAEMON_HANDLERS_STATE_H

#include "daemon/handlers/handlers.h"
#include "daemon/daemon.h"

#include "daemon/jobs/jobs.h"

/* One that waits for the next picture of the cards. */
struct refresh_waiter {
    struct api_request *request;
    int64_t asked_boot_us;
};

struct handlers {
    /* Borrowed until the next turn. */
    char **words;
    size_t word_count, word_alloc;
    struct job_spec spec;
    struct placement place;
    struct reason why; /* of the job that was told last */
    struct config_warnings config_warnings;
    /* gpu_refresh.c */
    struct refresh_waiter *refresh_waiters;
    size_t refresh_waiter_count, refresh_waiter_alloc;
    /* history_worker.c; NULL: nobody asked yet */
    struct history_worker *archive, *checker;
};

/* ---- handlers.c ---- */

/* A copy that lives until the next turn. */
const char *handlers_scratch_copy(struct daemon *d, const char *word);
/* The cards as they were last seen. -ENODEV: no driver, and why. */
int handlers_inventory(struct daemon *d, const struct inventory **ret, struct err *e);
/* Of a live job, without what only show tells (command, directory …). `explain`: why it waits. */
void handlers_view_live(struct daemon *d, const struct job *j, bool explain, struct job_view *v);
/* The same of one that ended, from the store. -ENOENT. */
int handlers_view_ended(struct daemon *d, uint64_t id, struct job_view *ret, struct err *e);
/* As sched_explain, with starts that are told as things are now (sched_estimate_starts). */
void handlers_explain(struct daemon *d, const struct job *j, struct now now,
                      struct sched_explanation *ret);
/* How often, when and for whom it was stopped to make room. Reads the store. */
void handlers_show_preempted(struct daemon *d, uint64_t id, struct job_view *v);

/* ---- job_list.c: ops of api.h ---- */
int job_list_op(void *ctx, const struct job_filter *filter, struct api_jobs *out, struct err *e);
void job_list_op_past(void *ctx, struct api_request *req, const struct job_filter *filter);
void job_list_op_history(void *ctx, struct api_request *req, const struct history_filter *filter);

/* ---- gpu_refresh.c ---- */
/* api.h's `look`. */
void gpu_refresh_op(void *ctx, struct api_request *req);

/* ---- metrics.c: op of api.h ---- */
void metrics_op(void *ctx, bool dcgm, struct text *page);

/* ---- status_warnings.c ---- */
/* What the administrator should look at, as things are; appended to `ret`. */
void status_warnings_collect(const struct daemon *d, struct config_warnings *ret);

/* ---- why_pending.c ---- */
/* A term that words/ says: one clause, or several. */
void why_add_clause(struct why_view *v, const char *what, const struct reason_clause *c,
                    struct now now);
void why_add_reason(struct why_view *v, const char *what, const struct reason *r, struct now now);
/* Of a job that waits; fills `v`, which has its id. */
void why_pending(struct daemon *d, const struct job *j, struct why_view *v);

/* ---- why_queue.c ---- */
/* Who goes before it, and for whom what it could have is kept; `x` as sched_explain has just told. */
void why_queue(const struct daemon *d, const struct job *j, const struct sched_explanation *x,
               struct now now, struct why_view *v);

/* ---- why_gpus.c ---- */
/* A term for each card: who has it, until when, since when, as which process. */
void why_gpus(struct daemon *d, struct now now, struct why_view *v);

/*
 * Adds the array ID and index to clauses that name an unfinished array task, for clients to
 * display. Call it after rendering the reason: the released JSON texts use plain job IDs.
 */
void why_add_array_tasks(const struct daemon *d, struct reason *r);

#endif
