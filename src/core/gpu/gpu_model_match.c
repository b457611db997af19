#include "core/gpu/gpu_model_match.h"

#include <errno.h>
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/text.h"

#define GIGA UINT64_C(1000000000)
#define GIBI (UINT64_C(1) << 30)

/* Letters and digits without anything between; `s` NULL: there is no more. */
struct word_part {
    const char *s;
    size_t len;
};

static struct word_part next_part(const char *s, const char *end)
{
    while (s < end && !isalnum((unsigned char)*s))
        s++;
    struct word_part p = { .s = s };
    while (s + p.len < end && isalnum((unsigned char)s[p.len]))
        p.len++;
    return p.len ? p : (struct word_part){ .s = NULL };
}

static bool part_is(struct word_part p, const char *word)
{
    return strlen(word) == p.len && strncasecmp(p.s, word, p.len) == 0;
}

/* Makers and families: they tell no board from another. */
static bool says_nothing(struct word_part p)
{
    return part_is(p, "nvidia") || part_is(p, "geforce") || part_is(p, "tesla");
}

/* "rtx4090" is two parts of a name that has a blank there. */
static bool in_name(struct word_part p, const char *name)
{
    const char *end = name + strlen(name);
    for (struct word_part first = next_part(name, end); first.s;
         first = next_part(first.s + first.len, end)) {
        size_t at = 0;
        struct word_part n = first;
        while (n.s && at + n.len <= p.len && strncasecmp(p.s + at, n.s, n.len) == 0) {
            at += n.len;
            if (at == p.len)
                return true;
            n = next_part(n.s + n.len, end);
        }
    }
    return false;
}

/* "80gb", as makers count it, or as computers do. */
static bool is_memory(struct word_part p, uint64_t mem_bytes)
{
    char *unit;
    uint64_t n = isdigit((unsigned char)*p.s) ? strtoull(p.s, &unit, 10) : 0;
    if (!n || n > 10000)
        return false;
    struct word_part rest = { .s = unit, .len = p.len - (size_t)(unit - p.s) };
    if (!part_is(rest, "g") && !part_is(rest, "gb") && !part_is(rest, "gib"))
        return false;
    return mem_bytes >= n * GIGA / 100 * 94 && mem_bytes <= n * GIBI / 100 * 103;
}

/* Names of SXM cards seldom say so; those of the others do. */
static bool is_sxm(struct word_part p, const char *name)
{
    const struct word_part pcie = { "pcie", 4 }, nvl = { "nvl", 3 };
    bool sxm = p.len >= 3 && p.len <= 4 && strncasecmp(p.s, "sxm", 3) == 0;
    return sxm && (p.len == 3 || isdigit((unsigned char)p.s[3])) && !in_name(pcie, name) &&
           !in_name(nvl, name);
}

static bool means(const struct gpu_model *b, const char *word, const char *end)
{
    bool any = false;
    for (struct word_part p = next_part(word, end); p.s; p = next_part(p.s + p.len, end)) {
        if (says_nothing(p))
            continue;
        any = true;
        if (!in_name(p, b->name) && !is_memory(p, b->mem_bytes) && !is_sxm(p, b->name))
            return false;
    }
    return any;
}

bool gpu_model_matches(const struct gpu_model *b, const char *words)
{
    if (!*words)
        return true;
    for (const char *end; *words; words = *end ? end + 1 : end) {
        end = strchrnul(words, ',');
        if (means(b, words, end))
            return true;
    }
    return false;
}

static bool names_something(const char *word, const char *end)
{
    for (struct word_part p = next_part(word, end); p.s; p = next_part(p.s + p.len, end))
        if (!says_nothing(p))
            return true;
    return false;
}

int gpu_model_patterns_check(const char *words, const char *what, struct err *e)
{
    size_t n = 0;
    for (const char *end = words; n == 0 || *end; n++) {
        const char *word = n ? end + 1 : words;
        end = strchrnul(word, ',');
        if (!text_is_printable(words) || !names_something(word, end))
            return err_set(e, -EINVAL,
                           "%s: '%.64s' does not name a card; write it like a100, h100-80gb or "
                           "a100,rtx4090",
                           what, words);
    }
    if (n > GPU_MODEL_PATTERNS_MAX)
        return err_set(e, -EINVAL, "%s: at most %d kinds of cards can be named", what,
                       GPU_MODEL_PATTERNS_MAX);
    return 0;
}

static bool known(const struct gpu_model *const *list, size_t n, const struct gpu_model *b)
{
    for (size_t i = 0; i < n; i++)
        if (strcmp(list[i]->name, b->name) == 0)
            return true;
    return false;
}

size_t gpu_models_matching(const struct inventory *inv, const char *words,
                           const struct gpu_model **ret, size_t max)
{
    size_t n = 0;
    const struct gpu_model **all = mem_new((inv->gpu_count + 1) * sizeof(*all));
    for (size_t i = 0; i < inv->gpu_count; i++) {
        const struct gpu_model *b = &inv->gpus[i].gpu.gpu_model;
        if (!gpu_model_matches(b, words) || known(all, n, b))
            continue;
        size_t at = n++;
        for (; at > 0 && b->mem_bytes < all[at - 1]->mem_bytes; at--)
            all[at] = all[at - 1];
        all[at] = b;
    }
    memcpy(ret, all, (n < max ? n : max) * sizeof(*ret));
    free(all);
    return n;
}
