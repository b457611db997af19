/*
 * internal.h - private state of the jobs module. Include it only within jobs/.
 */
#ifndef DIVVY_DAEMON_JOBS_INTERNAL_H
#define DIVVY_DAEMON_JOBS_INTERNAL_H

#include "daemon/daemon.h"
#include "daemon/jobs/job_log_internal.h"
#include "daemon/jobs/jobs.h"

#define PORT_FIRST 25000 /* below the ephemeral range and torchrun's 29500 */
#define PORTS 4000
#define JOB_NOT_MOVED "it could not move to its new slice"

/* Ports that are unavailable, indexed by port - PORT_FIRST. */
struct ports {
    bool used[PORTS];   /* assigned to a job */
    bool in_use[PORTS]; /* another program was listening at the last scan */
    int64_t sampled_boot_us;
    uint32_t offset; /* random; 0: not drawn yet */
};

struct job_storage {
    struct job_block *blocks;
    union job_slot *free;
};

struct readmission {
    bool all_due, some_due; /* `some`: the jobs with needs_readmission */
    bool delayed;           /* see readmission_is_delayed */
    bool has_refused;       /* false: no job has a `refusal` */
    uint64_t users_version; /* at the latest check */
    int64_t retry_boot_us;  /* for the jobs whose lookup has failed; 0: there are none */
    uint64_t moved, shortened;
};

/* See host_crash.h. */
struct crash_watch {
    bool checked;          /* a crash before this boot has been looked for */
    int64_t alive_boot_us; /* of the latest record that the host is alive; 0: none */
    int64_t ended_boot_us; /* of the latest end of a job; 0: none */
};

/* See callers.h. */
struct caller_watch {
    json_t *all;          /* NULL: not read yet */
    int64_t next_boot_us; /* of the next check */
};

/* See saved_reservations.h. */
struct saved_reservations {
    bool is_read;
    json_t *stored;      /* the record, until it is restored; or NULL */
    uint64_t digest;     /* the sched_reservations_digest of the record in the database */
    struct map dequeued; /* id -> the saved reservation of a job, until its job_enqueue */
};

struct jobs {
    struct job_storage storage;
    struct map all;         /* id -> struct job */
    struct map waits;       /* id of a job or of an array's first task -> struct eligibility */
    struct map awaited;     /* set of the live jobs and arrays that a dependency has named */
    struct map kept_counts; /* see dependency_counts.c */
    uint64_t *stale;        /* keys of `waits` that must be re-evaluated */
    size_t stale_count, stale_alloc;
    int64_t next_wall_us;       /* the next begin or deadline; INT64_MAX: none */
    uint64_t ended[JOB_STATES]; /* since the start */
    struct estimate_accuracy estimate_accuracy;
    uint64_t host_memory_bytes; /* as of jobs_load, like the scheduler's policy */
    struct map auto_owners;     /* set of the share_owner_of users who have used --gpu-mem auto */
    uint64_t auto_sized_for; /* the auto_size_inventory_key of pending requests; 0: out of date */
    uint64_t bounds_set_for; /* the shared GPUs for which pending jobs got their bound_us */
    struct ports ports;
    struct job_counts *tally;     /* all rows */
    struct map counts_by_account; /* interned account name -> its first row */
    struct map owners;            /* UID -> struct job_owner */
    struct job **active;          /* jobs with an attempt, oldest attempt first */
    size_t active_count, active_alloc;
    struct job **todo; /* jobs with deferred actions */
    size_t todo_count, todo_alloc;
    struct map retries;           /* id -> struct start_retry */
    int64_t next_retry_wall_us;   /* no delay in `retries` ends before this */
    int64_t retries_tick_wall_us; /* the last start_retries_tick */
    struct map outages;           /* uid -> struct outage */
    struct map sweeps;            /* ID of a sweep with on_sweep_end -> struct sweep */
    struct map hook_queues;       /* uid -> struct hook_queue */
    struct map param_owners;      /* set of the users who have had parameters or a batch file */
    struct job_log log;
    struct readmission readmission;
    struct crash_watch crash_watch;
    struct caller_watch callers;
    uint64_t preemptions_serial; /* of the stored ones; see saved_preemptions.h */
    struct saved_reservations reservations;
};

/* ---- scheduler_entry.c ---- */

/* A time of submission, on the boot clock. */
int64_t jobs_submit_boot_us(int64_t wall_us);
/* Adds a job to the scheduler. */
void jobs_queue(struct job *j);
/* Gives a job that runs in the scheduler no more CPUs and RAM than it had when it started. */
void job_restore_needs(const struct job *j);
/* The user whose stored fair-share usage has the job's, or USAGE_OF_ALL. */
uid_t job_payer(const struct job *j);
/* Saves that usage as the scheduler has it. Requires an open transaction. */
void job_save_usage(const struct job *j, struct now now);

