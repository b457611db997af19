#include "core/replay/time_slicing.h"

#include "base/macros.h"
#include "core/gpu/shared_gpu_capacity.h"
#include "core/job/share_time.h"

static uint32_t job_load_percent(const struct time_slicing *m, size_t job)
{
    const struct trace_job *j = &m->trace->jobs[job];
    if (!j->used.load_known)
        return m->assume_busy && !j->attached ? 100 : 0;
    return m->assume_busy || !j->used.load_is_peak ? j->used.load_percent : 0;
}

static uint32_t gpu_load_percent(const struct time_slicing *m, const struct inventory_gpu *c)
{
    uint32_t sum = 0;
    for (size_t i = 0; i < c->share_count; i++)
        sum += job_load_percent(m, c->shares[i].holder.job_id - 1);
    return sum;
}

static uint32_t busiest_load_percent(const struct time_slicing *m, const struct inventory *inv,
                                     size_t job)
{
    uint32_t most = 0;
    for (size_t g = 0; g < inv->gpu_count; g++)
        for (size_t i = 0; i < inv->gpus[g].share_count; i++)
            if (inv->gpus[g].shares[i].holder.job_id == job + 1)
                most = MAX_OF(most, gpu_load_percent(m, &inv->gpus[g]));
    return most;
}

double time_slicing_slowdown(const struct time_slicing *m, const struct inventory *inv, size_t job)
{
    uint32_t most = busiest_load_percent(m, inv, job);
    return job_load_percent(m, job) ? time_slicing_factor(most / 100.0) : 1;
}

double time_slicing_loss(const struct time_slicing *m, const struct inventory *inv, size_t job)
{
    struct share_load l = { .split_known = true, .own = job_load_percent(m, job) };
    l.others = MAX_OF(busiest_load_percent(m, inv, job), l.own) - l.own;
    return share_time_loss(&l);
}

void time_slicing_mark_busy(const struct time_slicing *m, struct inventory *inv, int64_t now_us)
{
    for (size_t g = 0; g < inv->gpu_count; g++) {
        struct inventory_gpu *c = &inv->gpus[g];
        c->busy = gpu_load_percent(m, c) >= SHARING_BUSY_PERCENT;
        for (size_t i = 0; i < c->share_count; i++)
            c->busy |= c->shares[i].batch &&
                       now_us - c->shares[i].holder.since_boot_us < SHARING_STARTUP_US;
    }
}
