#include "client/service/variables.h"

#include <stdlib.h>
#include <string.h>

#include "base/strv.h"
#include "base/text.h"

static bool same_name(const char *a, const char *b)
{
    size_t len = strcspn(a, "=");
    return len == strcspn(b, "=") && strncmp(a, b, len) == 0;
}

const char *variables_find(char *const *v, const char *name)
{
    for (; v && *v; v++)
        if (same_name(*v, name))
            return *v;
    return NULL;
}

void variables_set(char ***v, const char *assignment)
{
    for (char **old = *v; old && *old; old++)
        if (same_name(*old, assignment)) {
            free(*old);
            *old = text_dup(assignment);
            return;
        }
    strv_add(v, assignment);
}

void variables_sort(char **v)
{
    if (v)
        qsort(v, strv_count(v), sizeof *v, strv_compare);
}
