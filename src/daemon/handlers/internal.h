/*
 * internal.h - private state of the handlers module. Include it only within handlers/.
 */
#ifndef DIVVY_DAEMON_HANDLERS_INTERNAL_H
#define DIVVY_DAEMON_HANDLERS_INTERNAL_H

#include "daemon/handlers/handlers.h"
#include "daemon/daemon.h"

#include "daemon/jobs/jobs.h"

/* A client that waits for the next GPU snapshot. */
struct refresh_waiter {
    struct api_request *request;
    int64_t requested_boot_us;
};

/* The state at the last look of change_detection.c. */
struct change_detection {
    uint64_t gpus_digest, load_digest;
    uint64_t compared, notified; /* versions: at the last comparison, and the last wake-up */
    uint64_t job_changes;
};

/*
 * A client that waits for a start estimate. start_preview.c forks instead of using
 * base/subprocess.h, because it needs a copy of the scheduler's memory.
 */
struct start_preview {
    struct daemon *daemon;
    struct api_request *request; /* NULL: unused */
    uid_t uid;
    pid_t pid;
    sd_event_source *io;
};
#define START_PREVIEWS_MAX 8

struct handlers {
    /* Scratch data that responses borrow until the next loop iteration. */
    char **words;
    size_t word_count, word_alloc;
    struct job_spec spec;
    json_t *notes; /* of the same job */
    struct placement place;
    struct reason why; /* of the job in the last view */
    struct config_warnings config_warnings;
    /* gpu_refresh.c */
    struct refresh_waiter *refresh_waiters;
    size_t refresh_waiter_count, refresh_waiter_alloc;
    struct change_detection changes;
    struct start_preview previews[START_PREVIEWS_MAX];
    /* history_worker.c; NULL until first used */
    struct history_worker *archive, *checker;
};

/* ---- job_views.c ---- */

/* Returns a copy that is valid until the next loop iteration. */
const char *handlers_scratch_copy(struct daemon *d, const char *word);
/*
 * Builds the view of a live job, without its spec (command, directory …). `explain`: also compute
 * why it is pending.
 */
void handlers_view_live(struct daemon *d, const struct job *j, bool explain, struct job_view *v);
/* The same for an ended job, from the database. -ENOENT if it is unknown. */
int handlers_view_ended(struct daemon *d, uint64_t id, struct job_view *ret, struct err *e);
/* Like sched_explain, but first refreshes the start estimates (sched_estimate_starts). */
void handlers_explain(struct daemon *d, const struct job *j, struct now now,
                      struct sched_explanation *ret);
/* Adds how often, when and by which job it was preempted. Reads the database. */
void handlers_show_preempted(struct daemon *d, uint64_t id, struct job_view *v);

/* ---- handlers.c ---- */
void handlers_view_status(struct daemon *d, const struct api_caller *who, struct daemon_view *ret);
/* The caller releases it with why_view_done. -ENOENT: no such job. */
int handlers_view_why(struct daemon *d, uint64_t id, bool is_for_owner, struct why_view *ret,
                      struct err *e);

/* ---- job_list.c ---- */
/* Lists the matching jobs that have not ended. */
void job_list_live(struct daemon *d, const struct job_filter *filter, struct api_jobs *out);

/* ---- start_order.c ---- */
/*
 * Reorders ascending IDs of live jobs: those with an expected start by that time, other eligible
 * jobs by priority, ineligible jobs by ID, and placed jobs by the end of their time limit.
 */
void start_order_sort(struct daemon *d, uint64_t *ids, size_t count);
/* The start that a pending job shows. It differs from its planned one if it can take a whole GPU. */
int64_t start_order_shown_us(struct daemon *d, const struct job *j, int64_t planned_us,
                             struct now now);

/* ---- overview.c ---- */
/* The inventory with free placements and the activity of holders. New reference. */
int overview_to_json(struct daemon *d, json_t **ret, struct err *e);

/* ---- start_preview.c ---- */
/* Fails the clients that are waiting for one. */
void start_previews_cancel(struct daemon *d, const struct err *why);

/* ---- gpu_refresh.c ---- */
/* The inventory from the last snapshot. -ENODEV, with the cause, if there is no driver. */
int handlers_inventory(struct daemon *d, const struct inventory **ret, struct err *e);
/* Responds with the inventory after a new poll of the driver, or after seconds with the last one. */
void gpu_refresh_respond(struct daemon *d, struct api_request *req);

/* ---- metrics.c ---- */
/* Appends metrics in Prometheus text format; with `dcgm`, also under dcgm-exporter's names. */
void metrics_add_all(struct daemon *d, bool dcgm, struct text *page);

/* ---- status_warnings.c ---- */
/* Appends the current warnings for the administrator to `ret`. */
void status_warnings_collect(const struct daemon *d, const struct api_caller *who,
                             struct config_warnings *ret);

/* ---- why_pending.c ---- */
/* Add a row labelled `what` to the explanation, from one reason clause or several. */
void why_add_clause(struct why_view *v, const char *what, const struct reason_clause *c,
                    struct now now);
void why_add_reason(struct why_view *v, const char *what, const struct reason *r, struct now now);
/* Explains why a job is pending. `v` must already have the job's ID. */
/* Adds what a paused job that has left its GPU waits for. */
void why_released(struct daemon *d, const struct job *j, struct why_view *v);
void why_pending(struct daemon *d, const struct job *j, struct why_view *v);

/* ---- why_queue_order.c ---- */
/* Adds the jobs ahead of it, and any reservation that blocks it. `x` is from sched_explain. */
void why_queue(const struct daemon *d, const struct job *j, const struct sched_explanation *x,
               struct now now, struct why_view *v);

/* ---- why_gpus.c ---- */
/* Adds a row for each GPU: its holders, with their start and end times and PIDs. */
void why_gpus(struct daemon *d, struct now now, struct why_view *v);

#endif
