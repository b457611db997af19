#include "core/sharing/usage_attribution.h"

#include <string.h>

/* An empty MIG instance reports some memory as used. More than this indicates a process. */
#define EMPTY_SLICE_BYTES (UINT64_C(256) << 20)

/* The processes on one allocation. */
struct census {
    size_t all, own, intruders;
    size_t unresolved, mps_servers; /* either may be doing the job's work */
    bool mem_missing, load_missing; /* for one of the job's own */
    uint64_t mem_bytes, load_percent;
    uint64_t presumed_bytes;
};

bool process_is_resolved(const struct gpu_process *p)
{
    return p->start_ticks != 0;
}

bool process_is_mps_server(const struct gpu_process *p)
{
    return strcmp(p->name, "nvidia-cuda-mps") == 0; /* the kernel keeps 15 characters */
}

static struct census take_census(const struct gpu *c, const uint64_t *owners,
                                 const struct allocation *part, uint64_t job_id)
{
    struct census n = { .all = 0 };
    for (size_t i = 0; i < c->process_count; i++) {
        const struct gpu_process *p = &c->processes[i];
        /* The oldest version of the process list names no instances. */
        if (part->kind == ALLOCATION_SLICE && p->gi != part->gi && p->gi != NOT_AN_INSTANCE)
            continue;
        n.all++;
        n.mps_servers += process_is_mps_server(p);
        n.unresolved += !owners[i] && !process_is_resolved(p);
        if (!owners[i] && !process_is_resolved(p) && p->ownership == OWNERSHIP_UNKNOWN &&
            p->mem_bytes != UINT64_MAX)
            n.presumed_bytes += p->mem_bytes;
        n.intruders += owners[i] != job_id && p->ownership == OWNERSHIP_UNMANAGED;
        if (owners[i] != job_id)
            continue;
        n.own++;
        n.mem_missing |= p->mem_bytes == UINT64_MAX;
        n.mem_bytes += p->mem_bytes == UINT64_MAX ? 0 : p->mem_bytes;
        n.load_missing |= !p->load_known;
        n.load_percent += p->load_percent;
    }
    return n;
}

/* With an empty process list, this shows that the driver hides processes. */
static bool shows_use(const struct gpu *c, const struct slice *s)
{
    if (!s)
        return c->known & KNOWN_LOAD && c->load_percent > 0;
    return (s->load_known && s->load_percent > 0) ||
           (s->mem_known && s->mem_used_bytes > EMPTY_SLICE_BYTES);
}

static void attribute_share_load(const struct gpu *c, const struct census *n, struct attribution *a)
{
    bool alone = n->own && n->own == n->all;
    if (!(c->known & KNOWN_LOAD))
        return;
    if (alone || c->load_percent == 0) {
        a->load_known = true;
        a->load_percent = c->load_percent;
    } else if (a->presence != PRESENCE_UNKNOWN && !n->load_missing && !n->unresolved &&
               !n->mps_servers) {
        a->load_known = true;
        a->load_percent = n->load_percent < 100 ? (uint32_t)n->load_percent : 100;
    }
}

/* The driver has no load for the processes on a slice. */
static void attribute_own_load(const struct gpu *c, const struct census *n, struct attribution *a)
{
    struct attribution own = *a;
    if (n->intruders && a->load_percent) {
        own.load_known = false;
        if (!c->mig_now)
            attribute_share_load(c, n, &own);
    }
    a->own_load_known = own.load_known;
    a->own_load_percent = own.load_percent;
}

struct attribution attribution_of(const struct gpu *c, const uint64_t *owners,
                                  const struct allocation *part, uint64_t job_id)
{
    const struct slice *s =
        part->kind == ALLOCATION_SLICE ? gpu_slice(c, part->gi, part->ci) : NULL;
    bool listed = owners && c->known & KNOWN_PROCESSES;
    struct census n = listed ? take_census(c, owners, part, job_id) : (struct census){ .all = 0 };
    struct attribution a = { .mem_bytes = n.mem_bytes };
    a.presumed_bytes = part->kind == ALLOCATION_SLICE ? n.presumed_bytes : 0;
    if (n.own)
        a.presence = PRESENCE_SOME;
    else if (listed && !n.unresolved && !n.mps_servers && (n.all || !shows_use(c, s)))
        a.presence = PRESENCE_NONE;
    a.mem_known = a.presence != PRESENCE_UNKNOWN && !n.mem_missing;
    if (part->kind == ALLOCATION_SHARE) {
        attribute_share_load(c, &n, &a);
    } else if (part->kind == ALLOCATION_GPU) {
        a.load_known = c->known & KNOWN_LOAD;
        a.load_percent = c->load_percent;
    } else if (s) {
        a.load_known = s->load_known;
        a.load_percent = s->load_percent;
    }
    attribute_own_load(c, &n, &a);
    return a;
}
