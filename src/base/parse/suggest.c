#include "base/parse/suggest.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "base/macros.h"

#define NAME_MAX_BYTES 63

static int lower(char c)
{
    return tolower((unsigned char)c);
}

/* Optimal string alignment distance; both at most NAME_MAX_BYTES long. */
static unsigned distance(const char *a, const char *b)
{
    unsigned rows[3][NAME_MAX_BYTES + 1];
    size_t la = strlen(a);
    size_t lb = strlen(b);
    for (unsigned j = 0; j <= lb; j++)
        rows[0][j] = j;
    for (size_t i = 1; i <= la; i++) {
        unsigned *now = rows[i % 3];
        const unsigned *up = rows[(i + 2) % 3];
        const unsigned *upup = rows[(i + 1) % 3];
        now[0] = (unsigned)i;
        for (size_t j = 1; j <= lb; j++) {
            unsigned change = lower(a[i - 1]) != lower(b[j - 1]);
            now[j] = MIN_OF(up[j - 1] + change, MIN_OF(up[j], now[j - 1]) + 1);
            if (i > 1 && j > 1 && lower(a[i - 1]) == lower(b[j - 2]) &&
                lower(a[i - 2]) == lower(b[j - 1]))
                now[j] = MIN_OF(now[j], upup[j - 2] + 1);
        }
    }
    return rows[la % 3][lb];
}

const char *suggest_name(const char *given, const char *const *names, size_t count)
{
    size_t len = strlen(given);
    if (!len || len > NAME_MAX_BYTES)
        return NULL;
    const char *best = NULL;
    /* Allow one edit for short names; otherwise a third of the length plus one. */
    unsigned best_distance = len <= 3 ? 1 : (unsigned)(len / 3 + 1);
    for (size_t i = 0; i < count; i++) {
        if (strlen(names[i]) > NAME_MAX_BYTES)
            continue;
        unsigned d = distance(given, names[i]);
        if (len >= 3 && strncasecmp(given, names[i], len) == 0)
            d = MIN_OF(d, 1);
        if (d < best_distance || (d == best_distance && !best)) {
            best = names[i];
            best_distance = d;
        }
    }
    return best;
}

bool suggest_is_typo(const char *given, const char *name)
{
    return strlen(given) <= NAME_MAX_BYTES && strlen(name) <= NAME_MAX_BYTES &&
           distance(given, name) <= 1;
}
