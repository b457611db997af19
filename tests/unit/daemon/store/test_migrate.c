#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <errno.h>
#include <glob.h>

#include "daemon/store/db.h"
#include "daemon/store/migration/migrate.h"
#include "daemon/store/services/service_rows.h"
#include "lib/store_dir.h"

/* Test migrations, one per schema version. */
static const char *const history[] = {
    "CREATE TABLE songs (name TEXT); INSERT INTO songs VALUES ('one');",
    "ALTER TABLE songs ADD COLUMN year INTEGER; UPDATE songs SET year = 1965;",
    "CREATE TABLE singers (name TEXT); INSERT INTO no_such_table VALUES (1);",
};

static sqlite3 *open_db(void)
{
    sqlite3 *db = NULL;
    auto_free char *path = text_fmt("%s/divvy.db", directory);
    assert_int_equal(sqlite3_open(path, &db), SQLITE_OK);
    return db;
}

static int64_t number(sqlite3 *db, const char *sql)
{
    int64_t n = -1;
    ok(db_number(db, "store", sql, &n, &err));
    return n;
}

static size_t backups(glob_t *g)
{
    auto_free char *pattern = text_fmt("%s/backup/*", directory);
    memset(g, 0, sizeof *g);
    return glob(pattern, 0, NULL, g) == 0 ? g->gl_pathc : 0;
}

static size_t count_backups(void)
{
    glob_t g;
    size_t n = backups(&g);
    globfree(&g);
    return n;
}

static void an_empty_store_gets_every_version_and_no_backup(void **state)
{
    (void)state;
    sqlite3 *db = open_db();
    ok(migrate(db, directory, "store", history, 2, &err));
    assert_int_equal(number(db, "PRAGMA user_version"), 2);
    assert_int_equal(number(db, "SELECT year FROM songs"), 1965);
    assert_int_equal(count_backups(), 0);
    ok(migrate(db, directory, "store", history, 2, &err));
    assert_int_equal(count_backups(), 0);
    sqlite3_close(db);
}

static void an_older_store_is_backed_up_and_migrated(void **state)
{
    (void)state;
    glob_t g;
    sqlite3 *db = open_db(), *old = NULL;
    ok(migrate(db, directory, "store", history, 1, &err));
    ok(migrate(db, directory, "store", history, 2, &err));
    assert_int_equal(number(db, "PRAGMA user_version"), 2);
    assert_int_equal(backups(&g), 1);
    assert_int_equal(sqlite3_open(g.gl_pathv[0], &old), SQLITE_OK);
    assert_int_equal(number(old, "PRAGMA user_version"), 1);
    assert_int_equal(number(old, "PRAGMA application_id"), STORE_APPLICATION_ID);
    assert_int_equal(number(old, "SELECT count(*) FROM songs"), 1);
    globfree(&g);
    sqlite3_close(old);
    sqlite3_close(db);
}

static void a_migration_that_fails_changes_nothing(void **state)
{
    (void)state;
    sqlite3 *db = open_db();
    ok(migrate(db, directory, "store", history, 2, &err));
    assert_true(migrate(db, directory, "store", history, 3, &err) < 0);
    assert_non_null(strstr(err.text, "version 3"));
    assert_int_equal(number(db, "PRAGMA user_version"), 2);
    assert_int_equal(number(db, "SELECT count(*) FROM sqlite_schema WHERE name = 'singers'"), 0);
    assert_int_equal(count_backups(), 1);
    sqlite3_close(db);
}

static void the_last_three_backups_are_kept(void **state)
{
    (void)state;
    glob_t g;
    sqlite3 *db = open_db();
    ok(migrate(db, directory, "store", history, 1, &err));
    for (int i = 0; i < 5; i++) {
        ok(migrate(db, directory, "store", history, 2, &err));
        ok(db_run(db, "store",
                  "PRAGMA user_version = 1; CREATE TABLE kept AS SELECT name FROM songs;"
                  " DROP TABLE songs; ALTER TABLE kept RENAME TO songs;",
                  &err));
        ok(db_run(db, "store", "INSERT INTO songs VALUES ('more')", &err));
    }
    assert_int_equal(backups(&g), STORE_BACKUPS_KEPT);
    sqlite3 *oldest = NULL;
    assert_int_equal(sqlite3_open(g.gl_pathv[0], &oldest), SQLITE_OK);
    assert_int_equal(number(oldest, "SELECT count(*) FROM songs"), 3);
    globfree(&g);
    sqlite3_close(oldest);
    sqlite3_close(db);
}

