#include "kubernetes/transport/json_items.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "libdivvy/divvy.h"

struct json_items json_items_at_path(const char *json, const char *path)
{
    struct json_items i = { .text = NULL };
    int size = divvy_value(json, path, NULL, 0);
    if (size <= 0)
        return i;
    i.text = mem_new((size_t)size + 1);
    if (divvy_value(json, path, i.text, (size_t)size + 1) < 0 || i.text[0] != '[') {
        json_items_done(&i);
        return i;
    }
    i.at = i.text + 1;
    return i;
}

struct json_items json_items_in_value(const char *value)
{
    return (struct json_items){ .at = *value == '[' ? (char *)(uintptr_t)value + 1 : NULL };
}

void json_items_done(struct json_items *i)
{
    free(i->text);
    *i = (struct json_items){ .text = NULL };
}

/* It is valid JSON, as divvy_value has seen: only strings and depth matter. */
static char *end_of(char *at)
{
    unsigned depth = 0;
    bool quoted = false;
    for (;; at++) {
        if (quoted && *at == '\\')
            at++;
        else if (*at == '"')
            quoted = !quoted;
        else if (!quoted && !depth && (*at == ',' || *at == ']' || *at == '}'))
            return at;
        else if (!quoted && (*at == '[' || *at == '{'))
            depth++;
        else if (!quoted && (*at == ']' || *at == '}'))
            depth--;
    }
}

char *json_items_next(struct json_items *i)
{
    if (!i->at)
        return NULL;
    char *item = i->at + strspn(i->at, " \t\r\n"), *end = end_of(item);
    bool none = end == item; /* an empty list */
    i->at = *end == ',' ? end + 1 : NULL;
    *end = '\0';
    return none ? NULL : item;
}

void json_item_members(char *object, const char *const *names, const char **ret, size_t count)
{
    struct json_items members = { .at = *object == '{' ? object + 1 : NULL };
    for (size_t i = 0; i < count; i++)
        ret[i] = "null";
    for (char *m; (m = json_items_next(&members));) {
        size_t len = strcspn(m + 1, "\"");
        for (size_t i = 0; i < count; i++)
            if (strlen(names[i]) == len && strncmp(m + 1, names[i], len) == 0)
                ret[i] = m + len + 2 + strspn(m + len + 2, " :\t\r\n");
    }
}

void json_item_text(const char *value, char *ret, size_t size)
{
    char text[256] = "";
    (void)divvy_value(value, "", text, sizeof text); /* as much as there is room for */
    text_fit(ret, size, text);
}

int64_t json_item_number(const char *value, int64_t otherwise)
{
    char text[32];
    return divvy_value(value, "", text, sizeof text) > 0 ? strtoll(text, NULL, 10) : otherwise;
}

bool json_item_equals(const char *value, const char *word)
{
    char text[64];
    return divvy_value(value, "", text, sizeof text) >= 0 && strcmp(text, word) == 0;
}
