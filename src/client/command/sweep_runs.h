/*
 * sweep_runs.h - the tasks of an array or a batch file, each with its latest run.
 *
 * Every command that acts on a sweep finds its jobs here. That takes a few list requests, however
 * many tasks there are. A job that belongs to no sweep is a sweep of one task. Tasks that were dropped
 * (core/job/sweep/withdrawal.h) are left out.
 *
 *     AUTO(sweep) struct sweep sweep = {};
 *     sweep_read(c, &job, SWEEP_OF_ARRAY, &sweep, e);
 */
#ifndef DIVVY_CLIENT_COMMAND_SWEEP_RUNS_H
#define DIVVY_CLIENT_COMMAND_SWEEP_RUNS_H

#include "client/command/job_ids.h"
#include "core/job/state_words.h"
#include "core/job/sweep/withdrawal.h"

struct sweep_task {
    uint64_t id;          /* with which the client finds the job */
    uint32_t index;       /* in its array; in a batch file, the job ID */
    uint64_t run_id;      /* its latest run: `id`, unless it did not complete and was resubmitted */
    enum job_state state; /* of that run */
    enum job_word word;   /* likewise */
    uint64_t array_id;    /* of the task as first submitted; 0: none */
    uint32_t array_index; /* of all its runs */
    uint64_t submission;  /* the job or array of its latest run, unless that has completed */
    uint64_t batch_id;    /* of that run, likewise; 0: none */
    uint32_t runs;        /* with its reruns; 0 unless it has a rerun or a second attempt */
    int64_t ended_runs_us;      /* the total length of those that have ended; 0 likewise */
    double ended_gpu_hours;     /* and their GPU time */
    enum withdrawal withdrawal; /* of its latest run */
    bool has_run;               /* its latest run has had an earlier attempt */
    bool held, held_by_limit;   /* the latter by --max-failures */
};

struct sweep {
    uint64_t id;
    uid_t uid;
    char *name;  /* safe to print */
    char *array; /* all indices, as submitted; NULL: not an array */
    bool of_batch;
    bool auto_sized;          /* it has an array with --gpu-mem auto */
    bool is_visible;          /* the caller may see its commands, and submit it again */
    bool is_part;             /* the caller has removed tasks, which no request may reach */
    bool omits_wait_reasons;  /* set by the caller: sweep_each_run need not explain pending runs */
    struct sweep_task *tasks; /* in the order of submission */
    size_t count, alloc;
};

/* What an array that is a line of a batch file stands for. Other jobs have only one sweep. */
enum sweep_scope { SWEEP_OF_ARRAY, SWEEP_OF_BATCH };

void sweep_done(struct sweep *s);

/* Reads the sweep that `member` belongs to. `ret` must be zeroed, and needs sweep_done in any case. */
int sweep_read(struct client *c, const struct job_view *member, enum sweep_scope scope,
               struct sweep *ret, struct err *e);
/* The same, but a sweep that has only reruns of an earlier sweep's tasks stands for that sweep. */
int sweep_read_original(struct client *c, const struct job_view *member, enum sweep_scope scope,
                        struct sweep *ret, struct err *e);
/* Updates the states of the tasks that had not ended. */
int sweep_update(struct client *c, struct sweep *s, struct err *e);

/* `task` is a position in the sweep. `run` is borrowed, and has its details, notes and result. */
typedef void sweep_run_fn(size_t task, const struct job_view *run, void *arg);
/*
 * Calls `fn` for the latest run of each task, in the order of the runs' IDs. With `wanted`, it does
 * so only where wanted[i] is true. A run that has expired is skipped.
 */
int sweep_each_run(struct client *c, const struct sweep *s, const bool *wanted, sweep_run_fn *fn,
                   void *arg, struct err *e);

bool sweep_is_held_by_limit(const struct job_view *v);
/* True for a job that has ended without completing. */
bool sweep_is_unsuccessful(enum job_state state);
/* The same without cancelled jobs, which would bury the errors of the few that have run. */
bool sweep_is_error(enum job_state state);
/* True for a task that --failed repeats. */
bool sweep_task_needs_rerun(const struct sweep_task *task);
enum withdrawal sweep_withdrawal_of(const struct job_view *v);

#endif
