#include "client/submit/gpu_constraint.h"

#include <errno.h>
#include <string.h>
#include <strings.h>

#include "base/environment.h"
#include "base/strv.h"
#include "client/command/advice.h"
#include "client/rpc/single_request.h"
#include "core/gpu/gpu_model_match.h"
#include "core/job/job_json.h"

#define OPERATORS "&|()[]"
#define CONSTRAINT_MAX 1024 /* bytes; it bounds the recursion */

/*
 * The value of an expression is a list of patterns (core/gpu/gpu_model_match.h), each of which
 * matches a GPU. NULL is the value of one that says nothing about this server's GPUs.
 */
struct parser {
    const struct inventory *inv;
    const char *at;
};

static size_t count_matching(const struct inventory *inv, const char *patterns)
{
    size_t count = 0;
    for (size_t i = 0; i < inv->gpu_count; i++)
        count += inv->gpus[i].pool == POOL_QUEUE && gpu_matches(&inv->gpus[i].gpu, patterns);
    return count;
}

static void add_if_installed(const struct parser *p, const char *pattern, char ***list)
{
    bool is_type = pattern[0] && !gpu_patterns_name_gpus(pattern); /* gpu2 is a node elsewhere */
    if (is_type && strv_count(*list) < GPU_MODEL_PATTERNS_MAX && count_matching(p->inv, pattern))
        strv_add(list, pattern);
}

/* A size or a form factor only narrows a model: alone, 32gb may well be a node's RAM. */
static bool names_model(const char *pattern)
{
    auto_free char *copy = text_dup(pattern);
    for (char *rest = copy, *token; (token = strsep(&rest, "-_ "));) {
        const char *unit = token + strspn(token, "0123456789");
        bool is_size = unit > token && (*unit == 'g' || *unit == 'G');
        bool is_variant = strncasecmp(token, "sxm", 3) == 0 || strncasecmp(token, "hbm", 3) == 0;
        if (strpbrk(token, "0123456789") && !is_size && !is_variant)
            return true;
    }
    return false;
}

/* In a100_80, the size lacks its unit. In a100_nvlink, only the start is in the model's name. */
static void add_start_of(const struct parser *p, const char *word, char ***list)
{
    auto_free char *start = text_fmt("%sgb", word);
    char *separator = NULL;
    do {
        if (names_model(start))
            add_if_installed(p, start, list);
        separator = NULL;
        for (char *c = start; (c = strpbrk(c, "-_")); c++)
            separator = c;
        if (separator)
            *separator = '\0';
    } while (separator && !*list);
}

/* Sites write a100, gpu_a100 or GPU_SKU:A100. A count, as in a100*2, is one of nodes. */
static char **parse_word(struct parser *p)
{
    char **list = NULL;
    size_t len = strcspn(p->at, OPERATORS);
    auto_free char *word = text_ndup(p->at, len);
    p->at += len;
    word[strcspn(word, "*")] = '\0';
    const char *name = strrchr(word, ':') ? strrchr(word, ':') + 1 : word;
    if (strncasecmp(name, "gpu_", 4) == 0 || strncasecmp(name, "gpu-", 4) == 0)
        name += 4;
    add_if_installed(p, name, &list);
    if (!list)
        add_start_of(p, name, &list);
    return list;
}

/* Takes both lists. A pattern matches if all of its tokens do, so joining two intersects them. */
static char **intersect(const struct parser *p, char **left, char **right)
{
    char **both = NULL;
    if (!left)
        return right;
    for (char **a = left; *a; a++)
        for (char **b = right; b && *b; b++) {
            auto_free char *joined = text_fmt("%s-%s", *a, *b);
            add_if_installed(p, joined, &both);
        }
    strv_free(right);
    if (!both)
        return left;
    strv_free(left);
    return both;
}

static char **unite(const struct parser *p, char **left, char **right)
{
    for (char **b = right; b && *b; b++)
        add_if_installed(p, *b, &left);
    strv_free(right);
    return left;
}

/* Slurm evaluates from left to right, without precedence. */
/* NOLINTNEXTLINE(misc-no-recursion): CONSTRAINT_MAX limits the depth */
static char **parse_expression(struct parser *p)
{
    char **list = NULL;
    bool is_alternative = false;
    while (*p->at) {
        char next = *p->at;
        p->at += strchr(OPERATORS, next) != NULL;
        if (next == ')' || next == ']')
            break;
        if (next == '&' || next == '|') {
            is_alternative = next == '|';
            continue;
        }
        char **term = next == '(' || next == '[' ? parse_expression(p) : parse_word(p);
        list = is_alternative ? unite(p, list, term) : intersect(p, list, term);
    }
    return list;
}

/* Returns a value for --gpu-type, or "". Caller frees. */
static char *types_of(const struct inventory *inv, const char *constraint)
{
    struct text types = TEXT_INIT;
    struct parser p = { inv, constraint };
    bool is_readable = strlen(constraint) <= CONSTRAINT_MAX && !strpbrk(constraint, "!~");
    char **list = is_readable ? parse_expression(&p) : NULL;
    for (char **pattern = list; pattern && *pattern; pattern++) {
        bool fits = types.len + 1 + strlen(*pattern) < REQUEST_GPU_TYPE_SIZE;
        if (fits && names_model(*pattern))
            text_addf(&types, "%s%s", types.len ? "," : "", *pattern);
    }
    strv_free(list);
    return text_take(&types);
}

/* Returns 1 if divvyd would refuse the job with these types, and says why in `e`. */
static int is_refused(struct client *c, const struct job_spec *spec, const char *types,
                      struct err *e)
{
    struct job_spec typed = *spec; /* borrows */
    auto_json json_t *estimate = NULL;
    text_fit(typed.request.gpu, sizeof typed.request.gpu, types);
    typed.hold = JOB_HOLD_NONE; /* an estimate takes none of these three */
    typed.dependency = NULL;
    typed.begin_wall_us = 0;
    auto_json json_t *body = job_spec_to_json(&typed, true);
    int r = client_post(c, "/v1/when", body, &estimate, e);
    if (r < 0 && !client_is_connected(c))
        return r;
    bool lacks_only_estimate = r == -EBUSY || r == -EAGAIN || r == -EIO;
    return r < 0 && !lacks_only_estimate;
}

static int select_models(struct client *c, struct job_spec *spec, const char *constraint,
                         struct err *e)
{
    AUTO(inventory) struct inventory inv = { .gpus = NULL };
    int r = client_inventory(c, &inv, e);
    if (r < 0)
        return r;
    auto_free char *types = types_of(&inv, constraint);
    if (!types[0]) {
        advice_print("--constraint=%.64s is ignored: it names no GPU model of this queue",
                     constraint);
        return 0;
    }
    bool narrows = count_matching(&inv, types) < count_matching(&inv, "");
    r = narrows ? is_refused(c, spec, types, e) : 0;
    if (r > 0)
        advice_print("--constraint=%.64s is ignored: %s", constraint, e->text);
    if (r == 0)
        text_fit(spec->request.gpu, sizeof spec->request.gpu, types);
    return r < 0 ? r : 0;
}

int gpu_constraint_apply(struct client *c, struct job_spec *spec, struct err *e)
{
    const char *constraint = environment_find(spec->env, "SLURM_JOB_CONSTRAINTS");
    if (!constraint || !spec->srun_tasks || client_has_backend(c))
        return 0;
    if (spec->request.kind == REQUEST_NOTHING)
        return 0;
    if (!spec->request.gpu[0])
        return select_models(c, spec, constraint, e);
    advice_print("--constraint=%.64s is ignored: the job already names a GPU type", constraint);
    return 0;
}
