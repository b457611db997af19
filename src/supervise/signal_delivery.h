/*
 * signal_delivery.h - who in a job gets a signal: the one before its time limit, or one that is sent to it.
 *
 * A shell that has no trap for a signal dies of it, and nobody is left to go on
 * after the program that saves its work. So a signal for a script's programs
 * goes past shells to what they run. Where srun runs steps, it is for the first
 * process of each, as Slurm has it: what that starts is its own to tell.
 *
 *     signal_deliver(&signal, &party);
 */
#ifndef DIVVY_SUPERVISE_SIGNAL_DELIVERY_H
#define DIVVY_SUPERVISE_SIGNAL_DELIVERY_H

#include "supervise/process_tree.h"
#include "supervise/job_exec.h"

/* Whom there is in the job. */
struct signal_targets {
    const struct tree *tree;
    const struct job_execs *execs;
    const pid_t *shells; /* the first process of each task, which runs the script or command */
    size_t count;
    bool contained; /* the job runs in a container */
};
void signal_deliver(const struct job_signal *s, const struct signal_targets *p);

/* Is it such a shell? */
bool signal_skips_process(pid_t pid, int sig);
/* /proc/PID/status, which the caller frees, and what it says. NULL, 0: it is gone. */
char *signal_target_read_status(pid_t pid);
pid_t signal_target_parent(pid_t pid);
/* Is it gone, or only waited for by its parent? */
bool signal_target_has_exited(pid_t pid);

/*
 * Would a process do nothing with `sig` but die, and take the way on with it? A
 * shell that does not catch it. `program` is what it runs ("/usr/bin/bash": its
 * name tells a script's), `words` how it was called, `status` its /proc/PID/status.
 * Pure.
 */
bool signal_skips_shell(const char *program, const char *words, const char *status, int sig);

#endif
