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
 *     struct keepers k = { .contained = true };
 *     keepers_signal(&k, &tree, SIGTERM, now_us);
 *     if (k.look_us && now_us >= k.look_us) keepers_look(&k, &tree, now_us);
 */
#ifndef DIVVY_SUPERVISE_SHELL_GUARD_H
#define DIVVY_SUPERVISE_SHELL_GUARD_H

#include "supervise/process_tree.h"

struct keepers {
    pid_t terminal; /* the process that leads one; 0: none */
    bool contained; /* the job runs in containers */
    pid_t *held;    /* stopped */
    size_t count, alloc;
    bool passed_by;  /* a runtime was not told, since there is a container */
    int64_t look_us; /* when to look again whether they are alone; 0: not */
};

void keepers_done(struct keepers *k);

/* Sends `sig`, not KILL, to all that are to hear it, and wakes what was stopped by others. */
void keepers_signal(struct keepers *k, const struct tree *t, int sig, int64_t now_us);
/* The tasks have ended: so may what their runtimes left, if no container goes on. */
void keepers_over(const struct keepers *k, const struct tree *t);
/* Lets them go if they are alone. */
void keepers_look(struct keepers *k, const struct tree *t, int64_t now_us);

enum keeper_role {
    KEEPER_OUTSIDE, /* of any container: its runtime */
    KEEPER_INIT,    /* what a runtime starts first, to pass signals on */
    KEEPER_FIRST,   /* a container's first process, and no such thing */
    KEEPER_INSIDE,
};
/* By a process' /proc/PID/status. Pure. */
enum keeper_role keeper_role(const char *status);

#endif
