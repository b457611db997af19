#include "daemon/sharing/lost_time.h"

#include "base/macros.h"
#include "core/sched/extension/time_extension.h"
#include "core/sharing/usage_attribution.h"
#include "daemon/daemon.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/job_log.h"
#include "daemon/jobs/jobs.h"
#include "daemon/jobs/notes/notes.h"

#define SAMPLE_EVERY_US (CLOCK_SECOND / 4)

/* ---- measuring ---- */

static bool is_resolved(const struct gpu *gpu, pid_t pid)
{
    for (size_t i = 0; i < gpu->process_count; i++)
        if (gpu->processes[i].pid == pid)
            return process_is_resolved(&gpu->processes[i]);
    return false;
}

/* A process that cannot be resolved may be the job's own, as with host PIDs in a container. */
static bool is_neighbor(const struct gpu *gpu, const struct holder *h, uint64_t job_id)
{
    if (h->kind == HOLDER_JOB)
        return h->job_id != job_id;
    if (h->kind == HOLDER_UNMANAGED)
        return is_resolved(gpu, h->pid);
    return h->kind == HOLDER_LEASE;
}

static bool has_neighbor(const struct inventory_gpu *c, uint64_t job_id)
{
    for (size_t i = 0; i < c->share_count; i++)
        if (is_neighbor(&c->gpu, &c->shares[i].holder, job_id))
            return true;
    for (size_t i = 0; i < c->gpu.process_count; i++) /* a small idle one holds no share */
        if (c->gpu.processes[i].ownership == OWNERSHIP_UNMANAGED &&
            process_is_resolved(&c->gpu.processes[i]))
            return c->share_count > 0;
    return false;
}

static struct share_load load_of(const struct gpu_record *m, const struct allocation *share,
                                 uint64_t job_id)
{
    struct share_load l = { .total = 100 };
    if (m->silent)
        return l;
    struct attribution a = attribution_of(&m->last, m->owners, share, job_id);
    l.split_known = (a.load_known && !a.mps) || a.presence == PRESENCE_NONE;
    l.own = a.load_percent;
    if (m->last.known & KNOWN_LOAD)
        l.total = m->last.load_percent;
    for (size_t i = 0; m->owners && i < m->last.process_count; i++)
        if (m->owners[i] != job_id)
            l.others += m->last.processes[i].load_percent;
    return l;
}

/* A job on several GPUs waits for the slowest. */
static double present_loss(const struct job *j, const struct inventory *inv)
{
    const struct placement *p = &j->attempt->place;
    double most = 0;
    for (const struct placement_item *item = p->items; item < p->items + p->count; item++) {
        const struct inventory_gpu *c = inventory_gpu_by_uuid(inv, item->gpu_uuid);
        const struct gpu_record *m = gpus_find(j->daemon, item->gpu_uuid);
        if (!c || !m || !has_neighbor(c, j->id))
            continue;
        struct share_load l = load_of(m, &item->part, j->id);
        most = MAX_OF(most, share_time_loss(&l));
    }
    return most;
}

/* ---- the limit ---- */

static bool is_counted(const struct job *j)
{
    return j->bound_us && job_clock_runs(j);
}

static void begin_counting(struct job *j)
{
    AUTO(job_spec) struct job_spec spec = {};
    struct attempt *a = j->attempt;
    a->share_time.stated_us = job_stated_us(&j->facts);
    a->share_time.most_us = job_reserved_us(&j->facts);
    a->share_time.lost_us = j->extended_us;
    if (store_run_spec(j->daemon->store, j->id, &spec, NULL) == 0 && spec.warning.signal)
        a->signal_before_us = spec.warning.before_us;
}

static void tell(const struct job *j, bool first)
{
    AUTO(text) struct text t = TEXT_INIT;
    const struct share_time *s = &j->attempt->share_time;
    bool last = j->limit_us == s->most_us;
    if (!first && !last)
        return;
    text_add(&t, "other jobs on the GPU slow this job down, so its time limit of ");
    text_add_limit(&t, s->stated_us);
    text_add(&t, last ? " has grown to " : " grows by the time that it loses, to at most ");
    text_add_limit(&t, s->most_us);
    if (last)
        text_add(&t, "; it cannot grow further");
    if (s->most_us + CLOCK_SECOND <= j->bound_us)
        text_add(&t, ", because its resources are reserved from then on");
    job_log(j, LOG_NOTE, "%s", t.buf);
    job_add_note(j, (struct job_note){ .text = t.buf, .topic = "time_limit" });
}

static void grow(struct job *j, int64_t limit_us)
{
    struct err e = ERR_INIT;
    bool first = !j->extended_us;
    if (!commit_begin_write(j->daemon))
        return;
    if (job_grow_limit(j, limit_us, &e) < 0)
        job_log(j, LOG_ERROR, "%s", e.text);
    else
        tell(j, first);
}

static void review(struct job *j, int64_t ran_us)
{
    struct daemon *d = j->daemon;
    struct attempt *a = j->attempt;
    struct share_time *t = &a->share_time;
    const struct inventory *inv = gpus_current_inventory(d);
    if (!t->stated_us)
        begin_counting(j);
    share_time_count(t, ran_us, present_loss(j, inv));
    struct share_time unhindered = *t;
    unhindered.most_us = j->bound_us;
    int64_t wanted_us = share_time_limit_us(&unhindered, j->limit_us, a->signal_before_us);
    if (wanted_us == j->limit_us)
        return;
    int64_t most_us = sched_limit_before_window_us(d->sched, inv, j->id);
    t->most_us = MAX_OF(j->limit_us, most_us - most_us % CLOCK_SECOND);
    if (t->most_us > j->limit_us)
        grow(j, MIN_OF(wanted_us, t->most_us));
}

static bool review_is_due(const struct job *j, int64_t ran_us)
{
    if (ran_us >= j->limit_us) /* its supervisor is stopping it */
        return false;
    return ran_us >= j->attempt->share_time.ran_us + SAMPLE_EVERY_US;
}

void lost_time_tick(struct daemon *d)
{
    int64_t now_us = clock_now().boot_us;
    if (!d->serving || !gpus_have_snapshot(d))
        return;
    for (size_t i = 0; i < jobs_active_count(d); i++) {
        struct job *j = jobs_active(d, i);
        int64_t ran_us = now_us - j->attempt->started_boot_us;
        if (is_counted(j) && review_is_due(j, ran_us))
            review(j, ran_us);
    }
}

void lost_time_load(struct daemon *d)
{
    for (size_t i = 0; i < jobs_active_count(d); i++) {
        struct job *j = jobs_active(d, i);
        struct attempt *a = j->attempt;
        if (!is_counted(j))
            continue;
        begin_counting(j);
        a->share_time.ran_us = MAX_OF(a->samples.sampled_boot_us - a->started_boot_us, 0);
        if (j->extended_us)
            share_time_count(&a->share_time, clock_now().boot_us - a->started_boot_us, 1);
    }
}
