#include "daemon/store/migration/migrate.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/disk_space.h"
#include "base/file.h"
#include "base/killpoint.h"
#include "base/text.h"
#include "daemon/store/backup.h"
#include "daemon/store/db.h"
#include "daemon/store/migration/schema.h"

#define REPORT_EVERY_US (3 * CLOCK_SECOND)
#define INSTRUCTIONS_PER_CLOCK_READ 10000
#define JOBS_PER_RANGE 5000
/* The copy, and a log that can hold each page of the database once. */
#define SIZES_NEEDED 2

/* ---- checks ---- */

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
                    "copy that the upgrade made, backup/divvy.db.*, with divvy backup restore",
                    path, version, count);
    return r;
}

/* ---- progress ---- */

/* One migration under way. */
struct run {
    const struct migration *m;
    store_progress_fn progress; /* NULL: it is silent */
    int64_t from;               /* the database's format */
    int64_t size_bytes;         /* of the database */
    const char *partial_copy;   /* NULL: it is not copying */
    int step, steps;            /* statements; `step` counts from 1 */
    int64_t jobs, jobs_done;    /* `jobs_done` is 0 unless this step runs by ranges */
    int64_t reported_boot_us;
    bool stopped;
};

static void report(struct run *run, const char *activity)
{
    auto_free char *line = text_fmt("upgrading the database from format %" PRId64 " to %d: %s",
                                    run->from, run->m->to, activity);
    run->reported_boot_us = clock_now().boot_us;
    if (run->progress && !run->progress(line))
        run->stopped = true;
}

static char *describe_activity(const struct run *run)
{
    struct stat st;
    if (run->partial_copy && stat(run->partial_copy, &st) == 0)
        return text_fmt("copying, %" PRId64 "%%", 100 * st.st_size / run->size_bytes);
    if (run->jobs_done)
        return text_fmt("step %d of %d, %" PRId64 " of %" PRId64 " jobs", run->step, run->steps,
                        run->jobs_done, run->jobs);
    return text_fmt("step %d of %d", run->step, run->steps);
}

/* SQLite calls this during a statement, and interrupts that if the result is not 0. */
static int on_instructions(void *arg)
{
    struct run *run = arg;
    if (clock_now().boot_us - run->reported_boot_us >= REPORT_EVERY_US) {
        auto_free char *activity = describe_activity(run);
        report(run, activity);
    }
    return run->stopped;
}

/* ---- the copy ---- */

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

/* Running jobs write to this disk too, and systemd repeats a failed start, so do not fill it. */
static int check_space(const struct run *run, const char *dir, struct err *e)
{
    AUTO(text) struct text size = TEXT_INIT;
    uint64_t needed_bytes = SIZES_NEEDED * (uint64_t)run->size_bytes;
    if (disk_space_of(dir).free_bytes >= needed_bytes)
        return 0;
    text_add_size(&size, needed_bytes);
    return err_set(e, -ENOSPC, "%s needs %s of free space", dir, size.buf);
}

static int write_copy(struct run *run, const char *path, struct err *e)
{
    char *sql = sqlite3_mprintf("VACUUM INTO %Q", path);
    if (!sql)
        return err_set(e, -ENOMEM, "out of memory");
    mode_t mask = umask(0077);
    run->partial_copy = path;
    int r = db_run(run->m->db, path, sql, e);
    run->partial_copy = NULL;
    (void)umask(mask); /* cannot fail */
    sqlite3_free(sql);
    if (r == 0)
        r = backup_mark_copy(path, e);
    return r < 0 ? r : sync_path(path, e);
}

static int back_up(struct run *run, const char *dir, const char *target, struct err *e)
{
    auto_free char *directory = text_fmt("%s/backup", dir);
    auto_free char *partial = text_fmt("%s/.upgrade", directory);
    auto_free char *journal = text_fmt("%s-journal", partial);
    auto_free char *activity = text_fmt("saving a copy as %s", target);
    (void)unlink(partial); /* left by a killed process */
    (void)unlink(journal); /* likewise */
    int r = check_space(run, dir, e);
    if (r == 0)
        r = file_mkdirs(directory, 0700, e);
    if (r < 0)
        return r;
    report(run, activity);
    r = write_copy(run, partial, e);
    KILLPOINT(MIGRATE_WRITTEN);
    if (r == 0 && rename(partial, target) < 0)
        r = err_sys(e, "cannot create %s", target);
    if (r < 0) {
        (void)unlink(partial); /* it may not exist */
        return r;
    }
    KILLPOINT(MIGRATE_COPIED);
    r = sync_path(directory, e);
    if (r == 0)
        drop_old_backups(directory, target);
    return r;
}

/* ---- the statements ---- */

static int run_once(const struct migration *m, sqlite3_stmt *statement, struct err *e)
{
    int rc = sqlite3_step(statement);
    int r = rc == SQLITE_DONE ? 0 : db_failed(m->db, m->path, rc, e);
    (void)sqlite3_reset(statement); /* its error was handled above */
    KILLPOINT(MIGRATE_STEP);
    return r;
}

