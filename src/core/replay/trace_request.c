#include "core/replay/trace_request.h"

#include <errno.h>
#include <string.h>

#include "base/text.h"
#include "core/replay/request_options.h"

/* Rejects sizes below 1 MiB: "40" almost certainly lacks its unit. */
static int read_size(const struct columns *c, const char *what, const char *word, uint64_t *ret,
                     struct err *e)
{
    if (word[0] && text_parse_size(word, what, ret, NULL) < 0)
        return columns_fail(c, what, word, "size", e);
    if (word[0] && *ret && *ret < UINT64_C(1) << 20)
        return err_set(e, -EINVAL, "%s:%u: %s: %.40s needs a unit, as in 40G", c->file, c->line,
                       what, word);
    return 0;
}

static int read_cpus_and_memory(const struct columns *c, struct trace_job *job, struct err *e)
{
    const char *memory = c->cells[COL_MEMORY], *cpus = c->cells[COL_CPUS];
    uint64_t milli = 0;
    if (c->has[COL_TRES] && !c->sources[COL_MEMORY].mapped && !c->sources[COL_CPUS].mapped) {
        trace_parse_tres_cpu_mem(c->cells[COL_TRES], job);
        return 0;
    }
    int r = read_size(c, "memory", memory, &job->mem_bytes, e);
    if (r < 0)
        return r;
    if (cpus[0] && !trace_parse_cpus(cpus, &milli))
        return columns_fail(c, "cpus", cpus, "number", e);
    job->cpu_milli = (uint32_t)milli;
    return 0;
}

/* Tables from other tools may use these column names differently, so other values are ignored. */
static void read_share_options(const struct columns *c, struct request *r)
{
    uint64_t max_bytes = 0;
    r->no_shim = text_same(c->cells[COL_NO_SHIM], "yes");
    r->mps = r->mem_bytes && text_same(c->cells[COL_MPS], "yes");
    if (r->mem_bytes && c->cells[COL_MEM_MAX][0] &&
        text_parse_size(c->cells[COL_MEM_MAX], "gpu_mem_max", &max_bytes, NULL) == 0 &&
        max_bytes >= r->mem_bytes)
        r->mem_max_bytes = max_bytes;
}

/* An empty cell is 1. Accepts "1.0" and "1.00E+00", as spreadsheets write a number. */
static bool parse_count(const char *cell, uint32_t *ret_count)
{
    auto_free char *word = text_dup(cell[0] ? cell : "1");
    char *exponent = strstr(word, "E+00");
    if (exponent && !exponent[4])
        *exponent = '\0';
    char *point = strchr(word, '.');
    if (point && strspn(point + 1, "0") == strlen(point + 1))
        *point = '\0';
    return text_parse_u32(word, 0, UINT32_MAX, "", ret_count, NULL) == 0;
}

static bool is_empty_or_zero(const char *word)
{
    return !word[strspn(word, "0.")];
}

static int read_part(const struct columns *c, uint32_t gpus, struct request *r, struct err *e)
{
    const char *compute = c->cells[COL_COMPUTE];
    *r = (struct request){ .kind = REQUEST_BY_SIZE, .count = 1 };
    int code = read_size(c, "gpu_mem", c->cells[COL_MEM], &r->mem_bytes, e);
    if (code < 0)
        return code;
    if (!is_empty_or_zero(compute) &&
        request_parse_fraction(compute, "gpu_compute", &r->compute_ppm, NULL) < 0)
        return columns_fail(c, "gpu_compute", compute, "fraction", e);
    if (gpus > 1 && (!r->compute_ppm || r->compute_ppm == PPM))
        *r = (struct request){ .kind = REQUEST_GPUS, .count = gpus, .mem_min_bytes = r->mem_bytes };
    else if (gpus > 1)
        r->count = gpus;
    return 0;
}

static int read_kind(const struct columns *c, struct request *r, struct err *e)
{
    const char *slice = c->cells[COL_SLICE];
    struct err why = ERR_INIT;
    uint32_t gpus = 1;
    bool counted = parse_count(c->cells[COL_GPUS], &gpus);
    *r = (struct request){ .kind = gpus ? REQUEST_GPUS : REQUEST_NOTHING, .count = gpus };
    if (slice[0] && request_parse_slice(slice, r, &why) < 0)
        return err_set(e, -EINVAL, "%s:%u: %.200s", c->file, c->line, why.text);
    if (slice[0] && gpus > 1 && !strchr(slice, ':'))
        r->count = gpus;
    if (slice[0])
        return 0;
    if (c->cells[COL_MEM][0] || !is_empty_or_zero(c->cells[COL_COMPUTE]))
        return read_part(c, gpus, r, e);
    return counted ? 0 : columns_fail(c, "gpus", c->cells[COL_GPUS], "number", e);
}

static bool takes_request_from_slurm(const struct columns *c)
{
    for (int field = COL_GPUS; field <= COL_COMPUTE; field++)
        if (c->sources[field].mapped && c->cells[field][0])
            return false;
    return c->has[COL_TRES] || (c->has[COL_GRES] && !c->has[COL_GPUS]);
}

/* Returns true if the job had a part of a GPU. */
static bool read_slurm_request(const struct columns *c, struct request *r)
{
    trace_parse_tres(c->cells[COL_TRES], r);
    if (r->kind == REQUEST_NOTHING) /* GPUs are a TRES only with AccountingStorageTRES */
        trace_parse_gres(c->cells[COL_GRES], r);
    return r->kind == REQUEST_NOTHING &&
           (trace_parse_shards(c->cells[COL_TRES], r) || trace_parse_shards(c->cells[COL_GRES], r));
}

int trace_read_request(const struct columns *c, struct trace_job *job, struct err *e)
{
    struct request *request = &job->request;
    struct err why = ERR_INIT;
    bool assumed = false;
    if (takes_request_from_slurm(c))
        assumed = read_slurm_request(c, request);
    else if (read_kind(c, request, e) < 0)
        return -EINVAL;
    read_share_options(c, request);
    if (request_options_parse(c->cells[COL_OPTIONS], request, &why) < 0)
        return err_set(e, -EINVAL, "%s:%u: %.200s", c->file, c->line, why.text);
    int r = read_cpus_and_memory(c, job, e);
    return r < 0 ? r : assumed;
}
