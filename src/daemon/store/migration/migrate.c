#include "daemon/store/migration/migrate.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/macros.h"
#include "base/text.h"
#include "daemon/store/backup.h"
#include "daemon/store/db.h"

static int check_owner(sqlite3 *db, const char *path, int64_t version, struct err *e)
{
    int64_t tables = 0, application = 0;
    int r = db_number(db, path, "SELECT count(*) FROM sqlite_schema", &tables, e);
    if (r == 0)
        r = db_number(db, path, "PRAGMA application_id", &application, e);
    if (r < 0 || application == STORE_APPLICATION_ID || (tables == 0 && version == 0))
        return r;
    return err_set(e, -EPROTO,
                   "%s is another program's database; move it away, or choose another directory",
                   path);
}

int migrate_check_content(sqlite3 *db, const char *path, struct err *e)
{
    sqlite3_stmt *statement = NULL;
    int rc = sqlite3_prepare_v2(db, "PRAGMA quick_check(1)", -1, &statement, NULL);
    if (rc == SQLITE_OK)
        rc = sqlite3_step(statement);
    int code = 0;
    if (rc != SQLITE_ROW)
        code = db_failed(db, path, rc, e);
    else if (strcmp((const char *)sqlite3_column_text(statement, 0), "ok") != 0)
        code = backup_fail_damaged(path, (const char *)sqlite3_column_text(statement, 0), e);
    (void)sqlite3_finalize(statement); /* its error was handled above */
    return code;
}

int migrate_check(sqlite3 *db, const char *path, int count, struct err *e)
{
    int64_t version = 0;
    int r = db_number(db, path, "PRAGMA user_version", &version, e);
    if (r == 0)
        r = check_owner(db, path, version, e);
    if (r == 0 && version > count)
        r = err_set(e, -EPROTO,
                    "%s was written by a newer Divvy (schema version %" PRId64
                    "; this one supports up to %d); reinstall that version, or restore the "
                    "pre-upgrade backup, backup/divvy.db.*, with divvy backup restore",
                    path, version, count);
    return r;
}

static int backup_order(const struct dirent **a, const struct dirent **b)
{
    return strverscmp((*a)->d_name, (*b)->d_name);
}

static int is_backup(const struct dirent *d)
{
    return text_starts(d->d_name, "divvy.db.");
}

/* The names contain a timestamp, so the oldest sort first, unless the clock is behind. */
static void drop_old_backups(const char *directory, const char *newest)
{
    struct dirent **found = NULL;
    int n = scandir(directory, &found, is_backup, backup_order);
    for (int i = 0; i < n; i++) {
        auto_free char *path = text_fmt("%s/%s", directory, found[i]->d_name);
        if (i < n - STORE_BACKUPS_KEPT && !text_same(path, newest))
            (void)unlink(path); /* an extra backup is harmless */
        free(found[i]);
    }
    free(found);
}

static int sync_path(const char *path, struct err *e)
{
    auto_close int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || fsync(fd) < 0)
        return err_sys(e, "cannot write %s to the disk", path);
    return 0;
}

static int back_up(sqlite3 *db, const char *dir, const char *path, int64_t version, struct err *e)
{
    auto_free char *directory = text_fmt("%s/backup", dir);
    int r = file_mkdirs(directory, 0700, e);
    if (r < 0)
        return r;
    auto_free char *target =
        text_fmt("%s/divvy.db.%" PRId64 ".v%" PRId64, directory, clock_now().wall_us, version);
    auto_free char *sql = text_fmt("VACUUM INTO '%s'", target);
    mode_t mask = umask(0077);
    r = strchr(target, '\'') ? err_set(e, -EINVAL, "the directory %s has a quote in its name", dir)
                             : db_run(db, path, sql, e);
    (void)umask(mask); /* cannot fail */
    if (r == 0)
        r = sync_path(target, e);
    if (r == 0)
        r = sync_path(directory, e);
    if (r < 0) {
        (void)unlink(target); /* remove the partial copy */
        return err_wrap(e, r, "cannot back up the database before migrating it");
    }
    drop_old_backups(directory, target);
    return 0;
}

static int migrate_one(sqlite3 *db, const char *path, const char *sql, int version, struct err *e)
{
    auto_free char *number = text_fmt("PRAGMA user_version = %d; PRAGMA application_id = %d;",
                                      version, STORE_APPLICATION_ID);
    int r = db_run(db, path, "BEGIN IMMEDIATE", e);
    if (r == 0)
        r = db_run(db, path, sql, e);
    if (r == 0)
        r = db_run(db, path, number, e);
    if (r == 0)
        r = db_run(db, path, "COMMIT", e);
    if (r < 0) {
        if (!sqlite3_get_autocommit(db))
            (void)sqlite3_exec(db, "ROLLBACK", NULL, NULL, NULL); /* keep the first error */
        return err_wrap(e, r, "cannot migrate the database to version %d", version);
    }
    return 0;
}

int migrate(sqlite3 *db, const char *dir, const char *path, const char *const *migrations,
            int count, struct err *e)
{
    int64_t version = 0;
    int r = db_number(db, path, "PRAGMA user_version", &version, e);
    if (r == 0 && version > 0 && version < count)
        r = back_up(db, dir, path, version, e);
    for (int i = (int)version; r == 0 && i < count; i++)
        r = migrate_one(db, path, migrations[i], i + 1, e);
    return r;
}
