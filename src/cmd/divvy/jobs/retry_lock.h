/*
 * retry_lock.h - makes a user's simultaneous `divvy retry` commands run one after another.
 *
 * Each looks for an unfinished copy, and then submits its own, so two at once would both find none.
 * The lock is an abstract Unix socket, which ends with its process. Its holder may be stopped, or be
 * another user's program, so a command goes on without the lock after ten seconds.
 */
#ifndef DIVVY_CMD_DIVVY_JOBS_RETRY_LOCK_H
#define DIVVY_CMD_DIVVY_JOBS_RETRY_LOCK_H

void retry_lock_take(void);
/* Call before waiting for the copy. Does nothing if this process has no lock. */
void retry_lock_release(void);

#endif
