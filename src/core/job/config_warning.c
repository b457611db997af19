#include "core/job/config_warning.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/parse/json_fields.h"

void remarks_add(struct remarks *r, const char *code, const char *fmt, ...)
{
    char *text = NULL;
    va_list ap;
    va_start(ap, fmt);
    if (vasprintf(&text, fmt, ap) < 0)
        abort(); /* out of memory: as in base/text.h */
    va_end(ap);
    ARRAY_ROOM(r->list, r->alloc, r->count + 1);
    r->list[r->count++] = (struct remark){ .code = text_dup(code), .text = text };
}

void remarks_add_all(struct remarks *r, const struct remarks *from)
{
    for (size_t i = 0; i < from->count; i++)
        remarks_add(r, from->list[i].code, "%s", from->list[i].text);
}

void remarks_done(struct remarks *r)
{
    for (size_t i = 0; i < r->count; i++) {
        free(r->list[i].code);
        free(r->list[i].text);
    }
    free(r->list);
    *r = (struct remarks)REMARKS_INIT;
}

json_t *remarks_to_json(const struct remarks *r)
{
    json_t *list = json_array();
    for (size_t i = 0; i < r->count; i++) {
        json_t *j = json_object();
        json_put_text(j, "code", r->list[i].code);
        json_put_text(j, "text", r->list[i].text);
        json_add(list, j);
    }
    return list;
}

void remarks_add_lines(struct text *t, const json_t *list)
{
    size_t i;
    json_t *j;
    json_array_foreach(list, i, j)
    {
        const char *text = json_string_value(json_object_get(j, "text"));
        if (text && text_is_printable(text))
            text_addf(t, "%s\n", text);
    }
}