static void a_newer_schema_is_refused(void **state)
{
    (void)state;
    struct store *s = open_store();
    ok(db_run(s->db, s->path, "PRAGMA user_version = 99", &err));
    store_close(s);
    s = NULL;
    assert_int_equal(store_open(directory, BOOT_A, &s, &err), -EPROTO);
    assert_null(s);
    assert_non_null(strstr(err.text, "newer Divvy"));
    assert_non_null(strstr(err.text, "schema version 99"));
    assert_non_null(strstr(err.text, "backup/"));
    sqlite3 *db = open_db();
    assert_int_equal(number(db, "PRAGMA user_version"), 99);
    sqlite3_close(db);
}

static void a_new_store_has_the_current_version(void **state)
{
    (void)state;
    struct store *s = open_store();
    assert_int_equal(number(s->db, "PRAGMA user_version"), store_version);
    assert_int_equal(number(s->db, "PRAGMA synchronous"), 2);
    assert_int_equal(number(s->db, "PRAGMA foreign_keys"), 1);
    store_close(s);
}

/* ---- types ---- */

/* A value of the column's type or, if `wrong`, of another. */
static const char *value_for(const char *type, bool wrong)
{
    if (strcmp(type, "TEXT") == 0)
        return wrong ? "x'00'" : "'a'";
    if (strcmp(type, "BLOB") == 0)
        return wrong ? "'a'" : "x'00'";
    return wrong ? "'a'" : "77"; /* an unused ID */
}

/* Puts a row into the table, with a value of another type in column `wrong` (-1: in none). */
static int insert_row(sqlite3 *db, const char *table, int wrong, char **ret_column)
{
    AUTO(text) struct text sql = TEXT_INIT;
    sqlite3_stmt *columns = NULL;
    auto_free char *list = text_fmt("SELECT name, type FROM pragma_table_info('%s')", table);
    assert_int_equal(sqlite3_prepare_v2(db, list, -1, &columns, NULL), SQLITE_OK);
    text_addf(&sql, "BEGIN; INSERT INTO %s VALUES (", table);
    int count = 0;
    for (; sqlite3_step(columns) == SQLITE_ROW; count++) {
        const char *type = (const char *)sqlite3_column_text(columns, 1);
        if (count == wrong)
            *ret_column = text_dup((const char *)sqlite3_column_text(columns, 0));
        text_addf(&sql, "%s%s", count ? ", " : "", value_for(type, count == wrong));
    }
    assert_int_equal(sqlite3_finalize(columns), SQLITE_OK);
    text_add(&sql, ");");
    int rc = wrong < count ? sqlite3_exec(db, sql.buf, NULL, NULL, NULL) : SQLITE_DONE;
    if (!sqlite3_get_autocommit(db))
        assert_int_equal(sqlite3_exec(db, "ROLLBACK", NULL, NULL, NULL), SQLITE_OK);
    return rc;
}

static void a_value_of_another_type_is_refused_in_every_column(void **state)
{
    (void)state;
    sqlite3_stmt *tables = NULL;
    int columns = 0, rc = SQLITE_OK;
    store_close(open_store());
    sqlite3 *db = open_db();
    assert_int_equal(sqlite3_prepare_v2(db,
                                        "SELECT name FROM sqlite_schema WHERE type = 'table'"
                                        " AND name NOT LIKE 'sqlite_%'",
                                        -1, &tables, NULL),
                     SQLITE_OK);
    while (sqlite3_step(tables) == SQLITE_ROW) {
        const char *table = (const char *)sqlite3_column_text(tables, 0);
        if (insert_row(db, table, -1, NULL) != SQLITE_OK)
            fail_msg("%s takes no row", table);
        for (int i = 0; rc != SQLITE_DONE; i++, columns++) {
            auto_free char *column = NULL;
            rc = insert_row(db, table, i, &column);
            if (rc == SQLITE_OK)
                fail_msg("%s.%s takes a value of any type", table, column);
        }
        rc = SQLITE_OK;
    }
    assert_true(columns > 100);
    assert_int_equal(sqlite3_finalize(tables), SQLITE_OK);
    sqlite3_close(db);
}

/* A version 1 database with a running job. */
static void make_first_version(void)
{
    sqlite3 *db = open_db();
    ok(migrate(db, directory, "store", store_migrations, 1, &err));
    ok(db_run(db, "store",
              "INSERT INTO boots (boot_id) VALUES ('" BOOT_A "');"
              "INSERT INTO jobs (uid, gid, user, account, name, request, limit_us, state,"
              " submit_wall_us, submit_boot_us, submit_boot, attempt) VALUES (1001, 1001, 'alice',"
              " 'nlp', 'train', '{\"kind\": \"cards\", \"count\": 2}', 0, 'running', 1, 1, 1, 1);"
              "INSERT INTO attempts (job_id, attempt, place, boot, placed_boot_us, placed_wall_us,"
              " gpu_mem_peak_bytes) VALUES (1, 1, '[]', 1, 1, 1, 7);",
              &err));
    sqlite3_close(db);
}

