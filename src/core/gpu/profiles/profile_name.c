#include "core/gpu/profiles/profile_name.h"

#include <ctype.h>
#include <stddef.h>
#include <strings.h>

/* A profile has at least this much memory for each GB in one of its names. */
#define LEAST_BYTES_PER_GB UINT64_C(950000000)

static bool scan(const char **p, char unit, uint32_t *ret)
{
    uint32_t n = 0;
    const char *end = *p;
    for (; *end >= '0' && *end <= '9' && n <= 9999; end++)
        n = 10 * n + (uint32_t)(*end - '0');
    if (end == *p || tolower((unsigned char)*end) != unit || n > 9999)
        return false;
    *ret = n;
    *p = end + 1;
    return true;
}

bool profile_name_parse(const char *word, struct profile_name *ret)
{
    struct profile_name s = { .ci_slices = 0 };
    const char *p = strncasecmp(word, "MIG ", 4) == 0 ? word + 4 : word;
    if (scan(&p, 'c', &s.ci_slices) && *p++ != '.')
        return false;
    if (!scan(&p, 'g', &s.slices) || *p++ != '.' || !scan(&p, 'g', &s.gb) ||
        tolower((unsigned char)*p++) != 'b')
        return false;
    s.rest = p;
    *ret = s;
    return true;
}

/*
 * Tolerates sizes that were rounded differently or published before a GPU's release: 7g.79gb is
 * 7g.80gb, and 3g.95gb and 7g.189gb are the GB200's 3g.93gb and 7g.186gb. 1g.5gb is not 1g.6gb.
 */
static bool same_size(uint32_t a, uint32_t b)
{
    uint32_t most = a > b ? a : b;
    uint32_t apart = a > b ? a - b : b - a;
    return 40 * apart <= most || (apart <= 1 && 10 * apart <= most);
}

static bool same_shape(const struct profile_name *a, const struct profile_name *b)
{
    return a->slices == b->slices && strcasecmp(a->rest, b->rest) == 0;
}

bool profile_names_are_alike(const char *a, const char *b)
{
    struct profile_name x, y;
    if (!profile_name_parse(a, &x) || !profile_name_parse(b, &y))
        return profile_name_matches(a, b);
    return x.ci_slices == y.ci_slices && same_shape(&x, &y) && same_size(x.gb, y.gb);
}

const struct profile *profile_name_find(const struct gpu_model *b, const char *word)
{
    struct profile_name asked, own;
    const struct profile *p = gpu_model_profile_by_name(b, word);
    if (p || !profile_name_parse(word, &asked))
        return p;
    for (uint32_t i = 0; i < b->profile_count; i++) {
        if (!profile_name_parse(b->profiles[i].name, &own) || !same_shape(&own, &asked))
            continue;
        if (own.gb == asked.gb)
            return &b->profiles[i];
        if (!p && same_size(own.gb, asked.gb))
            p = &b->profiles[i];
    }
    return p;
}

const struct profile *profile_name_find_requested(const struct gpu_model *b, const char *word)
{
    struct profile_name asked;
    const struct profile *p = gpu_model_profile_by_name(b, word);
    if (p || !profile_name_parse(word, &asked) || asked.ci_slices)
        return p;
    p = profile_name_find(b, word);
    return p && p->mem_bytes >= asked.gb * LEAST_BYTES_PER_GB ? p : NULL;
}
