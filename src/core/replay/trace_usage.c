#include "core/replay/trace_usage.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/macros.h"
#include "base/text.h"

#define BYTES_MIN (UINT64_C(1) << 20) /* a smaller number almost certainly lacks its unit */
#define BYTES_MAX 1e15

/* ---- the columns gpu_mem_used and gpu_load ---- */

static bool is_unknown(const char *word)
{
    static const char *const words[] = { "", "-", "n/a", "#n/a", "na", "nan", "none", "null" };
    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (strcasecmp(word, words[i]) == 0)
            return true;
    return false;
}

/* Converts a decimal comma. In 6,144 it may separate thousands, so that one stays. */
static char *with_decimal_point(const char *word)
{
    char *copy = text_dup(word), *comma = strchr(copy, ',');
    if (comma && (strspn(comma + 1, "0123456789") != 3 || strcasestr(comma, "e+")))
        *comma = '.';
    return copy;
}

/* Spreadsheets save a large number of bytes as 1.28849E+10. */
static bool parse_memory(const char *cell, uint64_t *ret_bytes)
{
    auto_free char *word = with_decimal_point(cell);
    char *end;
    uint64_t bytes = 0;
    double n = strtod(word, &end);
    if (isdigit((unsigned char)word[0]) && !*end && n <= BYTES_MAX)
        bytes = (uint64_t)n;
    else if (text_parse_size(word, "", &bytes, NULL) < 0)
        return false;
    if (n > 0 && bytes < BYTES_MIN)
        return false;
    *ret_bytes = bytes;
    return true;
}

static bool parse_load(struct usage_reader *r, const struct usage_cells *c, struct trace_usage *ret)
{
    auto_free char *word = with_decimal_point(c->gpu_load);
    char *end;
    double n = strtod(word, &end);
    end += strspn(end, " \xc2\xa0\xe2\x80\xaf"); /* also the two no-break spaces */
    if (!isdigit((unsigned char)word[0]) || (*end && !text_same(end, "%")) || n > 100)
        return false;
    if (*end || n > 1)
        r->percent = true;
    else if (n > 0 && n < 1 && !r->fraction_line)
        r->fraction_line = c->line;
    ret->load_known = true;
    ret->load_percent = (uint8_t)lrint(n);
    return true;
}

static void count_unread(struct trace *t, unsigned line, const char *column, const char *word,
                         const char *remedy)
{
    if (t->unread_usage++)
        return;
    auto_free char *why = text_fmt("line %u: %s '%.40s' %s", line, column, word, remedy);
    text_make_printable(why);
    text_fit(t->unread_why, sizeof t->unread_why, why);
}

/* Loads of at most 1 may be percentages of idle jobs, or fractions of busy ones. */
static void drop_fractions(const struct usage_reader *r, struct trace *t)
{
    for (size_t i = 0; i < t->count; i++) {
        if (!t->jobs[i].used.load_known)
            continue;
        t->jobs[i].used.load_known = false;
        if (!t->unread_usage++)
            (void)snprintf(t->unread_why, sizeof t->unread_why, /* always fits */
                           "line %u: gpu_load looks like a fraction; write it like 12%%",
                           r->fraction_line);
    }
}

/* ---- Slurm's steps ---- */

/*
 * Slurm adds up the utilization of a task's GPUs, so the value is only an upper bound for each. It
 * reports 0 where it cannot measure: on MIG slices, and in a step that used no GPU.
 */
static void raise_to_step(const char *tres, struct trace_job *job)
{
    auto_free char *words = text_dup(tres);
    char *save = NULL;
    uint64_t bytes = 0, load = 0;
    bool has_load = false;
    for (char *w = strtok_r(words, ",", &save); w; w = strtok_r(NULL, ",", &save)) {
        if (text_starts(w, "gres/gpumem=") && text_parse_size(w + 12, "", &bytes, NULL) < 0)
            bytes = 0;
        if (text_starts(w, "gres/gpuutil="))
            has_load = text_parse_u64(w + 13, 0, UINT32_MAX, "", &load, NULL) == 0;
    }
    struct trace_usage *u = &job->used;
    u->gpu_mem_bytes = bytes > u->gpu_mem_bytes ? bytes : u->gpu_mem_bytes;
    if (!bytes || !has_load || job->request.kind == REQUEST_SLICES)
        return;
    u->load_known = u->load_is_peak = true;
    if (load > u->load_percent)
        u->load_percent = (uint8_t)(load < 100 ? load : 100);
}

static void apply_tres(const struct usage_cells *c, struct trace_job *job)
{
    raise_to_step(c->tres_max, job);
    raise_to_step(c->tres_total, job);
}

static bool apply_step(const struct usage_reader *r, const struct usage_cells *c, struct trace *t)
{
    auto_free char *id = text_fmt("%.*s", (int)strcspn(c->id, "."), c->id);
    uintptr_t at = (uintptr_t)map_get_name(&r->jobs_by_id, id);
    if (at)
        apply_tres(c, &t->jobs[at - 1]);
    return at;
}

/* ---- rows ---- */

void trace_usage_add_job(struct usage_reader *r, const struct usage_cells *c, bool added,
                         struct trace *t)
{
    if (!added) {
        (void)map_remove_name(&r->jobs_by_id, c->id); /* its steps are not an earlier run's */
        return;
    }
    struct trace_job *job = &t->jobs[t->count - 1];
    map_put_name(&r->jobs_by_id, c->id, (void *)(uintptr_t)t->count);
    if (!is_unknown(c->gpu_mem_used) && !parse_memory(c->gpu_mem_used, &job->used.gpu_mem_bytes))
        count_unread(t, c->line, "gpu_mem_used", c->gpu_mem_used,
                     "is not a size; write it like 6G, or in bytes without separators");
    if (!is_unknown(c->gpu_load) && !parse_load(r, c, &job->used))
        count_unread(t, c->line, "gpu_load", c->gpu_load, "is not between 0 and 100%");
    apply_tres(c, job);
}

void trace_usage_add_step(struct usage_reader *r, const struct usage_cells *c, struct trace *t)
{
    if ((!c->tres_max[0] && !c->tres_total[0]) || apply_step(r, c, t) || !c->id[0])
        return;
    ARRAY_ROOM(r->early_steps, r->early_alloc, r->early_count + 1);
    r->early_steps[r->early_count++] = *c;
}

void trace_usage_finish(struct usage_reader *r, struct trace *t)
{
    if (r->fraction_line && !r->percent)
        drop_fractions(r, t);
    for (size_t i = 0; i < r->early_count; i++)
        (void)apply_step(r, &r->early_steps[i], t); /* its job may have been skipped */
    map_done(&r->jobs_by_id);
    free(r->early_steps);
}
