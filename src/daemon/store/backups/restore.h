/*
 * restore.h - replaces the database by a copy, whether or not divvyd runs.
 *
 *     restore_begin(dir, live_dir, &r, e);
 *     restore_stage(r, file, check, e);      // a checked copy; nothing else has changed
 *     restore_preview(r, check, plan);
 *     restore_commit(r, plan, &replaced, e);
 *     restore_free(r);
 *
 * divvyd is neither stopped nor signalled. restore_commit locks a byte of DIR/.restore.lock.
 * A divvyd that sees this lock closes the database as for a reload, and store_open waits until the
 * lock is gone. The kernel drops it if the process is killed, and divvyd then opens whichever
 * database is in place.
 *
 * At every step DIR/divvy.db is the whole old database or the whole new one. The old log is merged
 * into the old file and removed before one rename puts the new file in its place.
 */
#ifndef DIVVY_DAEMON_STORE_BACKUPS_RESTORE_H
#define DIVVY_DAEMON_STORE_BACKUPS_RESTORE_H

#include <jansson.h>

#include "daemon/store/backup.h"

struct restore;

/* -EBUSY: another restore is in progress. Removes the files that a killed one has left. */
int restore_begin(const char *dir, const char *live_dir, struct restore **ret, struct err *e);
/* Removes the working files, and lets divvyd continue. `r` may be NULL. */
void restore_free(struct restore *r);
DEFINE_AUTO_PTR(struct restore, restore_free);

/*
 * Copies `file`, which is only read, and checks the copy. The message of a failure does not name
 * the file. Afterwards another file may be tried.
 */
int restore_stage(struct restore *r, const char *file, store_check_fn check, struct err *e);

/*
 * After restore_stage: adds the keys of restore_changes.h to `plan`, and "undoable": whether the
 * current database is intact, so that it could be restored in turn.
 */
void restore_preview(struct restore *r, store_check_fn check, json_t *plan);

/*
 * After restore_stage: replaces the database, and sets the keys of restore_changes.h in `plan` again,
 * because divvyd has accepted work since the preview. *ret_replaced is the path of the old one in
 * DIR/backup, or NULL if there was none; the caller frees it. -EBUSY: divvyd did not close the
 * database within 30 seconds, or another program is using it.
 */
int restore_commit(struct restore *r, json_t *plan, char **ret_replaced, struct err *e);

/* ---- for divvyd ---- */

/* True while a restore needs the database in `dir` closed. Does not block. */
bool restore_is_waiting(const char *dir);
/* Blocks until that is no longer so. */
void restore_await(const char *dir);

#endif
