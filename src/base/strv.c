#include "base/strv.h"

#include <stdlib.h>
#include <string.h>

#include "base/text.h"

void strv_free(char **v)
{
    for (size_t i = 0; v && v[i]; i++)
        free(v[i]);
    free(v);
}

size_t strv_count(char *const *v)
{
    size_t n = 0;
    while (v && v[n])
        n++;
    return n;
}

char **strv_copy(char *const *v)
{
    size_t n = strv_count(v);
    char **copy = mem_new((n + 1) * sizeof *copy);
    for (size_t i = 0; i < n; i++)
        copy[i] = text_dup(v[i]);
    return copy;
}

void strv_add(char ***v, const char *s)
{
    strv_add_take(v, text_dup(s));
}

void strv_add_take(char ***v, char *take_s)
{
    size_t n = strv_count(*v);
    char **grown = mem_new((n + 2) * sizeof *grown);
    if (n)
        memcpy(grown, *v, n * sizeof *grown);
    grown[n] = take_s;
    free(*v);
    *v = grown;
}

int strv_compare(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}
