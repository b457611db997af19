#include "daemon/api/query.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#include "base/parse/string_table.h"
#include "base/text.h"

static void set_number(const struct query_row *row, void *member, uint64_t n)
{
    uint32_t narrow = (uint32_t)n;
    if (row->at.type == JSON_ROW_BOOL) {
        *(bool *)member = n;
    } else if (row->at.value.size == sizeof narrow) {
        memcpy(member, &narrow, sizeof narrow);
    } else {
        assert(row->at.value.size == sizeof n);
        memcpy(member, &n, sizeof n);
    }
}

static int read_choice(const struct query_row *row, const char *text, void *member, struct err *e)
{
    static const struct query_row boolean = { .names = { "false", "true" },
                                              .expected = "true or false" };
    const struct query_row *choices = row->expected ? row : &boolean;
    int found = STRING_TABLE_FIND(text, choices->names);
    if (found >= 0) {
        set_number(row, member, (size_t)found);
        return 0;
    }
    return err_set(e, -EINVAL, "%s must be %s", row->key, choices->expected);
}

static int read_name(const struct query_row *row, const char *text, void *member, struct err *e)
{
    if (strlen(text) >= row->at.value.size)
        return err_set(e, -EINVAL, "%s: '%.40s…' is too long for a name", row->key, text);
    memcpy(member, text, strlen(text) + 1);
    return 0;
}

static int read_number(const struct query_row *row, const char *text, void *member, struct err *e)
{
    uint64_t n = 0, most = row->at.value.size == sizeof n ? INT64_MAX : INT32_MAX;
    int r = text_parse_u64(text, row->min, row->max ? row->max : most, row->key, &n, e);
    if (r == 0)
        set_number(row, member, n);
    return r;
}

static int read_parameter(const struct query_row *row, const struct query_parameter *p,
                          void *object, struct err *e)
{
    while (row && row->key && strcmp(row->key, p->key) != 0)
        row++;
    if (!row || !row->key)
        return err_set(e, -EINVAL, "unknown parameter '%.64s'", p->key);
    if (!p->value || !p->value[0])
        return err_set(e, -EINVAL, "parameter '%s' has no value", row->key);
    void *member = (char *)object + row->at.value.offset;
    if (row->read)
        return row->read(p->value, member, e);
    if (row->expected || row->at.type == JSON_ROW_BOOL)
        return read_choice(row, p->value, member, e);
    if (row->at.type == JSON_ROW_CHARS)
        return read_name(row, p->value, member, e);
    return read_number(row, p->value, member, e);
}

int query_read(const struct query_row *rows, const struct api_query *query, void *object,
               struct err *e)
{
    const struct query_parameter *p = query->parameters;
    for (size_t i = 0; i < query->count; i++) {
        for (size_t k = 0; k < i; k++)
            if (strcmp(p[k].key, p[i].key) == 0)
                return err_set(e, -EINVAL, "parameter '%.64s' is given twice", p[i].key);
        int r = read_parameter(rows, &p[i], object, e);
        if (r < 0)
            return r;
    }
    return 0;
}
