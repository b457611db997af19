/*
 * job_exec.h - commands that somebody runs inside a job while it runs.
 *
 * `divvy attach` asks through the job's socket; each visitor is one more
 * process in the cgroup of a task: under its gate and its limits, with its
 * environment, as its user. It has streams or a terminal of its own. Its end
 * does not touch the job; the end of the job kills it with all the rest.
 *
 * `srun` comes by the same door, a visitor for each process of a step: with a
 * folder and an environment of its own, each in the task that has the fewest
 * steps, so that it has a slice for itself while there is one. In a job with
 * whole cards it may ask for some of them (job_steps.h).
 *
 *     job_execs_start(&v, spec, &cgroup, &listening);  // after ATTACH_EXEC_REQUESTED
 *     … poll job_execs_fds; job_execs_ready(&v, fds) …
 *     if (!job_execs_reaped(&v, pid, status)) it was a task
 *     job_execs_done(&v);
 */
#ifndef DIVVY_SUPERVISE_JOB_EXEC_H
#define DIVVY_SUPERVISE_JOB_EXEC_H

#include "supervise/attach.h"
#include "supervise/task_spawn.h"
#include "supervise/job_steps.h"

#define JOB_EXECS_MAX (8 + REQUEST_TASKS_MAX)
#define JOB_EXECS_FDS (JOB_EXECS_MAX * ATTACH_FDS)

struct job_exec {
    struct attach attach;
    struct payload_process process; /* pid 0: this place is free */
    bool step;
    unsigned task;   /* of a step */
    uint32_t number; /* the same: 0 for the first of the job */
    pid_t srun;      /* the same: who started it */
};

struct job_execs {
    const struct session *session; /* of the job; borrowed */
    struct job_exec *all;
    size_t count, alloc; /* at most JOB_EXECS_MAX */
    pid_t beginning;     /* of whose step some processes have begun and others not; 0: none */
    struct steps steps;
};

/* Lets the guest of `from` in, or tells him why not. `spec` and `cgroup` are the job's. */
void job_execs_start(struct job_execs *v, const struct jobdir_spec *spec,
                     const struct cgroup *cgroup, struct attach *from);

/* Returns how many it filled, which job_execs_ready takes back; they may be -1. */
size_t job_execs_fds(const struct job_execs *v, struct pollfd ret[JOB_EXECS_FDS]);
void job_execs_ready(struct job_execs *v, const struct pollfd *fds);

/* True when `pid` was a visitor's: whoever attached is told how it ended. */
bool job_execs_reaped(struct job_execs *v, pid_t pid, int status);

/* Signals the processes of all steps. srun does not forward what the supervisor sends it. */
void job_execs_signal_steps(const struct job_execs *v, int sig);

/* The tasks have ended: kills what `divvy attach` runs. Steps of srun are the job's own, and go on. */
void job_execs_end(const struct job_execs *v);

/* Lets go of all that are left; their processes are not ours to kill. */
void job_execs_done(struct job_execs *v);

#endif
