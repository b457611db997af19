#include "daemon/store/leases.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/parse/json_fields.h"
#include "daemon/store/db.h"
#include "daemon/store/recovery/live_copies.h"

int store_add_lease(struct store *s, struct lease *l, struct err *e)
{
    AUTO(query) struct query q = { 0 };
    query_open(&q, s, "INSERT INTO leases (lease) VALUES ('')");
    int r = query_write(&q, e);
    if (r < 0)
        return r;
    l->id = (uint64_t)sqlite3_last_insert_rowid(s->db);
    return store_set_lease(s, l, e); /* the JSON includes the ID */
}

int store_set_lease(struct store *s, const struct lease *l, struct err *e)
{
    AUTO(query) struct query q = { 0 };
    json_t *json = lease_to_json(l);
    json_put_text(json, "boot_id", l->boot_id[0] ? l->boot_id : NULL);
    json_put_i64(json, "clock_offset_us", l->clock_offset_us);
    auto_free char *text = db_json(json);
    query_open(&q, s, "UPDATE leases SET lease = ? WHERE id = ?");
    query_bind_text(&q, text);
    query_bind_u64(&q, l->id);
    int r = query_write_one(&q, e, "such lease");
    live_note_lease(s, l->id, false);
    return r < 0 ? r : 0;
}

int store_drop_lease(struct store *s, uint64_t id, struct err *e)
{
    AUTO(query) struct query q = { 0 };
    query_open(&q, s, "DELETE FROM leases WHERE id = ?");
    query_bind_u64(&q, id);
    int r = query_write_one(&q, e, "such lease");
    live_note_lease(s, id, true);
    return r < 0 ? r : 0;
}

static int read_lease(const char *text, struct lease *ret, struct err *e)
{
    auto_json json_t *json = NULL;
    int r = json_parse(text, strlen(text), "a lease in the database", &json, e);
    return r < 0 ? r : lease_from_json(json, ret, e);
}

int store_each_lease(struct store *s, store_lease_fn fn, void *arg, struct err *e)
{
    AUTO(query) struct query q = { 0 };
    int r;
    query_open(&q, s, "SELECT lease FROM leases ORDER BY id");
    while ((r = query_next(&q, e)) > 0) {
        struct lease l;
        r = read_lease(query_text(&q), &l, e);
        if (r == 0)
            r = fn(&l, arg);
        if (r != 0)
            return r;
    }
    return r;
}
