/* Reads a paused job's processes from a snapshot, and measures the room for it on its GPU and in RAM. */
#include <errno.h>

#include "base/macros.h"
#include "core/gpu/shared_gpu_capacity.h"
#include "core/sched/node/ram_growth.h"
#include "core/sharing/usage_attribution.h"
#include "daemon/jobs/stuck.h"
#include "daemon/pauses/internal.h"
#include "daemon/users/users.h"

/* A share that only polling enforces may be exceeded by this much. */
#define TOLERATED_BYTES (UINT64_C(256) << 20)

static const struct gpu_record *gpu_of(const struct job *j)
{
    return gpus_find(j->daemon, off_gpu_home(j)->gpu_uuid);
}

static const struct inventory_gpu *inventory_of(const struct job *j)
{
    return inventory_gpu_by_uuid(gpus_current_inventory(j->daemon), off_gpu_home(j)->gpu_uuid);
}

const struct gpu_record *room_fresh_gpu(const struct job *j)
{
    const struct gpu_record *m = gpu_of(j);
    bool is_known = m && m->present && m->owners && gpus_is_working(m) && !m->changing;
    return is_known && m->last_boot_us > j->attempt->pause->changed_boot_us ? m : NULL;
}

bool room_has_own_process(const struct job *j, const struct gpu_record *m)
{
    for (size_t i = 0; i < m->last.process_count; i++)
        if (m->owners[i] == j->id)
            return true;
    return false;
}

/* ---- on the GPU ---- */

static bool is_own_share(const struct job *j, const struct inventory_share *s)
{
    return s->holder.kind == HOLDER_JOB && s->holder.job_id == j->id;
}

/* The room without the job's own processes. */
static struct pause_room measure(const struct job *j, const struct gpu_record *m)
{
    const struct inventory_gpu *c = inventory_of(j);
    struct pause_room room = { .free_bytes = outside_gpu_free_bytes(&m->last),
                               .is_empty = outside_gpu_is_explained(&m->last) };
    for (size_t i = 0; i < m->last.process_count; i++)
        room.is_empty = room.is_empty && m->owners && m->owners[i] == j->id;
    for (size_t i = 0; c && i < c->share_count; i++) {
        const struct inventory_share *s = &c->shares[i];
        uint64_t used_bytes = s->used_bytes == SHARE_USED_UNKNOWN ? 0 : s->used_bytes;
        if (s->holder.kind != HOLDER_NOBODY && !is_own_share(j, s) && used_bytes < s->mem_bytes)
            room.promised_bytes += s->mem_bytes - used_bytes;
    }
    return room;
}

bool room_suffices(const struct job *j, const struct gpu_record *m)
{
    struct pause_room room = measure(j, m);
    return !m->last.mig_now && pause_has_room(&room, j->attempt->pause->request.gpu_bytes);
}

/* Work outside the queue is named first, since other jobs keep to their shares. */
static size_t find_worst_process(const struct gpu_record *m)
{
    size_t worst = 0;
    for (size_t i = 1; i < m->last.process_count; i++) {
        bool is_larger = m->last.processes[i].mem_bytes > m->last.processes[worst].mem_bytes;
        if (!m->owners[i] == !m->owners[worst] ? is_larger : !m->owners[i])
            worst = i;
    }
    return worst;
}

struct reason_clause room_shortage(const struct job *j)
{
    const struct gpu_record *m = gpu_of(j);
    struct reason_clause c = { .code = REASON_PAUSE_NO_ROOM,
                               .gpu = off_gpu_home(j)->ordinal,
                               .requested = j->attempt->pause->request.gpu_bytes };
    if (!m || !m->owners || !m->last.process_count)
        return c;
    struct pause_room room = measure(j, m);
    size_t worst = find_worst_process(m);
    const struct gpu_process *p = &m->last.processes[worst];
    c.requested = pause_needed_bytes(&room, c.requested);
    c.count = (uint64_t)p->pid;
    c.job = m->owners[worst];
    c.used = p->mem_bytes == UINT64_MAX ? 0 : p->mem_bytes;
    text_fit(c.user, sizeof c.user, p->uid == (uid_t)-1 ? "" : user_name(j->daemon, p->uid));
    return c;
}

/* Work outside the queue holds nothing here, because room_suffices counts its memory. */
static bool stays(const struct daemon *d, const struct holder *h, bool unless_ending)
{
    const struct job *j = h->kind == HOLDER_JOB ? jobs_find(d, h->job_id) : NULL;
    if (!j)
        return h->kind == HOLDER_LEASE;
    return !unless_ending || j->state != JOB_ENDING || job_is_stuck(j);
}

