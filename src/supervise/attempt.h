/*
 * attempt.h - the supervisor's state machine for one attempt, from spec.json to `exit`.
 *
 * In order: the tasks are forked and held before exec; `started` is written; an attached job waits
 * for its client; the tasks run; they are terminated (by a stop request, the time limit, a failed
 * task or a lost client), and processes that outlive them keep their grace period; remaining
 * processes are killed; `exit` is written. Any stage except the last two may be skipped, and none
 * is entered twice.
 */
#ifndef DIVVY_SUPERVISE_ATTEMPT_H
#define DIVVY_SUPERVISE_ATTEMPT_H

#include "host/jobdir/jobdir.h"
#include "supervise/attach_server.h"
#include "supervise/termination.h"
#include "supervise/wrapper_shell_signals.h"
#include "supervise/task_spawn.h"
#include "supervise/pam/session.h"
#include "supervise/process_tree.h"
#include "supervise/exec_in_job.h"

enum stage {
    STAGE_HELD, /* forked, but no user code runs yet; waiting for a client */
    STAGE_RUNNING,
    STAGE_TERMINATING, /* sending SIGHUP or a warning signal, then SIGTERM, then SIGKILL */
    STAGE_CLEANUP,     /* all tasks have exited; killing remaining processes */
    STAGE_DONE,        /* no process is left, or one cannot be killed */
};

struct attempt_task {
    struct task_process process;
    bool running;
    struct job_exit exit;
    uint64_t oom_kills; /* highest count seen */
};

struct attempt {
    int dir; /* the job directory; borrowed */
    const struct jobdir_spec *spec;
    struct jobdir_started started;
    struct tree tree;
    struct session session;
    struct attach attach;      /* path is NULL while there is no socket */
    int64_t limit_us;          /* time limit, from the spec or the file `limit`; 0: none */
    bool warned;               /* the time limit warning signal was sent */
    bool reminded;             /* the attached client was warned of the current time limit */
    bool gpus_limited;         /* driver memory limits may be set, and must be cleared */
    struct termination ending; /* the signals of STAGE_TERMINATING and STAGE_CLEANUP */
    struct forwarded_signal passed;
    int64_t noted_us; /* cursor for jobdir_read_note */
    struct shell_guard shell_guard;
    struct worker_guard workers;
    int64_t listen_at_us; /* when to create a batch job's attach socket; 0: not scheduled */
    struct job_execs execs;
    struct attempt_task *tasks;
    unsigned running;
    int first_failed; /* -1: none */
    enum stage stage;
    enum jobdir_stop stop;        /* why it is terminated; NONE if a task failed */
    int64_t oom_us;               /* when to check for OOM kills; 0: not scheduled */
    char prolog[JOBDIR_TEXT_MAX]; /* why the prolog failed, or "" */
    bool later;                   /* transient failure before the start; retry later */
    char failure[256];            /* failure text for `exit` that overrides the tasks' status */
    enum exit_kind failure_kind;
};

/*
 * Runs the attempt to completion. The caller holds the job directory's lock and has blocked the
 * signals of loop_signals. Returns 0 once `exit` is written. An error means that it could not be
 * written, because the job never started or its directory was removed.
 */
int attempt_run(int dir, struct jobdir_spec *spec, struct err *e);

/* The rest is for loop.c. */
void attempt_terminate(struct attempt *a, enum jobdir_stop why, int first_signal);
/* Handles the file `stop`. A request without a notice ends an earlier one's grace period. */
void attempt_stop(struct attempt *a, enum jobdir_stop why, const struct jobdir_notice *n);
/* Changes the time limit. */
void attempt_set_limit(struct attempt *a, int64_t limit_us);
void attempt_release(struct attempt *a);
void attempt_reap(struct attempt *a);
/* Sends a client's signal to the tasks' process groups, as a terminal would. */
void attempt_forward_signal(struct attempt *a, int sig);
/* Delivers a requested signal without terminating the attempt. */
void attempt_signal(struct attempt *a, const struct job_signal *s);
/*
 * Reports that a task reached its memory limit; the kernel is about to kill one of its processes.
 */
void attempt_oom(struct attempt *a);
void attempt_tick(struct attempt *a, int64_t now_us);
/* Handles ATTACH_EXEC_REQUESTED: runs a command inside the job. */
void attempt_exec(struct attempt *a);
int64_t attempt_deadline(const struct attempt *a);

#endif
