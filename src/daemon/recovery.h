/*
 * recovery.h - brings the database into line with the running work when divvyd starts.
 *
 * If the database was replaced by an older or an empty one, all of this is one transaction, which
 * a crash only repeats:
 *
 *     recovery_load(d, e);     // takes the records of running work from store/recovery/live_copies.h
 *     ...
 *     recovery_adopt(d, e);    // reads the job directories, and gives each job its owner
 */
#ifndef DIVVY_DAEMON_RECOVERY_H
#define DIVVY_DAEMON_RECOVERY_H

#include "base/err.h"

struct daemon;

/* Calls daemon_load_state. */
int recovery_load(struct daemon *d, struct err *e);
/* Call last, when supervisors can be watched. Fails only if a restore cannot be committed. */
int recovery_adopt(struct daemon *d, struct err *e);

#endif
