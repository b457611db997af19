#include "core/proto/layout_request.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "base/parse/string_table.h"

static const char *const outcome_words[] = { "open",   "done",     "partly",
                                             "in use", "no reset", "refused",
                                             "failed", "stopped",  "needs reboot" };

void layout_request_done(struct layout_request *o)
{
    free(o->text);
    free(o->file);
    free(o->label);
    free(o->make);
    free(o->unmake);
    *o = (struct layout_request)LAYOUT_REQUEST_INIT;
}

json_t *layout_request_to_json(const struct layout_request *o)
{
    json_t *j = json_object();
    json_put_text(j, "text", o->text);
    json_put_text(j, "file", o->file);
    json_put_text(j, "label", o->label);
    json_put_text(j, "make", o->make);
    json_put_text(j, "unmake", o->unmake);
    json_put_text(j, "pool", o->of_pool ? gpu_pool_name(o->pool) : NULL);
    json_put_bool(j, "wait", o->wait);
    json_put_bool(j, "agreed", o->agreed);
    json_put_bool(j, "move_idle", o->move_idle);
    return j;
}

static char *take(struct fields *f, const char *key, size_t max)
{
    return text_dup(fields_text(f, key, FIELD_OPTIONAL, max));
}

int layout_request_from_json(json_t *j, struct layout_request *ret, struct err *e)
{
    struct fields f;
    AUTO(layout_request) struct layout_request o = LAYOUT_REQUEST_INIT;
    fields_open(&f, j, "the layout", e);
    o.text = take(&f, "text", LAYOUT_TEXT_MAX);
    o.file = take(&f, "file", 4096);
    o.label = take(&f, "label", 256);
    o.make = take(&f, "make", 128);
    o.unmake = take(&f, "unmake", 128);
    const char *pool = fields_text(&f, "pool", FIELD_OPTIONAL, 16);
    o.of_pool = pool != NULL;
    if (pool && gpu_pool_parse(pool, &o.pool, NULL) < 0)
        fields_fail(&f, "'%s' is not a pool", pool);
    o.wait = fields_bool(&f, "wait", false);
    o.agreed = fields_bool(&f, "agreed", false);
    o.move_idle = fields_bool(&f, "move_idle", false);
    int r = fields_close(&f, FIELDS_STRICT);
    if (r < 0)
        return r;
    if (!!o.text + !!o.make + !!o.unmake != 1)
        return err_set(
            e, -EINVAL,
            "the layout: give one of 'text' (a layout file), 'make' and 'unmake' (a slice)");
    *ret = o;
    o = (struct layout_request)LAYOUT_REQUEST_INIT;
    return 0;
}

const char *layout_outcome_name(enum layout_outcome o)
{
    return outcome_words[o];
}

int layout_outcome_parse(const char *word, enum layout_outcome *ret, struct err *e)
{
    int i = STRING_TABLE_FIND(word, outcome_words);
    if (i < 0)
        return err_set(e, -EINVAL, "'%.32s' is not the result of a layout change", word);
    *ret = (enum layout_outcome)i;
    return 0;
}