static int is_as_it_was(const struct job_row *row, void *arg)
{
    *(bool *)arg = true;
    assert_string_equal(row->user, "alice");
    assert_int_equal(row->request.kind, REQUEST_GPUS);
    assert_int_equal(row->request.count, 2);
    assert_string_equal(row->request.gpu, "");
    assert_int_equal(row->last.samples.mem_peak_bytes, 7);
    assert_true(row->last.samples.seen_gpu_us == 0);
    assert_int_equal(row->last.samples.sampled_boot_us, 0);
    assert_int_equal(row->last.fault.boot_us, 0);
    return 0;
}

static void jobs_of_the_first_version_are_read_as_they_were(void **state)
{
    (void)state;
    bool found = false;
    make_first_version();
    struct store *s = open_store();
    assert_int_equal(number(s->db, "PRAGMA user_version"), store_version);
    assert_int_equal(count_backups(), 1);
    ok(store_each_live_job(s, is_as_it_was, &found, &err));
    assert_true(found);
    store_close(s);
}

static int count_service(const struct service_row *row, void *arg, struct err *e)
{
    (void)e;
    assert_string_equal(row->name, "chat");
    assert_null(row->previous_spec);
    assert_int_equal(json_integer_value(json_object_get(row->state, "version")), 2);
    ++*(int *)arg;
    return 0;
}

static void every_earlier_version_keeps_its_jobs_and_can_store_services(void **state)
{
    auto_json json_t *first = json_pack("{si}", "version", 1);
    auto_json json_t *second = json_pack("{si}", "version", 2);
    struct service_row row = { .name = "chat", .spec = first, .state = first };
    for (int version = 1; version < store_version; version++) {
        bool found = false;
        int services = 0;
        make_first_version();
        sqlite3 *db = open_db();
        ok(migrate(db, directory, "store", store_migrations, version, &err));
        sqlite3_close(db);
        struct store *s = open_store();
        ok(store_each_live_job(s, is_as_it_was, &found, &err));
        ok(store_begin(s, &err));
        ok(store_put_service(s, &row, &err));
        ok(store_set_service_state(s, "chat", second, &err));
        ok(store_commit(s, &err));
        ok(store_each_service(s, count_service, &services, &err));
        assert_true(found);
        assert_int_equal(services, 1);
        store_close(s);
        assert_int_equal(remove_dir(state), 0);
        assert_int_equal(make_dir(state), 0);
    }
}

static void the_history_gains_what_its_remaining_attempts_used(void **state)
{
    (void)state;
    make_first_version();
    sqlite3 *db = open_db();
    ok(db_run(db, "store",
              "UPDATE attempts SET gpu_load_sum = 35, gpu_load_count = 3;"
              "INSERT INTO history SELECT id, id, 1, 1001, 'alice', 'nlp', '', 'train', '{}', '[]',"
              " 0, 0, 0, 0, 1, 2, 3, 'completed', 0, 1, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0"
              " FROM (SELECT 1 AS id UNION SELECT 2);", /* job 2 was pruned */
              &err));
    sqlite3_close(db);
    struct store *s = open_store();
    assert_int_equal(number(s->db, "SELECT count(*) FROM history"
                                   " WHERE (job_id, gpu_mem_peak_bytes, gpu_load_percent)"
                                   " IN (VALUES (1, 7, 12), (2, 0, -1))"),
                     2);
    store_close(s);
}

#define STORY(name) cmocka_unit_test_setup_teardown(name, make_dir, remove_dir)

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(an_empty_store_gets_every_version_and_no_backup),
        STORY(an_older_store_is_backed_up_and_migrated),
        STORY(a_migration_that_fails_changes_nothing),
        STORY(the_last_three_backups_are_kept),
        STORY(a_newer_schema_is_refused),
        STORY(jobs_of_the_first_version_are_read_as_they_were),
        STORY(every_earlier_version_keeps_its_jobs_and_can_store_services),
        STORY(the_history_gains_what_its_remaining_attempts_used),
        STORY(a_new_store_has_the_current_version),
        STORY(a_value_of_another_type_is_refused_in_every_column),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
