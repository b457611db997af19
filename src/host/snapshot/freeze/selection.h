/*
 * selection.h - chooses the files of one git repository that --freeze copies.
 *
 * These are its Python, shell and configuration files. Untracked configuration that lies among other
 * kinds of files is left out: model/config.json beside the weights is a result of an earlier job.
 *
 *     AUTO(freeze_selection) struct freeze_selection s = { .repository = "/home/a/net" };
 *     freeze_selects(&s, "train.py", true);   // all tracked files first
 */
#ifndef DIVVY_HOST_SNAPSHOT_FREEZE_SELECTION_H
#define DIVVY_HOST_SNAPSHOT_FREEZE_SELECTION_H

#include <stdbool.h>

#include "base/map.h"

struct freeze_selection {
    const char *repository; /* borrowed */
    struct map directories; /* whether each holds source, once that is known */
};

/* `path` is below the repository. May read the file's directory. */
bool freeze_selects(struct freeze_selection *s, const char *path, bool tracked);
void freeze_selection_done(struct freeze_selection *s);

#endif
