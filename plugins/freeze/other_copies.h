/*
 * other_copies.h - unfreezes an untracked setting in the project's other snapshots.
 *
 * A setting that git does not track, and that a job writes, is a result, such as best.yaml. With its
 * old contents, a job of another snapshot could replace a better model. The writer's own snapshot may
 * lack the file, because it can be older.
 */
#ifndef DIVVY_FREEZE_OTHER_COPIES_H
#define DIVVY_FREEZE_OTHER_COPIES_H

#include "freeze/project_path.h"

/* Call before a write. `p` needs no entry. A snapshot that cannot be changed is skipped. */
void other_copies_unfreeze(const struct project_path *p);

#endif