/* ---- job_storage.c ---- */

struct job *job_storage_alloc(struct job_storage *s); /* not initialized */
void job_storage_free(struct job_storage *s, struct job *j);
/* Frees the blocks that a long queue has left. No job may be allocated. */
void job_storage_shrink(struct job_storage *s);
void job_storage_done(struct job_storage *s);
/* Sets j->name to a copy, which may lie within the job. Does not free the previous name. */
void job_name_store(struct job *j, const char *name);
void job_name_free(struct job *j);

/* ---- sweeps.c ---- */

#define HOOK_SLOTS 8 /* notification commands of one user at a time, except time warnings */

void sweeps_add_job(struct job *j);
/* Call once when a job has ended. Returns the sweep whose on_sweep_end is due, or 0. */
uint64_t sweeps_end_job(const struct job *j);
void sweeps_done(struct jobs *all);
bool hook_lacks_slot(const struct job *j);
/* Gives the slot of a notification command that has ended to the next. Returns that, or NULL. */
struct job *hook_pass_slot(const struct job *j);
/* Gives a notification command a slot, or queues it for one. A held one gets none. */
void hook_request_slot(struct job *j);

/* ---- start_retries.c ---- */

void start_retries_done(struct jobs *all);

/* A hold lets a move go on. */
static inline bool job_is_kept_by_command(const struct job *j)
{
    return (j->hold && !j->moving) || j->paused_by_owner;
}

/* Such a job, a refused one, or one that awaits its next try or `aftercorr`, gives up its slot. */
static inline bool job_is_set_aside(const struct job *j)
{
    bool awaits_try = j->retry_delayed || j->retry_wall_us;
    return job_is_kept_by_command(j) || j->refusal || awaits_try || j->awaits_peer;
}

/* ---- tcp_ports.c ---- */

void port_release(struct job *j);

/* ---- eligibility.c ---- */

/* Do the dependencies in j->waits apply to it? Those of an array hold back no task that has started. */
bool eligibility_has_dependency(const struct job *j);
/* Schedules `w` for re-evaluation in this loop iteration. */
void eligibility_invalidate(struct daemon *d, struct eligibility *w);
/* Latest start that still meets the job's deadline; INT64_MAX if it has none. */
int64_t eligibility_last_start(const struct job *j);
/* The job's next begin time or deadline; INT64_MAX if none. */
int64_t eligibility_next_time_event(const struct job *j, int64_t now_wall_us);
/* True if the task waits for its array's throttle. */
bool eligibility_lacks_slot(const struct job *j);
/* True if a dependency of all tasks is unmet. Each task has its own answer for `aftercorr`. */
bool eligibility_awaits_common_dependency(const struct job *j);
/* The position in its array of a job with j->waits; 0 if it is no task. */
uint32_t eligibility_position(const struct job *j);
/* Returns the task at this position, or NULL if it has ended. */
struct job *eligibility_task_at(const struct daemon *d, const struct eligibility *w, size_t at);
/* Hands out the free slots. `early` may be NULL. Only tasks that were put first precede it. */
void eligibility_fill_slots(struct daemon *d, struct eligibility *w, struct job *early);

/* ---- auto_sizing_order.c ---- */

/* Chooses the task of an array that starts early to be measured. Returns it, or NULL. */
struct job *auto_sizing_advance_last(struct daemon *d, struct eligibility *w);
/* The job's queue position, as `order` of struct sched_job. */
uint64_t auto_sizing_order(const struct job *j);

/* ---- corresponding_tasks.c ---- */

void corresponding_add_job(struct job *j);
/* Call when the dependencies were replaced. The caller applies the jobs' eligibility. */
void corresponding_reset(struct daemon *d, struct eligibility *w);
/* Returns the next task with a new verdict, or NULL at the end. Start with *at = 0. */
struct dependency_judge;
struct dependency_verdict;
struct job *corresponding_next(struct eligibility *w, struct dependency_judge *judge, size_t *at,
                               struct dependency_verdict *ret);
/* After that: DEPEND_MET once it is met for every task. */
enum depend_status corresponding_status(const struct eligibility *w);
/* The job that a task waits for, or 0; and whether it waits in vain, with --keep-invalid. */
uint64_t corresponding_awaited(const struct job *j);
bool corresponding_is_never(const struct job *j);

/* ---- failure_limit.c ---- */

/* Call in the transaction that records the end of a job. */
void failure_limit_apply(const struct job *ended);

#endif
