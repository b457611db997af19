#include "daemon/store/history/job_notes.h"

#include <inttypes.h>

#include "base/parse/json_fields.h"
#include "base/text.h"
#include "daemon/store/db.h"
#include "daemon/store/key_value.h"

static char *key_of(uint64_t id)
{
    return text_fmt(STORE_NOTES_PREFIX "%" PRIu64, id);
}

json_t *store_job_notes(struct store *s, uint64_t id, uint32_t attempt)
{
    auto_free char *key = key_of(id);
    auto_json json_t *j = NULL;
    if (store_meta_json(s, key, "notes", &j, NULL) < 0)
        return json_array();
    json_t *notes = json_object_get(j, "notes");
    bool is_current = json_integer_value(json_object_get(j, "attempt")) == attempt;
    return is_current && json_is_array(notes) ? json_incref(notes) : json_array();
}

int store_set_job_notes(struct store *s, uint64_t id, uint32_t attempt, json_t *notes,
                        struct err *e)
{
    json_t *j = json_object();
    json_put_u64(j, "attempt", attempt);
    json_put(j, "notes", json_incref(notes));
    auto_free char *key = key_of(id), *value = db_json(j);
    return store_set_meta(s, key, value, e);
}
