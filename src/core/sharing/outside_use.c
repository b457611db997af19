#include "core/sharing/outside_use.h"

#include "base/clock.h"
#include "base/macros.h"
#include "core/gpu/shared_gpu_capacity.h"
#include "core/sharing/usage_attribution.h"

#define LARGE_BYTES (UINT64_C(2) << 30)
#define LARGE_PARTS 10
/* The most memory that the driver itself uses on an empty slice, in any generation. */
#define SLICE_OWN_BYTES (UINT64_C(512) << 20)
/* A vGPU reserves a sixteenth of its memory, another for ECC, and a little more. */
#define VGPU_RESERVE_PARTS 8
#define BUSY_PERCENT 10
#define BUSY_US (30 * CLOCK_SECOND)
/* The GPU's load is an average, so it includes a job that has just ended. */
#define LOAD_LAG_US (2 * CLOCK_SECOND)

/* The process list, summed up. */
struct listing {
    uint64_t inside_bytes, tolerated_bytes, compute_bytes;
    bool has_inside, inside_unsized, computes;
    uint32_t compute_percent;
};

static uint64_t beyond(uint64_t bytes, uint64_t limit)
{
    return bytes > limit ? bytes - limit : 0;
}

static uint64_t listed_bytes(const struct gpu_process *p)
{
    return p->mem_bytes == UINT64_MAX ? 0 : p->mem_bytes;
}

bool outside_is_large(uint64_t bytes, uint64_t gpu_bytes)
{
    return bytes > LARGE_BYTES && bytes > gpu_bytes / LARGE_PARTS;
}

uint64_t outside_gpu_used_bytes(const struct gpu *c)
{
    uint64_t sum = 0, reserved = 0;
    for (size_t i = 0; i < c->process_count; i++)
        sum += listed_bytes(&c->processes[i]);
    if (!(c->known & KNOWN_MEMORY) || gpu_memory_is_ram(c))
        return sum;
    if (telemetry_get(&c->meters, TELEMETRY_MEM_RESERVED_BYTES, &reserved))
        return c->mem_used_bytes;
    /* Older drivers count their reserve as used. */
    return MAX_OF(sum, beyond(c->mem_used_bytes, c->gpu_model.reserved_bytes));
}

bool outside_gpu_is_explained(const struct gpu *c)
{
    enum : uint64_t { LESS_THAN_A_CONTEXT_BYTES = 200 << 20 };
    uint64_t listed = 0;
    if (gpu_memory_attributable(c))
        return true;
    if (gpu_memory_is_ram(c) || !(c->known & KNOWN_PROCESSES) || !(c->known & KNOWN_MEMORY))
        return false;
    for (size_t i = 0; i < c->process_count; i++)
        listed += c->processes[i].mem_bytes == UINT64_MAX ? 0 : c->processes[i].mem_bytes;
    return outside_gpu_used_bytes(c) <= listed + LESS_THAN_A_CONTEXT_BYTES;
}

uint64_t outside_gpu_free_bytes(const struct gpu *c)
{
    uint64_t reserved = 0;
    if (!(c->known & KNOWN_MEMORY))
        return 0;
    if (!telemetry_get(&c->meters, TELEMETRY_MEM_RESERVED_BYTES, &reserved))
        reserved = c->gpu_model.reserved_bytes;
    return beyond(c->mem_total_bytes, outside_gpu_used_bytes(c) + reserved);
}

/* The older memory query, which is used for all slices, counts a vGPU's reserve as used. */
static uint64_t vgpu_reserve_bytes(const struct gpu *c, uint64_t total_bytes)
{
    return c->vgpu_guest ? total_bytes / VGPU_RESERVE_PARTS : 0;
}

static uint64_t reserve_in_used_bytes(const struct gpu *c)
{
    uint64_t reserved = 0;
    if (telemetry_get(&c->meters, TELEMETRY_MEM_RESERVED_BYTES, &reserved))
        return 0;
    return beyond(vgpu_reserve_bytes(c, c->mem_total_bytes), c->gpu_model.reserved_bytes);
}

uint64_t outside_slice_unlisted_bytes(const struct gpu *c, const struct slice *s)
{
    uint64_t own_bytes = SLICE_OWN_BYTES + vgpu_reserve_bytes(c, s->mem_total_bytes);
    if (!s->mem_known || gpu_memory_is_ram(c) || s->mem_used_bytes <= own_bytes)
        return 0;
    for (size_t i = 0; i < c->process_count; i++)
        if (c->processes[i].gi == s->gi || c->processes[i].gi == NOT_AN_INSTANCE)
            return 0;
    return s->mem_used_bytes;
}

