/*
 * snapshot_keeper.h - the process that tends a job's snapshot (host/snapshot/results.h).
 *
 * It runs as the job's user, from before the start until the results are in the project. It is no
 * descendant of the supervisor, or it would count as a process of the job where cgroups are missing.
 * It therefore also returns the results if the supervisor is killed. It executes no program, so
 * base/subprocess.h is not used.
 *
 * It refreshes the links at least every 30 seconds. Within that time, a new result appears in the
 * project, and a file follows its link if that was moved.
 *
 * If it cannot make the links, as on a full disk, a job that may wait is tried again later. A
 * damaged snapshot fails the job.
 */
#ifndef DIVVY_SUPERVISE_SNAPSHOT_SNAPSHOT_KEEPER_H
#define DIVVY_SUPERVISE_SNAPSHOT_SNAPSHOT_KEEPER_H

#include "host/jobdir/jobdir.h"

/*
 * Does nothing unless the job's directory is in a snapshot. Call it before any task exists. Fails if
 * the snapshot is damaged, or is not ready within a minute; *later says whether the job waits for it.
 */
int snapshot_keeper_start(const struct jobdir_spec *s, bool *later, struct err *e);

/* Waits for the results, for a minute at most. Returns a note about them, or NULL. Caller frees. */
char *snapshot_keeper_finish(const struct jobdir_spec *s);

#endif
