/*
 * attempt.h - the supervisor's state machine for one attempt, from spec.json to `exit`.
 *
 * In order: the tasks are forked and held before exec; `started` is written; an attached job waits
 * for its client; the tasks run; they are terminated (by a stop request, the time limit, a failed
 * task or a lost client; see stops.h), or exit by themselves; processes that outlive them get
 * SIGTERM and a grace period too; remaining processes are killed; `exit` is written. Any stage
 * except the last may be skipped, and none is entered twice.
 *
 * Processes that outlive the tasks first have a second to exit by themselves, as `tee` does.
 */
#ifndef DIVVY_SUPERVISE_ATTEMPT_H
#define DIVVY_SUPERVISE_ATTEMPT_H

#include "core/job/output/job_notes.h"
#include "host/jobdir/jobdir.h"
#include "supervise/attach_server.h"
#include "supervise/container/docker_watch.h"
#include "supervise/notes/note_pipes.h"
#include "supervise/pause/pause.h"
#include "supervise/signals/task_stop.h"
#include "supervise/signals/termination.h"
#include "supervise/signals/wrapper_shell_signals.h"
#include "supervise/snapshot/git_record.h"
#include "supervise/task_spawn.h"
#include "supervise/pam/session.h"
#include "supervise/process_tree.h"
#include "supervise/exec_in_job.h"

enum stage {
    STAGE_HELD, /* forked, but no user code runs yet; waiting for a client */
    STAGE_RUNNING,
    STAGE_LINGERING,   /* the tasks have exited by themselves; other processes may follow them */
    STAGE_TERMINATING, /* sending SIGHUP or a warning signal, then SIGTERM, then SIGKILL */
    STAGE_CLEANUP,     /* all tasks have exited; killing remaining processes */
    STAGE_DONE,        /* no process is left */
};

struct attempt_task {
    struct task_process process;
    bool running;
    struct job_exit exit;
    bool oom_killed;        /* the OOM killer has taken one of its processes */
    int64_t yield_until_us; /* it must give up its RAM, and is killed at this boot time; 0: no */
    double yield_available_part; /* of the host's RAM, at the SIGTERM */
    struct task_stop stop;       /* if it must give up its RAM while the other tasks go on */
};

struct attempt {
    int dir; /* the job directory; borrowed */
    const struct jobdir_spec *spec;
    struct jobdir_started started;
    struct tree tree;
    struct session session;
    struct attach attach;      /* path is NULL while there is no socket */
    int64_t limit_us;          /* time limit, from the spec or the file `limit`; 0: none */
    int64_t lost_us;           /* the part of it that divvyd has added on a shared GPU */
    bool warned;               /* the time limit warning signal was sent */
    bool cut_short;            /* it was SIGTERM, and nobody has extended the limit since */
    bool notice_is_warning;    /* a stop begins with that signal, which has its own target */
    bool reminded;             /* the attached client was warned of the current time limit */
    bool gpus_limited;         /* driver memory limits may be set, and must be cleared */
    struct termination ending; /* the signals of STAGE_TERMINATING and STAGE_CLEANUP */
    struct forwarded_signal passed;
    struct pause pause;
    int64_t noted_us;                        /* cursor for jobdir_read_note */
    json_t *notes;                           /* see attempt_add_note; NULL: none */
    bool wants_advice;                       /* `divvy run` writes to a terminal or a notebook */
    struct note_pipe note_pipes[NOTE_PIPES]; /* from `started` until the loop has ended */
    struct git_record git;
    struct docker_watch docker;
    int64_t docker_stopped_us; /* when Docker's stop ended a container of the job; 0: it has not */
    struct shell_guard shell_guard;
    struct worker_guard workers;
    int64_t listen_at_us; /* when to create a batch job's attach socket; 0: not scheduled */
    struct job_execs execs;
    struct attempt_task *tasks;
    unsigned running;
    int first_failed;              /* -1: none */
    bool must_end;                 /* a task has failed, and the others have not been stopped yet */
    struct jobdir_own_stop *stops; /* for `exit` */
    size_t stop_count, stop_alloc;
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

/*
 * Adds a note for the job's owner, at any time before `exit` is written. It is visible once the job
 * has started or ended. A repeated text is ignored, and a failure is only logged.
 */
void attempt_add_note(struct attempt *a, const char *text, enum job_note_kind kind);
/* The same for a note that may have a topic. */
void attempt_put_note(struct attempt *a, struct job_note note);

/* For attempt_run.c. */
/* The number of tasks to spawn. With srun only the first is spawned; srun starts the others. */
unsigned attempt_own_tasks(const struct jobdir_spec *s);
/* Lets clients attach to a batch job. A failure is only logged. */
void attempt_open_attach_socket(struct attempt *a);
/* Aborts before any user code has run. The held children exit when their socket closes. */
void attempt_abort_held_tasks(struct attempt *a, enum exit_kind kind, const char *text);

/* For stops.c, which explains each of these. */
void attempt_terminate(struct attempt *a, enum jobdir_stop why, int first_signal);
/* Ends the grace period of a notice signal, so that SIGTERM follows now. */
void attempt_end_grace(struct attempt *a, enum jobdir_stop why);
/* Leaves the result to tasks that have begun to exit. They are killed if that hangs. */
void attempt_await_exit(struct attempt *a);
/* Begins the signals of termination.h, whatever the stage, and leaves the result unchanged. */
void attempt_send_signals(struct attempt *a, int first_signal);

/* The rest is for loop.c. */
/* Changes the time limit. The arguments are those of jobdir_write_limit. */
void attempt_set_limit(struct attempt *a, int64_t limit_us, int64_t lost_us);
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
