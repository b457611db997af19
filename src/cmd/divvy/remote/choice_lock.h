/*
 * choice_lock.h - makes a user's simultaneous commands choose their servers one after another.
 *
 * An offer reserves nothing, so commands that ask at the same moment would all choose one server.
 * The lock is an abstract Unix socket of this host, which leaves no file and ends with its holder.
 * It only improves the choice: a command that cannot get the lock goes on without it.
 * It waits for a holder for at most three times DIVVY_HOST_TIMEOUT.
 */
#ifndef DIVVY_CMD_DIVVY_REMOTE_CHOICE_LOCK_H
#define DIVVY_CMD_DIVVY_REMOTE_CHOICE_LOCK_H

#include "cmd/divvy/remote/ssh.h"

/*
 * Waits for the other commands to the servers of `g`, and serves its calls meanwhile. Returns a
 * descriptor to close once the job is queued, or -1. A signal ends the process.
 */
int choice_lock_take(struct ssh_group *g);
/*
 * Makes the waiting commands give up the servers that have not answered this one. Otherwise, each
 * command would hold the lock for a whole timeout. `lock` may be -1, and stays held.
 */
void choice_lock_report_silent(int lock, const struct ssh_group *g);

#endif
