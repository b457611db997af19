#include "model/drop_caches.h"

#include "core/sched/internal.h"

void drop_cached_refusals(struct sched *s)
{
    map_done(&s->refused);
}

void drop_caches(struct sched *s)
{
    for (struct fit_query *q = s->queries; q; q = q->next)
        q->gpu_models = 0;
    on_weights_changed(s);
    on_job_end_moved(s);
    on_replicas_changed(s);
    on_timeline_changed(s);
    on_gpus_reopened(s);
}
