#include "core/gpu/gres_list.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

bool gres_span_is(struct gres_span span, const char *word)
{
    size_t len = strlen(word);
    return (size_t)(span.end - span.s) == len && strncasecmp(span.s, word, len) == 0;
}

static struct gres_span last_field(struct gres_span span)
{
    const char *s = span.end;
    while (s > span.s && s[-1] != ':' && s[-1] != '=')
        s--;
    return (struct gres_span){ s, span.end };
}

static void drop_last_field(struct gres_span *span)
{
    const char *field = last_field(*span).s;
    span->end = field > span->s ? field - 1 : field;
}

static bool parse_count(struct gres_span field, struct gres_entry *ret)
{
    static const char suffixes[] = "kmgtp";
    const char *p = field.s;
    while (p < field.end && isdigit((unsigned char)*p))
        p++;
    const char *suffix = p + 1 == field.end ? strchr(suffixes, tolower((unsigned char)*p)) : NULL;
    if (p == field.s || (p < field.end && !suffix))
        return false;
    unsigned shift = suffix ? 10 * (unsigned)(suffix - suffixes + 1) : 0;
    uint64_t n = strtoull(field.s, NULL, 10);
    ret->count = n > UINT64_MAX >> shift ? UINT64_MAX : n << shift;
    ret->count_text = field;
    ret->scaled = suffix != NULL;
    return true;
}

struct gres_entry gres_parse_unnamed(struct gres_span text)
{
    struct gres_span none = { text.end, text.end };
    struct gres_entry g = {
        .text = text, .name = { text.s, text.s }, .type = text, .count_text = none, .count = 1
    };
    /* Only the last field is a count: in gpu:3090:2, 3090 is the type. */
    if (parse_count(last_field(g.type), &g))
        drop_last_field(&g.type);
    g.no_consume = gres_span_is(last_field(g.type), "no_consume");
    if (g.no_consume)
        drop_last_field(&g.type);
    return g;
}

bool gres_next(const char **at, struct gres_entry *ret)
{
    const char *s = *at + strspn(*at, ", ");
    if (!*s)
        return false;
    bool prefixed = strncasecmp(s, "gres/", 5) == 0 || strncasecmp(s, "gres:", 5) == 0;
    s += prefixed ? 5 : 0;
    const char *end = s + strcspn(s, ",("), *name_end = s + strcspn(s, ":=,(");
    *ret = gres_parse_unnamed((struct gres_span){ name_end < end ? name_end + 1 : end, end });
    ret->text.s = s;
    ret->name = (struct gres_span){ s, name_end };
    ret->prefixed = prefixed;
    if (*end == '(')
        end += strcspn(end, ")");
    *at = end + (*end != '\0');
    return true;
}
