/*
 * git_excludes.h - hides the project's links into a snapshot from git.
 *
 * The pattern `outputs/` does not match a link. If git recorded the link, a later checkout or stash
 * would put it back in the place of the results. Each link is therefore listed in info/exclude of the
 * repository that contains it, until the results are in the project.
 *
 * A comment before each pattern names the snapshot, whose directory excludes/ has a link to each
 * file with such patterns. Call these under the snapshot's lock `busy`.
 */
#ifndef DIVVY_HOST_SNAPSHOT_GIT_EXCLUDES_H
#define DIVVY_HOST_SNAPSHOT_GIT_EXCLUDES_H

#include "host/snapshot/results.h"

/* Call it before making a link at the absolute `path`. False: the user could commit that link. */
bool git_excludes_add(const struct snapshot_use *u, const char *path);
/* Makes the added patterns survive a power failure, as their links may. */
void git_excludes_flush(const struct snapshot_use *u);
/* Removes this snapshot's patterns. After a failure, the next call tries again. */
void git_excludes_clear(const struct snapshot_use *u);

#endif
