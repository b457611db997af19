/*
 * worker_signals.h - signals a program once, and lets it use its other processes while it saves.
 *
 * A program, here, is a process that handles the signal and is no shell. It would fail if its
 * workers died before it has saved. If it forwards SIGTERM, as launchers do, a second one would
 * interrupt its children's checkpoint. SIGTERM is therefore deferred for a program's descendants
 * until it has exited, or a third of its time is left; the same then applies among them. The
 * workers of a PyTorch DataLoader, whose handler just exits, always wait for the exit. Processes
 * that start during a job's grace period join the recipients when a third of that is left.
 *
 * Any other signal reaches all handlers at once, and a program's other descendants at its exit.
 * Below uv or pixi, a program gets each signal only once (forwarders.h).
 *
 * A program would also fail at its next line of output if `tee` died. The signal is therefore
 * deferred for a reader too: a process without a handler whose input is a pipe from the output of
 * a program with one, or of another reader. It gets the signal shortly after its writers have
 * exited, and only if the signal ends the job. For other readers, see held_pipes.h.
 *
 *     worker_guard_signal(&g, &tree, &(struct worker_signal){ SIGTERM, … }, now_us);
 *     if (g.poll_us && now_us >= g.poll_us) worker_guard_poll(&g, now_us);
 *
 * A launcher without a handler is spared a preemption signal that a program below it handles. The
 * job's script is not, so that it does not go on to its next command.
 */
#ifndef DIVVY_SUPERVISE_SIGNALS_WORKER_SIGNALS_H
#define DIVVY_SUPERVISE_SIGNALS_WORKER_SIGNALS_H

#include "supervise/process_tree.h"
#include "supervise/signals/held_pipes.h"

enum signal_purpose {
    SIGNAL_TARGETED, /* the user named the recipients; only forked workers and readers are spared */
    SIGNAL_REQUESTED,     /* the job may go on */
    SIGNAL_WARNS,         /* if there is a program, no process without a handler gets it */
    SIGNAL_ANNOUNCES_END, /* it ends the job too, but spares the launchers above a program */
    SIGNAL_ENDS_JOB,
};

struct worker_signal {
    int signal;
    int64_t until_us; /* boot time until which the program may handle it; later it is dropped */
    enum signal_purpose purpose;
    bool resumes; /* if this signal is still being handled, it skips those who have had it */
    tree_choose_fn chosen; /* the recipients; NULL: every process */
    void *user;            /* if the job ends, it and the tree must outlive the polls */
};

struct worker_guard {
    struct recipient *all; /* of the last signal */
    size_t count, alloc;
    struct held_pipes outputs;
    const struct tree *tree;
    struct worker_signal request;
    int64_t relist_us; /* when to look for new processes; 0: never */
    int64_t poll_us;   /* time of the next worker_guard_poll; 0: none is needed */
};

void worker_guard_done(struct worker_guard *g);

/* Signals the recipients, except for workers and readers. An earlier deferred signal is dropped. */
void worker_guard_signal(struct worker_guard *g, const struct tree *t,
                         const struct worker_signal *s, int64_t now_us);
/* Signals the workers and readers whose time has come. */
void worker_guard_poll(struct worker_guard *g, int64_t now_us);

#endif
