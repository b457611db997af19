#include "slurm/client/usage.h"

#include <math.h>
#include <stdlib.h>

#include "base/macros.h"
#include "base/cleanup.h"

struct usage_totals slurm_usage_of(const struct slurm_job *job, int64_t from_us, int64_t to_us)
{
    const struct job_view *v = &job->view;
    bool ends = v->end_wall_us && v->end_wall_us >= from_us && v->end_wall_us < to_us;
    int64_t begin_us = MAX_OF(v->start_wall_us, from_us);
    int64_t end_us = v->end_wall_us && v->end_wall_us < to_us ? v->end_wall_us : to_us;
    double held = end_us > begin_us ? job->gpus * (double)(end_us - begin_us) : 0;
    double each = held > 0 && v->request.kind != REQUEST_GPUS ? (double)NAN : held;
    struct usage_totals h = { .held = held, .compute = each, .mem = each, .requested = held };
    if (!ends || job->gpus <= 0)
        return h;
    int64_t unused_us = v->limit_us - (v->end_wall_us - v->start_wall_us);
    h.parts = v->request.count;
    h.requested += unused_us > 0 ? job->gpus * (double)unused_us : 0;
    return h;
}

static const char *key_of(const struct job_view *v, enum ledger_by by)
{
    if (by != LEDGER_BY_PROFILE)
        return by == LEDGER_BY_USER ? v->user : v->account;
    if (v->request.kind == REQUEST_SLICES)
        return v->request.profile;
    return v->request.kind == REQUEST_BY_SIZE ? "by size" : "whole";
}

static void add_job(const struct slurm_job *job, int64_t now_us, struct ledger *l)
{
    const struct job_view *v = &job->view;
    int32_t first = day_of(v->start_wall_us);
    int32_t last = day_of(v->end_wall_us && v->end_wall_us < now_us ? v->end_wall_us : now_us);
    for (int32_t day = MAX_OF(first, l->from_day); day <= last && day < l->to_day;
         day = day_next(day)) {
        int64_t to_us = day_begin(day_next(day));
        struct usage_totals h = slurm_usage_of(job, day_begin(day), MIN_OF(to_us, now_us));
        ledger_add_day_usage(l, key_of(v, l->by), day, &h);
    }
}

void slurm_usage_add(const struct slurm_jobs *jobs, int64_t now_wall_us, struct ledger *l)
{
    l->first_day = l->from_day;
    l->last_day = day_of(now_wall_us);
    for (size_t i = 0; i < jobs->count; i++)
        if (jobs->items[i].gpus > 0)
            add_job(&jobs->items[i], now_wall_us, l);
    ledger_sort(l);
}
