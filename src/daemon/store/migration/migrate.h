/*
 * migrate.h - database schema migrations. Internal to store.
 *
 * Schema version N is the result of the first N migrations. Migrations are only appended; a
 * released one is never edited. The file is backed up first, and each migration commits together
 * with its version number.
 */
#ifndef DIVVY_DAEMON_STORE_MIGRATION_MIGRATE_H
#define DIVVY_DAEMON_STORE_MIGRATION_MIGRATE_H

#include <sqlite3.h>

#include "base/err.h"

#define STORE_APPLICATION_ID 0x44765679 /* "DvVy", in the file's header */
#define STORE_BACKUPS_KEPT 3

extern const char *const store_migrations[];
extern const int store_version; /* the number of migrations */

/*
 * Applies the missing migrations. `dir` is the database's directory, and `path` its file, for
 * messages. An empty database is not backed up. On failure the database stays at the last version
 * that it reached. Call migrate_check first.
 */
int migrate(sqlite3 *db, const char *dir, const char *path, const char *const *migrations,
            int count, struct err *e);

/* Read-only check. -EPROTO: the database is newer than `count` or belongs to another program. */
int migrate_check(sqlite3 *db, const char *path, int count, struct err *e);

/*
 * Checks the integrity of the whole file, about a second per 50 MB if uncached. -EILSEQ: damaged.
 */
int migrate_check_content(sqlite3 *db, const char *path, struct err *e);

#endif
