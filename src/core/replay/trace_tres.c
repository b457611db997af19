/* Parser for Slurm TRES strings: "billing=8,cpu=8,gres/gpu:a100=2,gres/gpu=2,mem=64G". */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "core/gpu/gpu_model_match.h"
#include "core/gpu/gres_list.h"
#include "core/gpu/mig_gres_type.h"
#include "core/replay/trace.h"

#define GPU_PLUGIN_ID "7696487" /* some Slurm databases have it in place of "gpu" */

/*
 * Parses a GRES type such as "a100", "2g.20gb" or "a100_mig_2g.20gb". Returns false if it is
 * unusable.
 */
static bool read_type(const char *type, struct request *r)
{
    const char *end = type + strlen(type), *profile = gres_type_profile(type, end);
    const char *gpu = gres_type_model_end(type, profile);
    struct request one = *r;
    if (profile < end && request_parse_slice(profile, &one, NULL) < 0)
        return false;
    if (profile == end)
        one.kind = REQUEST_GPUS;
    (void)snprintf(one.gpu, sizeof one.gpu, "%.*s", (int)(gpu - type), type); /* may truncate */
    if ((size_t)(gpu - type) >= sizeof one.gpu ||
        gpu_model_patterns_check(one.gpu, "card", NULL) < 0)
        one.gpu[0] = '\0';
    *r = one;
    return true;
}

/*
 * `type` may be NULL. gres/gpu=3 is the sum of gres/gpu:a40=2 and gres/gpu:h200=1, but a site need
 * not track every type. A mix of models becomes a request for any model; a mix of profiles takes
 * the last profile.
 */
static void add_gpus(bool mig, const char *type, uint32_t count, struct request *typed,
                     uint32_t *total)
{
    struct request one = { .kind = REQUEST_NOTHING };
    if (!type || !read_type(type, &one)) {
        *total = !mig && count > *total ? count : *total;
        return;
    }
    bool adds = typed->kind == one.kind;
    if (adds && !text_same(typed->gpu, one.gpu))
        one.gpu[0] = '\0';
    one.count = count + (adds ? typed->count : 0);
    *typed = one;
}

static void apply_total(uint32_t total, struct request *r)
{
    if (r->kind != REQUEST_SLICES && total > r->count)
        *r = (struct request){ .kind = REQUEST_GPUS, .count = total };
}

static void add_entry(bool mig, const struct gres_entry *g, struct request *typed, uint32_t *total)
{
    auto_free char *type = text_fmt("%.*s", gres_span_len(g->type), g->type.s);
    add_gpus(mig, type[0] ? type : NULL, g->count < UINT32_MAX ? (uint32_t)g->count : UINT32_MAX,
             typed, total);
}

void trace_parse_tres(const char *tres, struct request *r)
{
    struct gres_entry g;
    uint32_t total = 0;
    *r = (struct request){ .kind = REQUEST_NOTHING };
    for (const char *at = tres; gres_next(&at, &g);) {
        auto_free char *name = text_fmt("%.*s", gres_span_len(g.name), g.name.s);
        bool mig = text_starts(name, "mig");
        bool gpu = text_starts(name, "gpu") && !strstr(name, "mem") && !strstr(name, "util");
        if (g.prefixed && gres_span_len(g.count_text) && (mig || gpu))
            add_entry(mig, &g, r, &total);
    }
    apply_total(total, r);
}

void trace_parse_gres(const char *gres, struct request *r)
{
    struct gres_entry g;
    uint32_t total = 0;
    *r = (struct request){ .kind = REQUEST_NOTHING };
    for (const char *at = gres; gres_next(&at, &g);) {
        if (text_starts(g.name.s, "PER_") && *g.name.end == ':') /* "PER_NODE:gpu:2" */
            at = g.name.end + 1;
        else if (gres_span_is(g.name, "gpu") || gres_span_is(g.name, GPU_PLUGIN_ID))
            add_entry(false, &g, r, &total);
    }
    apply_total(total, r);
}

bool trace_parse_shards(const char *list, struct request *r)
{
    struct gres_entry g;
    for (const char *at = list; gres_next(&at, &g);) {
        bool mps = gres_span_is(g.name, "mps");
        if ((!mps && !gres_span_is(g.name, "shard")) || !g.count)
            continue;
        uint64_t per_gpu = mps ? TRACE_MPS_PER_GPU : TRACE_SHARDS_PER_GPU;
        uint64_t units = g.count < per_gpu ? g.count : per_gpu; /* Slurm keeps them on one GPU */
        *r = (struct request){ .kind = REQUEST_BY_SIZE,
                               .count = 1,
                               .compute_ppm = (uint32_t)(units * PPM / per_gpu) };
        return true;
    }
    return false;
}

bool trace_parse_cpus(const char *word, uint64_t *ret_milli)
{
    char *end;
    double n = strtod(word, &end);
    if (end == word || *end || !(n >= 0) || n * 1000 > JOB_CPU_MILLI_MAX)
        return false;
    *ret_milli = (uint64_t)(n * 1000 + 0.5);
    return true;
}

void trace_parse_tres_cpu_mem(const char *tres, struct trace_job *job)
{
    auto_free char *words = text_dup(tres);
    char *save = NULL;
    uint64_t mem = 0, milli = 0;
    uint32_t tasks = request_tasks(&job->request);
    for (char *w = strtok_r(words, ",", &save); w; w = strtok_r(NULL, ",", &save)) {
        if (text_starts(w, "cpu=") && !trace_parse_cpus(w + 4, &milli))
            milli = 0;
        if (text_starts(w, "mem=") && text_parse_size(w + 4, "mem", &mem, NULL) < 0)
            mem = 0;
    }
    job->mem_bytes = mem / (tasks ? tasks : 1);
    job->cpu_milli = (uint32_t)(milli / (tasks ? tasks : 1));
}
