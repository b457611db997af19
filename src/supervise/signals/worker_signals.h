/*
 * worker_signals.h - lets a program use its worker processes while it handles a signal.
 *
 * A training program that catches SIGTERM finishes its step before it saves. If its data loader's
 * workers died of the same signal, it would fail first. The signal is therefore deferred for a
 * worker: a process that a program with a handler has forked without exec, or has started through
 * Python's multiprocessing. A shell has no workers. A worker gets the signal:
 *
 *  - when its program has exited;
 *  - when its program is idle, since it may be waiting for the worker to exit;
 *  - after a short delay, if it has a handler of its own, since it may have work to save;
 *  - when a third of the time between SIGTERM and SIGKILL is left.
 *
 * Only the first applies to the workers of a PyTorch DataLoader, whose handler just exits.
 *
 * A program would also fail at its next line of output if `tee` died. The signal is therefore
 * deferred for a reader too: a process without a handler whose input is a pipe from the output of
 * a program with one, or of another reader. It gets the signal shortly after its writers have
 * exited, and only if the signal ends the job. For other readers, see held_pipes.h.
 *
 *     worker_guard_signal(&g, &tree, &(struct worker_signal){ SIGTERM, … }, now_us);
 *     if (g.poll_us && now_us >= g.poll_us) worker_guard_poll(&g, now_us);
 */
#ifndef DIVVY_SUPERVISE_SIGNALS_WORKER_SIGNALS_H
#define DIVVY_SUPERVISE_SIGNALS_WORKER_SIGNALS_H

#include "supervise/process_tree.h"
#include "supervise/signals/held_pipes.h"

struct worker_signal {
    int signal;
    int64_t until_us; /* boot time until which the program may handle it; later it is dropped */
    bool ends_job;    /* otherwise, workers that have a handler get it at once */
    tree_choose_fn chosen; /* the recipients; NULL: every process */
    void *user;
};

struct worker_guard {
    struct recipient *all; /* of the last signal */
    size_t count, alloc;
    struct held_pipes outputs;
    int signal;
    bool ends_job;
    int64_t sent_us, until_us;
    int64_t poll_us; /* time of the next worker_guard_poll; 0: none is needed */
};

void worker_guard_done(struct worker_guard *g);

/* Signals the recipients, except for workers and readers. An earlier deferred signal is dropped. */
void worker_guard_signal(struct worker_guard *g, const struct tree *t,
                         const struct worker_signal *s, int64_t now_us);
/* Signals the workers and readers whose time has come. */
void worker_guard_poll(struct worker_guard *g, int64_t now_us);

#endif
