#include "slurm/client/gpu_gres.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/macros.h"
#include "base/cleanup.h"

#define GIB_SHIFT 30
#define UNITS_PER_GPU 8.0

/* A cluster may have whole GPUs of both kinds. Only Divvy's can be chosen by their memory. */
static const char *whole_gpu_gres(const struct request *r, const char *site)
{
    static const char whole[] = "mig:whole:";
    bool only_choice = request_memory_bytes(r) || !strstr(site, "gpu:");
    for (const char *at = site; (at = strstr(at, whole)); at++)
        if (only_choice || strtoul(at + strlen(whole), NULL, 10) >= r->count)
            return "mig:whole";
    return "gpu";
}

int slurm_gres_add_request(struct text *t, const struct request *r, const char *site, struct err *e)
{
    uint64_t mem_bytes = request_memory_bytes(r);
    if (mem_bytes && !strstr(site, "vram:"))
        return err_set(
            e, -EINVAL,
            "--gpu-mem is not enabled on this cluster; use --slice or --gpus, or ask the "
            "administrator for 'divvy slurm conf --diff --all-requests'");
    if (r->kind == REQUEST_SLICES)
        text_addf(t, "mig:%s:%u", r->profile, r->count);
    if (r->kind == REQUEST_GPUS)
        text_addf(t, "%s:%u%s", whole_gpu_gres(r, site), r->count, mem_bytes ? "," : "");
    if (mem_bytes)
        text_addf(t, "vram:%" PRIu64, ((mem_bytes - 1) >> GIB_SHIFT) + 1);
    return 0;
}

struct entry {
    const char *name, *type; /* type "": none */
    uint32_t count;
};

/* Splits the next entry of *list in place. Returns false at the end. */
static bool next_entry(char **list, struct entry *ret)
{
    char *rest = strsep(list, ",");
    if (!rest)
        return false;
    rest += text_starts(rest, "gres:") || text_starts(rest, "gres/") ? strlen("gres/") : 0;
    *ret = (struct entry){ .name = strsep(&rest, ":="), .type = "", .count = 1 };
    for (const char *part; (part = strsep(&rest, ":="));)
        if (text_parse_u32(part, 0, UINT32_MAX, "count", &ret->count, NULL) < 0)
            ret->type = part;
    return true;
}

struct request slurm_gres_to_request(const char *list)
{
    struct request r = { .kind = REQUEST_NOTHING, .count = 1 };
    auto_free char *copy = strndup(list, strcspn(list, " "));
    uint64_t mem_bytes = 0;
    struct entry g;
    for (char *rest = copy; next_entry(&rest, &g);) {
        bool mig = text_same(g.name, "mig");
        if (text_same(g.name, "vram"))
            mem_bytes = (uint64_t)g.count << GIB_SHIFT;
        if (!g.count || !(mig || text_same(g.name, "gpu")) || (r.profile[0] && !g.type[0]))
            continue;
        bool slice = mig ? !text_same(g.type, "whole") : strstr(g.type, "g.") != NULL;
        r = (struct request){ .kind = slice ? REQUEST_SLICES : REQUEST_GPUS,
                              .count = MIN_OF(g.count, REQUEST_TASKS_MAX) };
        if (slice) /* TRES omit the profile */
            text_fit(r.profile, sizeof r.profile, g.type[0] ? g.type : "mig");
        text_make_printable(r.profile);
    }
    if (r.kind == REQUEST_GPUS)
        r.mem_min_bytes = mem_bytes;
    else if (mem_bytes)
        r = (struct request){ .kind = REQUEST_BY_SIZE, .count = 1, .mem_bytes = mem_bytes };
    return r;
}

double slurm_tres_gpus(const char *list)
{
    auto_free char *copy = text_dup(list);
    double gpus = 0;
    struct entry g;
    for (char *rest = copy; next_entry(&rest, &g);) {
        if (!g.type[0] && text_same(g.name, "gpu")) /* a type repeats a part of the total */
            gpus += g.count;
        if (!g.type[0] && text_same(g.name, "unit"))
            gpus += g.count / UNITS_PER_GPU;
    }
    return gpus;
}
