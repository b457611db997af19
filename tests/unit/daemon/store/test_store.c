#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <errno.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "daemon/store/db.h"
#include "daemon/store/disk_reserve.h"
#include "lib/host.h"
#include "lib/store_dir.h"

static void committed_data_survives_reopening(void **state)
{
    (void)state;
    struct store *s = open_store();
    ok(store_begin(s, &err));
    ok(store_set_meta(s, "colour", "green", &err));
    ok(store_commit(s, &err));
    store_close(s);
    s = open_store();
    auto_free char *value = NULL;
    ok(store_meta(s, "colour", &value, &err));
    assert_string_equal(value, "green");
    store_close(s);
}

static int add_pair(const char *key, const char *value, void *arg)
{
    text_addf(arg, "%s=%s;", key, value);
    return strcmp(key, "size") == 0 ? 7 : 0;
}

static void meta_is_listed_by_key_until_the_callback_stops(void **state)
{
    (void)state;
    AUTO(text) struct text seen = TEXT_INIT;
    struct store *s = open_store();
    ok(store_begin(s, &err));
    ok(store_set_meta(s, "size", "small", &err));
    ok(store_set_meta(s, "colour", "green", &err));
    ok(store_set_meta(s, "taste", "sweet", &err));
    ok(store_commit(s, &err));
    assert_int_equal(store_each_meta(s, add_pair, &seen, &err), 7);
    assert_non_null(strstr(seen.buf, "colour=green;"));
    assert_non_null(strstr(seen.buf, "size=small;"));
    assert_null(strstr(seen.buf, "taste"));
    store_close(s);
}

static void uncommitted_data_is_discarded(void **state)
{
    (void)state;
    struct store *s = open_store();
    char *value = NULL;
    ok(store_begin(s, &err));
    ok(store_set_meta(s, "colour", "green", &err));
    assert_true(store_in_transaction(s));
    store_rollback(s);
    assert_false(store_in_transaction(s));
    ok(store_meta(s, "colour", &value, &err));
    assert_null(value);
    store_close(s);
}

static int cache_bytes(const struct store *s)
{
    int used, most;
    assert_int_equal(sqlite3_db_status(s->db, SQLITE_DBSTATUS_CACHE_USED, &used, &most, 0), 0);
    return used;
}

static void releasing_memory_frees_the_cache_and_keeps_uncommitted_data(void **state)
{
    (void)state;
    auto_free char *big = text_fmt("%0*d", 300000, 7);
    auto_free char *value = NULL;
    struct store *s = open_store();
    ok(store_begin(s, &err));
    ok(store_set_meta(s, "big", big, &err));
    ok(store_commit(s, &err));
    ok(store_begin(s, &err));
    ok(store_set_meta(s, "colour", "green", &err));
    assert_true(cache_bytes(s) > 300000);
    store_release_memory(s);
    assert_true(cache_bytes(s) < 50000);
    assert_null(sqlite3_next_stmt(s->db, NULL));
    ok(store_commit(s, &err));
    store_close(s);
    s = open_store();
    ok(store_meta(s, "colour", &value, &err));
    assert_string_equal(value, "green");
    store_close(s);
}

static void nobody_else_may_read_the_file(void **state)
{
    (void)state;
    struct stat st;
    struct store *s = open_store();
    static const char *const names[] = { "divvy.db", "divvy.db-wal", "divvy.lock" };
    for (size_t i = 0; i < 3; i++) {
        auto_free char *path = text_fmt("%s/%s", directory, names[i]);
        assert_int_equal(stat(path, &st), 0);
        assert_int_equal(st.st_mode & 0077, 0);
    }
    store_close(s);
}

/* The lock is per process, so the second open must be in another one. */
static void a_second_writer_is_refused_with_the_first_ones_pid(void **state)
{
    (void)state;
    struct store *s = open_store();
    auto_free char *pid = text_fmt("pid %d", (int)getpid());
    pid_t child = fork();
    if (child == 0) {
        struct store *second = NULL;
        int r = store_open(directory, BOOT_A, NULL, &second, &err);
        _exit(r == -EBUSY && strstr(err.text, pid) && strstr(err.text, directory) ? 0 : 1);
    }
    int status = -1;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    store_close(s);
}

