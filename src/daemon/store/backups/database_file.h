/*
 * database_file.h - opening, checking and copying database files of any released format. Internal
 * to store.
 *
 * A database is its file together with the companions that SQLite keeps beside it (-wal, -journal,
 * -shm). Files that people supply are never opened with SQLite, which might write to them or beside
 * them: they are copied first.
 */
#ifndef DIVVY_DAEMON_STORE_BACKUPS_DATABASE_FILE_H
#define DIVVY_DAEMON_STORE_BACKUPS_DATABASE_FILE_H

#include <sys/types.h>

#include "daemon/store/backup.h"

#define DATABASE_MAGIC "SQLite format 3" /* the first 16 bytes, with the NUL */

/* Opens DIR/divvy.db read-only and unmigrated. -ENOENT, -EILSEQ, -EPROTO as store_open. */
int database_file_open_current(const char *dir, struct store **ret, struct err *e);

/*
 * Opens a private copy, merges its log into it, checks all of it and marks it as a backup. `check`
 * sees it in the current format, but the file keeps its own, so that an older release can use it.
 * Messages call it `name`. The caller syncs it. -EILSEQ: damaged. -EPROTO: newer, or not Divvy's.
 */
int database_file_open_copy(const char *path, const char *name, store_check_fn check,
                            struct store **ret, struct err *e);

/* Begins a transaction in which a copy has at least `format`. End it with store_rollback. */
int database_file_begin_trial(struct store *s, int format, struct err *e);

/* Rejects what is visibly no whole SQLite file, with a message that names the cause. */
int database_file_inspect(const char *path, struct err *e);

/*
 * Copies a database byte for byte to new files with mode 0600, and syncs them. Missing and empty
 * companions are skipped, and so is a missing database. A failure may leave some files.
 */
int database_file_copy(const char *from, const char *to, struct err *e);
/* Copies all bytes between two descriptors; the names are for messages. */
int database_file_pour(int from, const char *from_name, int to, const char *to_name, struct err *e);
/* Renames the files that exist, the companions first. */
int database_file_rename(const char *from, const char *to, struct err *e);
int database_file_remove_companions(const char *path, struct err *e);
void database_file_remove(const char *path);
int database_file_sync_dir(const char *dir, struct err *e);

/* Returns an unused path DIR/KIND.DATE-TIME.db. The caller frees. */
char *database_file_new_name(const char *dir, const char *kind);

/*
 * Returns the PID of the divvyd that has the database in `dir` open, -1 if it is in another PID
 * namespace, or 0. The caller must not hold that lock itself: this would release it.
 */
pid_t database_file_writer(const char *dir);

#endif
