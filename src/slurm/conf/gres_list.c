#include "slurm/conf/gres_list.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/cleanup.h"
#include "core/gpu/gres_list.h"

static void copy(char *ret, size_t size, struct gres_span span)
{
    auto_free char *one = text_fmt("%.*s", gres_span_len(span), span.s);
    text_fit(ret, size, one);
}

bool slurm_gres_next(const char **at, struct slurm_gres *ret)
{
    struct gres_entry g;
    if (!gres_next(at, &g))
        return false;
    *ret = (struct slurm_gres){ .count = g.count, .no_consume = g.no_consume };
    copy(ret->name, sizeof ret->name, g.name);
    copy(ret->type, sizeof ret->type, g.type);
    return true;
}

uint64_t slurm_gres_sum(const char *list, const char *name, const char *type)
{
    struct slurm_gres g;
    uint64_t sum = 0;
    for (const char *at = list; slurm_gres_next(&at, &g);)
        if (strcasecmp(g.name, name) == 0 && (!type || strcasecmp(g.type, type) == 0))
            sum += g.count;
    return sum;
}

bool slurm_gres_matches(const char *shown, const char *expected)
{
    struct slurm_gres g;
    for (const char *at = expected; slurm_gres_next(&at, &g);)
        if (strcmp(g.type, "none") != 0 && slurm_gres_sum(shown, g.name, g.type) != g.count)
            return false;
    return true;
}

static bool is_divvys(const struct slurm_gres *g)
{
    return strcasecmp(g->name, "mig") == 0 || strcasecmp(g->name, "unit") == 0;
}

static void add_entry(struct text *t, const char *entry)
{
    entry += strspn(entry, ", ");
    int len = (int)strcspn(entry, ",(");
    if (len) /* scontrol shows an empty list as "(null)" */
        text_addf(t, "%s%.*s", t->len ? "," : "", len, entry);
}

static void add_divvys(struct text *t, const char **counts)
{
    struct slurm_gres g;
    for (const char *entry = *counts; slurm_gres_next(counts, &g); entry = *counts)
        if (is_divvys(&g))
            add_entry(t, entry);
}

char *slurm_gres_merge(const char *site, const char *counts)
{
    struct text t = TEXT_INIT;
    struct slurm_gres g;
    for (const char *entry = site; slurm_gres_next(&site, &g); entry = site)
        if (is_divvys(&g))
            add_divvys(&t, &counts); /* all of them, in place of the first */
        else
            add_entry(&t, entry);
    add_divvys(&t, &counts);
    return text_take(&t);
}

char *slurm_gres_keep_totals(const char *counts, const char *present)
{
    struct text t = TEXT_INIT;
    struct slurm_gres g;
    for (const char *entry = counts, *at = counts; slurm_gres_next(&at, &g); entry = at) {
        uint64_t total = slurm_gres_sum(present, g.name, NULL);
        uint64_t usable = slurm_gres_sum(counts, g.name, NULL) - g.count;
        if (total && strcmp(g.type, "none") == 0)
            text_addf(&t, "%s%s:none:%" PRIu64, t.len ? "," : "", g.name,
                      total > usable ? total - usable : 0);
        else
            add_entry(&t, entry);
    }
    return text_take(&t);
}

bool slurm_type_is_slice(const char *type)
{
    for (const char *p = type; *p; p++) {
        size_t digits = strspn(p, "0123456789");
        if (digits && (p == type || !isalnum((unsigned char)p[-1])) && p[digits] == 'g' &&
            p[digits + 1] == '.' && isdigit((unsigned char)p[digits + 2]))
            return true;
    }
    return false;
}

/* The common name of a GPU is the first word that has a digit, prefixed by "rtx" if applicable. */
void slurm_add_type(struct text *t, const struct gpu_model *b)
{
    const char *name = gpu_model_short_name(b), *p = name;
    while (*p && strcspn(p, "0123456789") >= strcspn(p, " -_")) {
        p += strcspn(p, " -_");
        p += strspn(p, " -_");
    }
    size_t len = strcspn(p, " -_");
    text_add(t, !len ? "gpu" : strcasestr(name, "RTX") && isdigit((unsigned char)*p) ? "rtx" : "");
    for (size_t i = 0; i < len; i++)
        text_addf(t, "%c", tolower((unsigned char)p[i]));
}