static void a_closed_store_can_be_opened_by_another(void **state)
{
    (void)state;
    store_close(open_store());
    pid_t child = fork();
    if (child == 0) {
        struct store *second = NULL;
        _exit(store_open(directory, BOOT_A, NULL, &second, &err) == 0 ? 0 : 1);
    }
    int status = -1;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

static void write_file(const char *name, const char *data, size_t len)
{
    auto_free char *path = text_fmt("%s/%s", directory, name);
    auto_close int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    assert_true(fd >= 0);
    assert_int_equal(file_write_all(fd, data, len, &err), 0);
}

static char *read_store_file(size_t *ret_len)
{
    char *data = NULL;
    auto_free char *path = text_fmt("%s/divvy.db", directory);
    assert_int_equal(file_read(AT_FDCWD, path, 1 << 24, &data, ret_len, &err), 0);
    return data;
}

static void a_file_that_is_no_database_is_refused_and_left_alone(void **state)
{
    (void)state;
    static const char letter[] = "Dear diary, this is not a database at all, and long enough.";
    struct store *s = NULL;
    write_file("divvy.db", letter, sizeof letter);
    assert_int_equal(store_open(directory, BOOT_A, NULL, &s, &err), -EILSEQ);
    assert_non_null(strstr(err.text, "damaged"));
    assert_non_null(strstr(err.text, "backup/"));
    size_t len;
    auto_free char *after = read_store_file(&len);
    assert_int_equal(len, sizeof letter);
    assert_memory_equal(after, letter, len);
}

/* Garbage in the middle of a big table, as a bad disk leaves it. */
static void a_truncated_store_is_refused(void **state)
{
    (void)state;
    struct store *s;
    auto_free char *path = text_fmt("%s/divvy.db", directory);
    for (off_t size = 0; size < 512; size += 511) {
        ok(store_open(directory, BOOT_A, NULL, &s, &err));
        store_close(s);
        assert_int_equal(truncate(path, size), 0);
        assert_int_equal(store_open(directory, BOOT_A, NULL, &s, &err), -EILSEQ);
        assert_non_null(strstr(err.text, "backup/"));
        assert_int_equal(unlink(path), 0); /* as the message advises */
    }
}

static void a_damaged_store_is_refused_and_left_alone(void **state)
{
    (void)state;
    struct store *s = open_store();
    ok(store_begin(s, &err));
    for (int i = 0; i < 200; i++)
        add_job(s, "train");
    ok(store_commit(s, &err));
    store_close(s);
    size_t len, len_after;
    auto_free char *data = read_store_file(&len);
    assert_true(len > 20 * 4096);
    for (size_t page = 8; page < 20; page++)
        memset(data + page * 4096, 0x5a, 4096);
    write_file("divvy.db", data, len);
    assert_int_equal(store_open(directory, BOOT_A, NULL, &s, &err), -EILSEQ);
    assert_non_null(strstr(err.text, "damaged"));
    auto_free char *after = read_store_file(&len_after);
    assert_int_equal(len, len_after);
    assert_memory_equal(after, data, len);
}

static void another_programs_database_is_refused(void **state)
{
    (void)state;
    sqlite3 *db = NULL;
    struct store *s = NULL;
    auto_free char *path = text_fmt("%s/divvy.db", directory);
    assert_int_equal(sqlite3_open(path, &db), SQLITE_OK);
    assert_int_equal(sqlite3_exec(db, "CREATE TABLE songs (name)", NULL, NULL, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_close(db), SQLITE_OK);
    assert_int_equal(store_open(directory, BOOT_A, NULL, &s, &err), -EPROTO);
    assert_non_null(strstr(err.text, "another program's"));
}

/* Simulates SQLite 3.34 reading STRICT tables: an intact file with unknown syntax. */
static void a_store_of_a_newer_sqlite_is_not_called_damaged(void **state)
{
    (void)state;
    sqlite3 *db = NULL;
    struct store *s = open_store();
    auto_free char *path = text_fmt("%s/divvy.db", directory);
    store_close(s);
    assert_int_equal(sqlite3_open(path, &db), SQLITE_OK);
    assert_int_equal(sqlite3_exec(db,
                                  "PRAGMA writable_schema = ON; UPDATE sqlite_schema SET"
                                  " sql = 'CREATE TABLE boots (id) NEWER' WHERE name = 'boots'",
                                  NULL, NULL, NULL),
                     SQLITE_OK);
    assert_int_equal(sqlite3_close(db), SQLITE_OK);
    assert_int_equal(store_open(directory, BOOT_A, NULL, &s, &err), -EPROTO);
    assert_non_null(strstr(err.text, "newer SQLite"));
    assert_null(strstr(err.text, "damaged"));
}

static void limit_pages(struct store *s, int more)
{
    int64_t pages = 0, got = 0;
    ok(db_number(s->db, s->path, "PRAGMA page_count", &pages, &err));
    auto_free char *sql = text_fmt("PRAGMA max_page_count = %d", (int)pages + more);
    ok(db_number(s->db, s->path, sql, &got, &err));
}

static void a_full_disk_aborts_only_the_transaction(void **state)
{
    (void)state;
    struct store *s = open_store();
    char *value = NULL;
    auto_free char *big = mem_new(1 << 20);
    memset(big, 'x', (1 << 20) - 1);
    limit_pages(s, 8);
    ok(store_begin(s, &err));
    ok(store_set_meta(s, "small", "first", &err));
    assert_int_equal(store_set_meta(s, "big", big, &err), -ENOSPC);
    assert_non_null(strstr(err.text, "no room left"));
    assert_int_equal(store_set_meta(s, "small", "second", &err), -ENOSPC);
    assert_true(store_in_transaction(s));
    assert_int_equal(store_commit(s, &err), -ENOSPC);
    assert_false(store_in_transaction(s));
    ok(store_meta(s, "small", &value, &err));
    assert_null(value);

    limit_pages(s, 10000);
    ok(store_begin(s, &err));
    ok(store_set_meta(s, "big", big, &err));
    ok(store_commit(s, &err));
    store_close(s);
}

static void an_aborted_transaction_can_be_rolled_back(void **state)
{
    (void)state;
    struct store *s = open_store();
    auto_free char *big = mem_new(1 << 20);
    memset(big, 'x', (1 << 20) - 1);
    limit_pages(s, 8);
    ok(store_begin(s, &err));
    assert_int_equal(store_set_meta(s, "big", big, &err), -ENOSPC);
    store_rollback(s);
    ok(store_begin(s, &err));
    ok(store_set_meta(s, "small", "yes", &err));
    ok(store_commit(s, &err));
    store_close(s);
}

/* A file system of two MiB that only this process sees. */
static bool mount_small(void)
{
    return unshare(CLONE_NEWNS) == 0 && mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 &&
           mount("tmpfs", directory, "tmpfs", 0, "size=2m") == 0;
}

static void fill_up(const char *path)
{
    static const char block[512];
    auto_close int fd = open(path, O_WRONLY | O_CREAT, 0600);
    assert_true(fd >= 0);
    while (write(fd, block, sizeof block) > 0)
        ;
    assert_int_equal(errno, ENOSPC);
}

static void reserved_space_lasts_through_checkpoints_on_a_full_disk(void **state)
{
    (void)state;
    host_require(mount_small(), "mounts");
    struct store *s = open_store();
    store_reserve_space(s);
    for (int i = 0; i < 600; i++) { /* ten times the log's size, and the database grows */
        auto_free char *key = text_fmt("key%d", i), *ballast = text_fmt("%s/%s", directory, key);
        fill_up(ballast);
        ok(store_begin(s, &err));
        ok(store_set_meta(s, key, "a value", &err));
        ok(store_commit(s, &err));
    }
    store_close(s);
    store_close(open_store());
    assert_int_equal(umount(directory), 0);
}

static void a_full_file_system_aborts_only_the_transaction(void **state)
{
    (void)state;
    host_require(mount_small(), "mounts");
    auto_free char *ballast = text_fmt("%s/ballast", directory);
    auto_free char *value = NULL;
    auto_free char *big = mem_new(100000);
    memset(big, 'x', 99999);
    struct store *s = open_store();
    fill_up(ballast);
    ok(store_begin(s, &err));
    (void)store_set_meta(s, "big", big, &err); /* fails here or in the commit */
    assert_int_equal(store_commit(s, &err), -ENOSPC);
    assert_non_null(strstr(err.text, "no room left"));
    ok(store_meta(s, "big", &value, &err));
    assert_null(value);

    assert_int_equal(unlink(ballast), 0);
    ok(store_begin(s, &err));
    ok(store_set_meta(s, "big", big, &err));
    ok(store_commit(s, &err));
    store_close(s);
    s = open_store();
    ok(store_meta(s, "big", &value, &err));
    assert_string_equal(value, big);
    store_close(s);
    assert_int_equal(umount(directory), 0);
}

#define STORY(name) cmocka_unit_test_setup_teardown(name, make_dir, remove_dir)

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(a_truncated_store_is_refused),
        STORY(committed_data_survives_reopening),
        STORY(meta_is_listed_by_key_until_the_callback_stops),
        STORY(uncommitted_data_is_discarded),
        STORY(releasing_memory_frees_the_cache_and_keeps_uncommitted_data),
        STORY(nobody_else_may_read_the_file),
        STORY(a_second_writer_is_refused_with_the_first_ones_pid),
        STORY(a_closed_store_can_be_opened_by_another),
        STORY(a_file_that_is_no_database_is_refused_and_left_alone),
        STORY(a_damaged_store_is_refused_and_left_alone),
        STORY(another_programs_database_is_refused),
        STORY(a_store_of_a_newer_sqlite_is_not_called_damaged),
        STORY(a_full_disk_aborts_only_the_transaction),
        STORY(reserved_space_lasts_through_checkpoints_on_a_full_disk),
        STORY(a_full_file_system_aborts_only_the_transaction),
        STORY(an_aborted_transaction_can_be_rolled_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
