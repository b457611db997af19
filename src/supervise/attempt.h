/*
 * attempt.h - one attempt, from its folder to its exit.
 *
 * The stages, in order: the tasks are made and held; `started` is written; an
 * attached job waits for its client; the tasks run; they are told to end (by
 * a stop, a limit, a failed sibling or a lost client), and what they leave
 * behind keeps the time that they were given; what is left is killed; when nothing lives, `exit` is written. Every stage but the last two may be
 * left out; none is entered twice.
 */
#ifndef DIVVY_SUPERVISE_ATTEMPT_H
#define DIVVY_SUPERVISE_ATTEMPT_H

#include "host/jobdir/jobdir.h"
#include "supervise/attach.h"
#include "supervise/termination.h"
#include "supervise/shell_guard.h"
#include "supervise/task_spawn.h"
#include "supervise/pam/session.h"
#include "supervise/process_tree.h"
#include "supervise/job_exec.h"

enum stage {
    STAGE_HELD, /* tasks made, nothing of the user's runs: waits for a client */
    STAGE_RUNNING,
    STAGE_TERMINATING, /* told to end: HUP or a notice, TERM, KILL; what outlives its tasks, too */
    STAGE_CLEANUP,     /* every task has ended by itself; what they left is killed */
    STAGE_DONE,        /* nothing lives, or it cannot be killed */
};

struct attempt_task {
    struct payload_process process;
    bool running;
    struct job_exit exit;
    uint64_t oom_kills; /* the most that were seen */
};

struct attempt {
    int dir; /* of the job folder; borrowed */
    const struct jobdir_spec *spec;
    struct jobdir_started started;
    struct tree tree;
    struct session session;
    struct attach attach;      /* path NULL: nobody can attach (yet) */
    int64_t limit_us;          /* the time limit: the spec's, or the file `limit`'s; 0: none */
    bool warned;               /* the signal before the time limit was sent */
    bool reminded;             /* the attached client was warned of the current time limit */
    bool gpus_limited;         /* the driver was asked to hold it to its part of shared cards */
    struct termination ending; /* the signals of STAGE_TERMINATING and STAGE_CLEANUP */
    struct forwarded_signal passed;
    int64_t noted_us; /* of jobdir_read_note */
    struct shell_guard shell_guard;
    int64_t listen_at_us; /* when to make its socket, for a job that is not attached; 0: not */
    struct job_execs execs;
    struct attempt_task *tasks;
    unsigned running;
    int first_failed; /* -1: none */
    enum stage stage;
    enum jobdir_stop stop;        /* why it ends; NONE for a failed sibling */
    int64_t oom_us;               /* when to look for what the memory limit killed; 0: not now */
    char prolog[JOBDIR_TEXT_MAX]; /* why it failed; "": it did not */
    bool later;                   /* nothing ran, and it is to be tried again later */
    char trouble[256];            /* for the job's exit, when it is not the tasks' own */
    enum exit_kind trouble_kind;
};

/*
 * Runs it to the end. The caller holds the lock and has blocked SIGCHLD,
 * SIGTERM and SIGINT. 0: `exit` is written. Negative: it could not be, and
 * nothing of the job has run.
 */
int attempt_run(int dir, const struct jobdir_spec *spec, struct err *e);

/* Parts, for loop.c. */
void attempt_terminate(struct attempt *a, enum jobdir_stop why, int first_signal);
/* As the file `stop` says; one without a notice cuts short what time another one gave. */
void attempt_stop(struct attempt *a, enum jobdir_stop why, const struct jobdir_notice *n);
/* It has another time limit from now on. */
void attempt_set_limit(struct attempt *a, int64_t limit_us);
void attempt_release(struct attempt *a);
void attempt_reap(struct attempt *a);
/* The client wants the tasks to get a signal, as a terminal would send it. */
void attempt_forward_signal(struct attempt *a, int sig);
/* A signal that somebody sends it, not to end it. */
void attempt_signal(struct attempt *a, const struct job_signal *s);
/* Some task has reached its memory limit; the kernel is about to kill one process of it. */
void attempt_oom(struct attempt *a);
void attempt_tick(struct attempt *a, int64_t now_us);
/* Somebody wants to run a command inside: after ATTACH_EXEC_REQUESTED. */
void attempt_exec(struct attempt *a);
int64_t attempt_deadline(const struct attempt *a);

#endif
