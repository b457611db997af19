/*
 * termination.h - the signals that end an attempt, in their order and time. Pure.
 *
 * First what gives time: a notice and its grace, or HUP and two seconds. Then
 * TERM, and after `kill_grace_us` KILL, which is sent again and again. The
 * order is for every process of the attempt: a shell dies of TERM at once, and
 * the program that it ran is still saving its work.
 *
 *     struct termination n = { .kill_grace_us = spec->kill_grace_us };
 *     termination_begin(&n, SIGTERM, now_us);
 *     if (now_us >= n.due_us) send(termination_next_signal(&n, now_us, limit_us));
 */
#ifndef DIVVY_SUPERVISE_TERMINATION_H
#define DIVVY_SUPERVISE_TERMINATION_H

#include <stdbool.h>

#include "host/jobdir/jobdir.h"

struct termination {
    int64_t kill_grace_us;       /* between TERM and KILL */
    struct jobdir_notice notice; /* comes before `signal`; signal 0: none, or it was sent */
    int signal;                  /* the next one; 0: it is not ending */
    int64_t due_us;              /* when to send it, CLOCK_BOOTTIME; 0: nothing is due */
    bool in_grace;               /* the notice is given, and TERM still to come */
    int64_t killed_us;           /* when KILL was first sent; 0: not yet */
};

/* `first` is due now: HUP, TERM, KILL, or the notice that was set before. */
void termination_begin(struct termination *n, int first, int64_t now_us);

/*
 * The signal that is due, for the caller to send, and sets when which one
 * follows. A notice's grace goes no further than `limit_us`, the attempt's time
 * limit (0: none).
 */
int termination_next_signal(struct termination *n, int64_t now_us, int64_t limit_us);

/*
 * Every task has ended by now. Does what they left keep its time? It does when
 * it was told to end and KILL is still to come; after an ordinary end it goes
 * at once.
 */
bool termination_spares_orphans(const struct termination *n);

/* A signal that the tasks were sent while they ran, not to end them: --signal's, or a client's. */
struct forwarded_signal {
    int signal;       /* 0: none */
    int64_t until_us; /* the time that it gives */
};

/*
 * A task died of that signal (`status` as waitpid gives it), as a shell does that
 * has no trap for it. True: what else got it has until `until_us` to act on it, and
 * the order goes on from there. False: it ended of something else; nothing is changed.
 */
bool termination_after_forwarded_signal(struct termination *n, const struct forwarded_signal *p,
                                        int status);

#endif
