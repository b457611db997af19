/*
 * migrate.h - brings a database to the current format. Internal to store.
 *
 * Format N is the result of the first N migrations (schema.h), and is the file's user_version.
 * migrate saves a copy as DIR/backup/divvy.db.TIME.vN, and then applies all missing migrations in
 * one transaction. After a kill or a failure, the database therefore has its old format or the new
 * one, and a copy with such a name is complete. A downgrade restores that copy.
 *
 *     struct migration m = { .db = db, .path = path, .sql = store_migrations, .to = store_version };
 *     migrate_check(db, path, m.to, e);
 *     migrate(&m, dir, e);
 *
 * divvyd reports the progress to systemd, which waits for as long as these reports continue.
 */
#ifndef DIVVY_DAEMON_STORE_MIGRATION_MIGRATE_H
#define DIVVY_DAEMON_STORE_MIGRATION_MIGRATE_H

#include <sqlite3.h>

#include "daemon/store/store.h"

#define STORE_APPLICATION_ID 0x44765679 /* "DvVy", in the file's header */
#define STORE_BACKUPS_KEPT 3

extern const char *const store_migrations[];
extern const int store_version; /* the number of migrations */

struct migration {
    sqlite3 *db;
    const char *path;           /* of the database, for messages */
    const char *const *sql;     /* one entry for each format */
    int to;                     /* the format to reach */
    store_progress_fn progress; /* may be NULL */
};

/*
 * `dir` is the database's directory. An empty database is not copied, and reports no progress.
 * -ENOSPC: the disk lacks room for the copy and the transaction, and gets back the space of both.
 * -EINTR: `progress` has asked to stop.
 */
int migrate(const struct migration *m, const char *dir, struct err *e);

/* Only applies the missing migrations, in the caller's transaction. */
int migrate_in_transaction(const struct migration *m, struct err *e);

/* Read-only check. -EPROTO: the database is newer than `count` or belongs to another program. */
int migrate_check(sqlite3 *db, const char *path, int count, struct err *e);

/*
 * Checks the integrity of the whole file, about a second per 50 MB if uncached. -EILSEQ: damaged.
 */
int migrate_check_content(sqlite3 *db, const char *path, struct err *e);

#endif