/* An MPS server is tolerated, but the driver gives it the load of its clients. */
static bool serves_outside_client(const struct gpu *c, const enum outside_role *roles,
                                  const struct gpu_process *server)
{
    for (size_t i = 0; process_is_mps_server(server) && i < c->process_count; i++) {
        const struct gpu_process *p = &c->processes[i];
        if (roles[i] == ROLE_COMPUTE && p->mps && p->uid == server->uid)
            return true;
    }
    return false;
}

static struct listing read_list(const struct gpu *c, const enum outside_role *roles)
{
    struct listing l = {};
    for (size_t i = 0; i < c->process_count; i++) {
        const struct gpu_process *p = &c->processes[i];
        if (roles[i] == ROLE_INSIDE) {
            l.inside_bytes += listed_bytes(p);
            l.has_inside = true;
            l.inside_unsized |= p->mem_bytes == UINT64_MAX;
        } else if (roles[i] == ROLE_TOLERATED) {
            l.tolerated_bytes += listed_bytes(p);
            if (p->load_known && serves_outside_client(c, roles, p))
                l.compute_percent += p->load_percent;
        } else {
            l.compute_bytes += listed_bytes(p);
            l.compute_percent += p->load_known ? p->load_percent : 0;
            l.computes = true;
        }
    }
    return l;
}

/* The list has no managed memory, and may lack the jobs' processes. */
static bool unlisted_may_be_inside(const struct gpu *c, const struct outside_sample *s,
                                   const struct listing *l)
{
    if (s->owns_unlisted || l->inside_unsized)
        return true;
    if (!s->has_jobs || s->jobs_exited)
        return false;
    return gpu_memory_attributable(c) || !l->has_inside;
}

static void update_unlisted(struct outside_use *u, const struct gpu *c,
                            const struct outside_sample *s, const struct listing *l)
{
    uint64_t listed = l->inside_bytes + l->tolerated_bytes + l->compute_bytes;
    uint64_t unexplained = beyond(outside_gpu_used_bytes(c), listed);
    if (unlisted_may_be_inside(c, s, l)) {
        u->unlisted_bytes = MIN_OF(u->unlisted_bytes, unexplained);
        u->unexplained_bytes = u->unlisted_bytes;
        return;
    }
    /*
     * A process that exits between the driver's two answers looks like unlisted memory, so a rise
     * must last for two snapshots. That of a process without a size is expected, and after a job
     * the next one would start before the second snapshot.
     */
    bool at_once = !u->sampled_us || s->jobs_exited || (l->computes && !l->compute_bytes);
    u->unlisted_bytes = at_once ? unexplained : MIN_OF(unexplained, u->unexplained_bytes);
    u->unexplained_bytes = unexplained;
}

/* The GPU's own figure counts only once no job can have contributed to it. */
static uint32_t outside_load_percent(const struct outside_use *u, const struct gpu *c,
                                     const struct listing *l, int64_t now_us)
{
    if (u->held_us && now_us - u->held_us <= LOAD_LAG_US)
        return l->compute_percent;
    return c->known & KNOWN_LOAD ? c->load_percent : l->compute_percent;
}

static void update_busy(struct outside_use *u, const struct gpu *c, const struct outside_sample *s,
                        const struct listing *l)
{
    if (s->has_jobs || s->owns_unlisted)
        u->held_us = s->now_us;
    if (!l->computes && !u->large) /* an idle GPU can report full load */
        u->busy_us = 0;
    else if (outside_load_percent(u, c, l, s->now_us) >= BUSY_PERCENT)
        u->busy_us = s->now_us;
    u->busy = u->busy_us && s->now_us - u->busy_us < BUSY_US;
}

void outside_use_update(struct outside_use *u, const struct gpu *c, const struct outside_sample *s)
{
    struct listing l = read_list(c, s->roles);
    update_unlisted(u, c, s, &l);
    u->bytes = l.tolerated_bytes + l.compute_bytes + u->unlisted_bytes;
    u->computes = l.computes;
    if (!u->large)
        u->large_since_us = s->now_us;
    uint64_t foreign_bytes = l.compute_bytes + beyond(u->unlisted_bytes, reserve_in_used_bytes(c));
    u->large = outside_is_large(foreign_bytes, c->mem_total_bytes);
    update_busy(u, c, s, &l);
    u->sampled_us = s->now_us;
}

enum outside_verdict outside_verdict(const struct outside_use *u)
{
    if (u->busy)
        return OUTSIDE_WORKS;
    if (u->large)
        return OUTSIDE_LEAVES_MEMORY;
    return OUTSIDE_LEAVES_GPU;
}

bool outside_leaves_gpu(const struct outside_use *u, const struct gpu *c)
{
    if (u->computes && sharing_is_exclusive(c))
        return false;
    return outside_verdict(u) == OUTSIDE_LEAVES_GPU;
}