/* IDs can have large gaps, so a range is a number of jobs. */
static int run_by_ranges(struct run *run, sqlite3_stmt *statement, struct err *e)
{
    const struct migration *m = run->m;
    int r = run->jobs ? 0 : db_number(m->db, m->path, "SELECT count(*) FROM jobs", &run->jobs, e);
    for (int64_t done_id = 0; r == 0 && run->jobs_done < run->jobs;) {
        auto_free char *next = text_fmt(
            "SELECT max(id) FROM (SELECT id FROM jobs WHERE id > %" PRId64 " ORDER BY id LIMIT %d)",
            done_id, JOBS_PER_RANGE);
        (void)sqlite3_bind_int64(statement, 1, done_id + 1); /* it has both parameters */
        r = db_number(m->db, m->path, next, &done_id, e);
        (void)sqlite3_bind_int64(statement, 2, done_id);
        if (r == 0)
            r = run_once(m, statement, e);
        run->jobs_done += JOBS_PER_RANGE;
    }
    run->jobs_done = 0;
    return r;
}

static int run_script(struct run *run, const char *sql, struct err *e)
{
    const struct migration *m = run->m;
    int r = 0;
    while (r == 0 && *sql) {
        sqlite3_stmt *statement = NULL;
        int rc = sqlite3_prepare_v2(m->db, sql, -1, &statement, &sql);
        run->step++;
        if (rc != SQLITE_OK)
            r = db_failed(m->db, m->path, rc, e);
        else if (statement && sqlite3_bind_parameter_count(statement))
            r = run_by_ranges(run, statement, e);
        else if (statement)
            r = run_once(m, statement, e);
        (void)sqlite3_finalize(statement); /* its error was handled above */
    }
    return r;
}

static int count_statements(const char *sql)
{
    int count = 0;
    for (; *sql; sql++)
        count += *sql == ';';
    return count;
}

static int apply_missing(struct run *run, struct err *e)
{
    const struct migration *m = run->m;
    auto_free char *header = text_fmt("PRAGMA user_version = %d; PRAGMA application_id = %d", m->to,
                                      STORE_APPLICATION_ID);
    int rc = migration_add_functions(m->db);
    int r = rc == SQLITE_OK ? 0 : db_failed(m->db, m->path, rc, e);
    for (int64_t i = run->from; i < m->to; i++)
        run->steps += count_statements(m->sql[i]);
    for (int64_t i = run->from; r == 0 && i < m->to; i++)
        r = run_script(run, m->sql[i], e);
    return r < 0 ? r : db_run(m->db, m->path, header, e);
}

int migrate_in_transaction(const struct migration *m, struct err *e)
{
    struct run run = { .m = m };
    int r = db_number(m->db, m->path, "PRAGMA user_version", &run.from, e);
    return r < 0 || run.from >= m->to ? r : apply_missing(&run, e);
}

/* ---- the transaction ---- */

/* `copy` is NULL for a new database. Leaves the transaction open. */
static int copy_and_apply(struct run *run, const char *dir, const char *copy, struct err *e)
{
    const struct migration *m = run->m;
    sqlite3_progress_handler(m->db, INSTRUCTIONS_PER_CLOCK_READ, on_instructions, run);
    sqlite3_temp_directory = (char *)dir; /* /var/tmp may be on a smaller disk, or full */
    int r = db_number(m->db, m->path, DB_SIZE_SQL, &run->size_bytes, e);
    if (r == 0 && copy)
        r = back_up(run, dir, copy, e);
    if (r == 0)
        r = db_run(m->db, m->path, "BEGIN IMMEDIATE", e);
    if (r == 0)
        r = apply_missing(run, e);
    sqlite3_temp_directory = NULL;
    sqlite3_progress_handler(m->db, 0, NULL, NULL);
    return run->stopped ? err_set(e, -EINTR, "divvyd was asked to stop") : r;
}

/* The log has grown by each page that was changed, also if the transaction has failed. */
static void shrink_log(const struct migration *m)
{
    /* Otherwise the next checkpoint does it. */
    (void)sqlite3_wal_checkpoint_v2(m->db, NULL, SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL);
}

int migrate(const struct migration *m, const char *dir, struct err *e)
{
    struct run run = { .m = m };
    auto_free char *copy = NULL;
    int r = db_number(m->db, m->path, "PRAGMA user_version", &run.from, e);
    if (r < 0 || run.from >= m->to)
        return r;
    if (run.from) {
        copy = text_fmt("%s/backup/divvy.db.%" PRId64 ".v%" PRId64, dir, clock_now().wall_us,
                        run.from);
        run.progress = m->progress;
    }
    r = copy_and_apply(&run, dir, copy, e);
    if (r == 0) {
        report(&run, "committing");
        r = db_run(m->db, m->path, "COMMIT", e);
        KILLPOINT(MIGRATE_COMMITTED);
    }
    if (!sqlite3_get_autocommit(m->db))
        (void)sqlite3_exec(m->db, "ROLLBACK", NULL, NULL, NULL); /* keep the first error */
    if (copy)
        shrink_log(m);
    if (copy && (r == -ENOSPC || r == -EINTR))
        (void)unlink(copy); /* The database is unchanged, and the next start copies it again. */
    if (r < 0)
        return err_wrap(e, r, "cannot upgrade the database to version %d, so it is unchanged",
                        m->to);
    report(&run, "done");
    return 0;
}
