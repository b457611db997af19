/*
 * damage.h - tells a damaged copy in a snapshot from one that a job has changed.
 *
 * A copy that differs from the manifest is a result only if it changed after the jobs began to run,
 * at the time of the file `since` (results.h). Any other difference is damage, as from a power
 * failure or a project-wide `sed -i`. Call these only while no job is running.
 */
#ifndef DIVVY_HOST_SNAPSHOT_DAMAGE_H
#define DIVVY_HOST_SNAPSHOT_DAMAGE_H

#include "host/snapshot/results.h"

/* `st` is what lstat says of the copy. */
bool damage_affects(const struct snapshot_use *u, const struct manifest_entry *copy,
                    const struct stat *st);
/* Returns the first damaged copy, or NULL. */
const struct manifest_entry *damage_find(const struct snapshot_use *u);
/* Returns a copy that is missing although no job has ever run, or NULL. Needs no lock. */
const struct manifest_entry *damage_find_missing(const struct snapshot_use *u);

#endif
