#include "base/parse/json_writer.h"

#include <string.h>

#include "base/parse/json_fields.h"
#include "base/text.h"

/* Most pieces are a byte or a word, for which a call costs more than the copy. Leaves no NUL. */
static inline void add_bytes(struct text *t, const char *bytes, size_t n)
{
    if (t->len + n >= t->alloc) {
        text_addn(t, bytes, n);
        return;
    }
    memcpy(t->buf + t->len, bytes, n);
    t->len += n;
}

static bool add_by_jansson(struct text *t, const json_t *value)
{
    auto_free char *s = json_dumps(value, JSON_ENCODE_ANY);
    if (s)
        text_add(t, s);
    return s != NULL;
}

static bool add_string(struct text *t, const char *s, size_t len)
{
    for (size_t i = 0; i < len; i++) {
        unsigned char c = (unsigned char)s[i];
        if (c < ' ' || c > '~' || c == '"' || c == '\\') {
            auto_json json_t *value = json_stringn(s, len);
            return add_by_jansson(t, value);
        }
    }
    add_bytes(t, "\"", 1);
    add_bytes(t, s, len);
    add_bytes(t, "\"", 1);
    return true;
}

static void add_integer(struct text *t, json_int_t n)
{
    char digits[24];
    size_t at = sizeof digits;
    uint64_t rest = n < 0 ? -(uint64_t)n : (uint64_t)n;
    do
        digits[--at] = (char)('0' + rest % 10);
    while (rest /= 10);
    if (n < 0)
        digits[--at] = '-';
    add_bytes(t, digits + at, sizeof digits - at);
}

static bool add_scalar(struct text *t, const json_t *value)
{
    if (json_is_string(value))
        return add_string(t, json_string_value(value), json_string_length(value));
    if (json_is_integer(value))
        add_integer(t, json_integer_value(value));
    else if (json_is_null(value))
        add_bytes(t, "null", 4);
    else if (json_is_boolean(value))
        text_add(t, json_is_true(value) ? "true" : "false");
    else
        return add_by_jansson(t, value);
    return true;
}

/* NOLINTNEXTLINE(misc-no-recursion): values are a few levels deep */
static bool add_value(struct text *t, json_t *value)
{
    bool is_object = json_is_object(value), valid = true;
    if (!is_object && !json_is_array(value))
        return add_scalar(t, value);
    add_bytes(t, is_object ? "{" : "[", 1);
    size_t start = t->len;
    for (size_t i = 0; valid && i < json_array_size(value); i++) {
        if (i > 0)
            add_bytes(t, ",", 1);
        valid = add_value(t, json_array_get(value, i));
    }
    for (void *at = json_object_iter(value); valid && at; at = json_object_iter_next(value, at)) {
        const char *key = json_object_iter_key(at);
        if (t->len > start)
            add_bytes(t, ",", 1);
        valid = add_string(t, key, strlen(key));
        add_bytes(t, ":", 1);
        valid = valid && add_value(t, json_object_iter_value(at));
    }
    add_bytes(t, is_object ? "}" : "]", 1);
    return valid;
}

char *json_write_compact(json_t *json)
{
    AUTO(text) struct text t = TEXT_INIT;
    if (!add_value(&t, json))
        return NULL;
    t.buf[t.len] = '\0';
    return text_take(&t);
}
