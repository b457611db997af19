/*
 * shell_guard.h - shells whose end would take their programs along.
 *
 * A shell without a trap dies of TERM at once. Where it leads the session of a
 * terminal, the kernel then hangs up what runs there; where it is a container's
 * main process, the container ends. Either way the program below it dies in the
 * middle of its checkpoint. So such a shell is stopped before the signal comes,
 * and let go, to die of it, when nothing else lives.
 *
 * In a container only what is inside hears signals: the runtime and its init pass
 * on what they get, and a program would be told several times.
 *
 *     struct shell_guard k = { .contained = true };
 *     shell_guard_signal(&k, &tree, SIGTERM, now_us);
 *     if (k.look_us && now_us >= k.look_us) shell_guard_poll(&k, &tree, now_us);
 */
#ifndef DIVVY_SUPERVISE_SHELL_GUARD_H
#define DIVVY_SUPERVISE_SHELL_GUARD_H

#include "supervise/process_tree.h"

struct shell_guard {
    pid_t terminal; /* the process that leads one; 0: none */
    bool contained; /* the job runs in containers */
    pid_t *held;    /* stopped */
    size_t count, alloc;
    bool passed_by;  /* a runtime was not told, since there is a container */
    int64_t look_us; /* when to look again whether they are alone; 0: not */
};

void shell_guard_done(struct shell_guard *k);

/* Sends `sig`, not KILL, to all that are to hear it, and wakes what was stopped by others. */
void shell_guard_signal(struct shell_guard *k, const struct tree *t, int sig, int64_t now_us);
/* The tasks have ended: so may what their runtimes left, if no container goes on. */
void shell_guard_tasks_ended(const struct shell_guard *k, const struct tree *t);
/* Lets them go if they are alone. */
void shell_guard_poll(struct shell_guard *k, const struct tree *t, int64_t now_us);

enum container_role {
    CONTAINER_ROLE_OUTSIDE, /* of any container: its runtime */
    CONTAINER_ROLE_INIT,    /* what a runtime starts first, to pass signals on */
    CONTAINER_ROLE_FIRST,   /* a container's first process, and no such thing */
    CONTAINER_ROLE_INSIDE,
};
/* By a process' /proc/PID/status. Pure. */
enum container_role container_role(const char *status);

#endif