bool room_is_unheld(const struct job *j, bool after_ending_jobs)
{
    const struct inventory_gpu *c = inventory_of(j);
    const struct placement_item *home = off_gpu_home(j);
    uint64_t held_bytes = 0;
    if (!c || c->gpu.health != GPU_OK || c->gpu.mig_now || c->changing ||
        stays(j->daemon, &c->holder, after_ending_jobs))
        return false;
    for (size_t i = 0; i < c->share_count; i++)
        if (stays(j->daemon, &c->shares[i].holder, after_ending_jobs))
            held_bytes += c->shares[i].mem_bytes;
    if (home->kind == ALLOCATION_GPU)
        return !held_bytes;
    return held_bytes + home->mem_bytes <= sharing_capacity_bytes(&c->gpu);
}

/* ---- in RAM ---- */

/* The RAM of the jobs that are leaving for the same one. */
static uint64_t fellows_ram_bytes(const struct job *j)
{
    uint64_t bytes = j->needs_mem_bytes, for_job = j->attempt->pause->stop.for_job;
    for (size_t i = 0; job_is_paused_for_other(j) && i < jobs_active_count(j->daemon); i++) {
        const struct job *other = jobs_active(j->daemon, i);
        if (other != j && job_is_paused_for_other(other) && !job_is_away(other) &&
            other->attempt->pause->stop.for_job == for_job)
            bytes += other->needs_mem_bytes;
    }
    return bytes;
}

/* Its own RAM and what no job has, less what the waiting job needs. 0: the node's RAM is not counted. */
static uint64_t ram_max_bytes(const struct job *j)
{
    struct daemon *d = j->daemon;
    struct daemon_view node = {};
    node_view(d, &node);
    if (!node.mem_bytes)
        return 0;
    uint64_t for_job = job_is_paused_for_other(j) ? j->attempt->pause->stop.for_job : 0;
    uint64_t waiting_bytes = sched_ram_least_bytes(d->sched, gpus_cached_inventory(d), for_job);
    double own = (double)j->needs_mem_bytes, all = (double)fellows_ram_bytes(j);
    double spare = (double)node.mem_bytes - (double)node.mem_used_bytes - (double)waiting_bytes;
    if (spare < 0 && all > 0)
        spare *= own / all;
    return (uint64_t)MAX_OF(own + spare, 1.0);
}

static uint64_t copies_under_way_bytes(const struct daemon *d)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < jobs_active_count(d); i++) {
        const struct pause_record *p = jobs_active(d, i)->attempt->pause;
        bytes += p && p->request.out && !p->state.out ? p->request.gpu_bytes : 0;
    }
    return bytes;
}

/* ---- leaving ---- */

static bool list_processes(const struct job *j, const struct gpu_record *m,
                           struct jobdir_pause *request)
{
    request->pid_count = 0;
    request->gpu_bytes = 0;
    for (size_t i = 0; i < m->last.process_count; i++) {
        const struct gpu_process *p = &m->last.processes[i];
        if (!process_is_resolved(p))
            return false;
        if (m->owners[i] != j->id)
            continue;
        if (p->mem_bytes == UINT64_MAX || request->pid_count == PAUSE_PROCESSES_MAX)
            return false;
        request->pids[request->pid_count++] = p->pid;
        request->gpu_bytes += p->mem_bytes;
    }
    return m->last.known & KNOWN_MEMORY && outside_gpu_is_explained(&m->last);
}

static bool has_process(const struct job *j, const struct gpu_record *m, bool mps)
{
    for (size_t i = 0; i < m->last.process_count; i++)
        if (m->owners[i] == j->id &&
            (mps ? m->last.processes[i].mps : m->last.processes[i].graphics))
            return true;
    return false;
}

static int check_return(const struct job *j, const struct gpu_record *m, uint64_t bytes,
                        struct err *e)
{
    const struct placement_item *home = off_gpu_home(j);
    uint64_t tolerated_bytes = j->attempt->gpu_memory_enforced ? 0 : TOLERATED_BYTES;
    struct pause_room room = measure(j, m);
    room.free_bytes += bytes;
    if (home->kind == ALLOCATION_SHARE && bytes > home->mem_bytes + tolerated_bytes)
        return err_set(e, -ENOSPC, "it uses more than its share");
    if (home->kind == ALLOCATION_GPU && !pause_has_room(&room, bytes))
        return err_set(e, -ENOSPC, "its GPU is too full for a safe return");
    return has_process(j, m, false) ? err_set(e, -ENOTSUP, "it uses the GPU for graphics") : 0;
}

enum pause_obstacle room_prepare_leaving(const struct job *j, const struct gpu_record *m,
                                         struct jobdir_pause *request, struct err *e)
{
    if (has_process(j, m, true))
        return PAUSE_MPS;
    if (!list_processes(j, m, request))
        return PAUSE_UNKNOWN;
    if (check_return(j, m, request->gpu_bytes, e) < 0)
        return PAUSE_REFUSED;
    request->gpu_minor = m->last.minor;
    request->other_copies_bytes = copies_under_way_bytes(j->daemon);
    request->ram_max_bytes = ram_max_bytes(j);
    return PAUSE_POSSIBLE;
}
