/* Keeps IDs unique when the database is replaced by an older one. */
#include "daemon/store/backup.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "daemon/store/db.h"

/* Offset in divvy.lock, after the marker of store.c. Overwritten in place, which needs no space. */
#define RECORD_OFFSET 64

static const char *const tables[STORE_SEQUENCES] = { "jobs", "leases", "slices" };

static int read_sequences(struct store *s, int64_t ret[STORE_SEQUENCES], struct err *e)
{
    int r;
    AUTO(query) struct query q = { 0 };
    query_open(&q, s, "SELECT name, seq FROM sqlite_sequence");
    while ((r = query_next(&q, e)) > 0) {
        const char *name = query_text(&q);
        for (size_t i = 0; i < STORE_SEQUENCES; i++)
            if (text_same(name, tables[i]))
                ret[i] = query_int(&q);
    }
    return r;
}

static void read_record(struct store *s)
{
    char record[128] = "", *at = record;
    if (pread(s->lock_fd, record, sizeof record - 1, RECORD_OFFSET) <= 0)
        return;
    for (size_t i = 0; i < STORE_SEQUENCES; i++) {
        int64_t id = strtoll(at, &at, 10);
        s->issued[i] = id > 0 && id < INT64_MAX / 2 ? id : 0;
    }
}

/* Not synced: after a power cut the database itself has the last IDs. */
void restore_record_ids(struct store *s)
{
    int64_t ids[STORE_SEQUENCES] = { 0 };
    AUTO(text) struct text record = TEXT_INIT;
    if (read_sequences(s, ids, NULL) < 0 || memcmp(ids, s->issued, sizeof ids) == 0)
        return;
    for (size_t i = 0; i < STORE_SEQUENCES; i++)
        text_addf(&record, "%20" PRId64 "\n", ids[i]);
    if (pwrite(s->lock_fd, record.buf, record.len, RECORD_OFFSET) == (ssize_t)record.len)
        memcpy(s->issued, ids, sizeof ids);
}

static void add_raise(struct text *sql, const int64_t *ids, const int64_t *issued)
{
    for (size_t i = 0; i < STORE_SEQUENCES; i++)
        if (ids[i] < issued[i] && issued[i] < INT64_MAX / 2)
            text_addf(sql,
                      "DELETE FROM sqlite_sequence WHERE name = '%s';"
                      "INSERT INTO sqlite_sequence (name, seq) VALUES ('%s', %" PRId64 ");",
                      tables[i], tables[i], issued[i]);
}

int restore_carry_ids(struct store *current, struct store *copy, struct err *e)
{
    int64_t ids[STORE_SEQUENCES] = { 0 }, issued[STORE_SEQUENCES] = { 0 };
    AUTO(text) struct text sql = TEXT_INIT;
    (void)read_sequences(current, issued, NULL); /* divvy.lock has them too */
    int r = read_sequences(copy, ids, e);
    add_raise(&sql, ids, issued);
    return r < 0 ? r : db_run(copy->db, copy->path, sql.buf, e);
}

int restore_detect(struct store *s, struct err *e)
{
    int64_t ids[STORE_SEQUENCES] = { 0 };
    AUTO(text) struct text sql = TEXT_INIT;
    auto_free char *mark = NULL;
    int r = read_sequences(s, ids, e);
    if (r == 0)
        r = store_meta(s, BACKUP_MARK, &mark, e);
    if (r < 0)
        return r;
    read_record(s);
    add_raise(&sql, ids, s->issued);
    if (mark)
        text_add(&sql, "DELETE FROM meta WHERE key = '" BACKUP_MARK "';");
    s->restored = sql.len > 0;
    auto_free char *transaction = text_fmt("BEGIN IMMEDIATE; %s COMMIT", sql.buf);
    return s->restored ? db_run(s->db, s->path, transaction, e) : 0;
}

bool store_was_restored(const struct store *s)
{
    return s->restored;
}
