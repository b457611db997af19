/*
 * unfreeze.h - prepares a job's write to a frozen file.
 *
 * The jobs of the snapshot must then read what was written, so the file gets a mark in written/. The
 * new contents may derive from the copy, and so undo an edit that followed the submission. That edit
 * is therefore first saved in kept/. Both are on disk before the write.
 */
#ifndef DIVVY_FREEZE_UNFREEZE_H
#define DIVVY_FREEZE_UNFREEZE_H

#include "freeze/project_path.h"

bool is_unfrozen(const struct freeze_entry *entry);

/* `edited`: the file has changed since the submission. False, with errno: the write must fail. */
bool unfreeze(const struct project_path *p, bool edited);

#endif
