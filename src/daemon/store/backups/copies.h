/*
 * copies.h - listing the copies of the database, and making one on demand.
 *
 *     DIR/backup/daily.N.db          backup.h
 *     DIR/backup/divvy.db.TIME.vN    made before a migration (migrate.h)
 *     DIR/backup/replaced.TIME.db    replaced by a restore (restore.h), with its -wal file if any
 *     DIR/backup/manual.TIME.db      made on demand; any other name counts as this kind too
 *
 * Names that start with a dot are unfinished. Everything here blocks, so it is not for the event
 * loop.
 *
 * A copy that is dated more than a day ahead counts as older than the newest daily one. A restore
 * would otherwise prefer it to every later copy.
 */
#ifndef DIVVY_DAEMON_STORE_BACKUPS_COPIES_H
#define DIVVY_DAEMON_STORE_BACKUPS_COPIES_H

#include <jansson.h>

#include "daemon/store/backup.h"

/*
 * Returns {"file", "kind", "created_wall_us", "size_bytes", "format"}, or NULL if `path` is no
 * regular file. `kind` is "daily", "migration", "replaced" or "manual". `format` is the schema
 * version in the file's header, or null. The content is not checked. The caller decrefs.
 */
json_t *backup_describe(const char *path);

/*
 * Returns an array of those for DIR/backup, newest first. Daily copies are in the order of their
 * numbers, whatever their dates. The caller decrefs.
 */
int backup_list(const char *dir, json_t **ret, struct err *e);

/* False for a replaced database: somebody chose not to use it, so it is restored only by name. */
bool backup_is_candidate(const json_t *copy);

/*
 * Writes a checked copy of the database in `dir`, whether or not divvyd runs. `target` is a new
 * file, an existing directory, or NULL for DIR/backup. The copy has mode 0600, and gets its name
 * only when it is complete and on disk. The caller frees its path.
 * If another user can write to the target directory, the copy is first checked in DIR/backup.
 *
 * -EEXIST: the name is taken, also by a symbolic link. -ENOSPC. -EILSEQ: the database is damaged.
 */
int backup_create(const char *dir, const char *target, store_check_fn check, char **ret_path,
                  struct err *e);

#endif
