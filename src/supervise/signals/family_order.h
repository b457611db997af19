/*
 * family_order.h - suspends and continues processes so that no parent sees its child stopped.
 *
 * A shell with job control, or `script`, takes a stopped child for the user's Ctrl-Z. It then goes on
 * without that child, or stops itself for good. So parents are stopped first, and continued last.
 *
 *     AUTO(family) struct family f = {};
 *     family_add(&f, pid);    // for each process
 *     family_signal(&f, SIGSTOP);
 */
#ifndef DIVVY_SUPERVISE_SIGNALS_FAMILY_ORDER_H
#define DIVVY_SUPERVISE_SIGNALS_FAMILY_ORDER_H

#include <stdint.h>
#include <sys/types.h>

struct family {
    struct family_member {
        pid_t pid, parent;
        uint64_t start_ticks;
    } *members;
    size_t count, alloc;
};

void family_add(struct family *f, pid_t pid);
/* `sig` is SIGSTOP or SIGCONT. It waits for parents to stop, for about a second in all. */
void family_signal(struct family *f, int sig);
void family_done(struct family *f);

#endif
