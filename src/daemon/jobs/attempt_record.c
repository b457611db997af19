/* The in-memory record of an attempt. attempts/ manages its processes. */
#include "daemon/jobs/internal.h"
#include "base/macros.h"
#include "daemon/gpus/gpus.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "core/sched/overtime/overtime.h"
#include "core/sched/services/sched_services.h"
#include "daemon/jobs/paused.h"
#include "daemon/jobs/ram_record.h"
#include "daemon/reconfig/reconfig.h"

struct attempt *attempt_new(struct job *j, uint32_t number, const struct placement *p)
{
    struct daemon *d = j->daemon;
    struct attempt *a = mem_new(sizeof *a);
    a->number = number;
    placement_copy(p, &a->place);
    j->attempt = a;
    j->attempts = number;
    for (size_t i = 0; i < p->count; i++)
        if (p->items[i].mem_max_bytes > p->items[i].mem_bytes)
            (void)share_records_get(j);
    ARRAY_ROOM(d->jobs->active, d->jobs->active_alloc, d->jobs->active_count + 1);
    d->jobs->active[d->jobs->active_count++] = j;
    return a;
}

void attempt_retire(struct job *j)
{
    struct daemon *d = j->daemon;
    for (size_t i = 0; i < d->jobs->active_count; i++)
        if (d->jobs->active[i] == j) {
            memmove(&d->jobs->active[i], &d->jobs->active[i + 1],
                    (d->jobs->active_count - i - 1) * sizeof *d->jobs->active);
            d->jobs->active_count--;
            break;
        }
    reconfig_forget(d, &j->attempt->reconfig);
    if (!j->moving)
        port_release(j);
}

void attempt_free(struct job *j)
{
    struct attempt *a = j->attempt;
    attempt_retire(j);
    a->watch = sd_event_source_disable_unref(a->watch);
    if (a->clearing.output_fd)
        (void)close(a->clearing.output_fd); /* the helper can safely keep running */
    apply_done(&a->reconfig.apply);
    share_records_free(j);
    pause_record_free(j);
    if (a->ram)
        cgroup_done(&a->ram->cgroup);
    free(a->ram);
    placement_done(&a->place);
    free(a->idle.allocations);
    free(a->task_pids);
    free(a->cpus);
    free(a->stuck_text);
    free(a->isolation_why);
    jobdir_shim_done(&a->shim);
    free(a->shim_error);
    free(a);
    j->attempt = NULL;
}

/* When a job that is being paused should have left its GPU. */
static int64_t left_by_us(const struct pause_record *p)
{
    bool is_copying = p->request.out && !p->state.out;
    int64_t copy_us = is_copying ? pause_leave_us(p->request.gpu_bytes) : 0;
    return MAX_OF(clock_now().boot_us, p->changed_boot_us + copy_us);
}

struct holder job_holder(const struct job *j, uint32_t task)
{
    const struct attempt *a = j->attempt;
    struct holder h =
        (struct holder){ .kind = HOLDER_JOB, .job_id = j->id, .attempt = a->number, .task = task };
    h.array_id = j->array_id;
    h.array_index = j->array_index;
    (void)snprintf(h.user, sizeof h.user, "%s", j->user); /* may truncate */
    (void)snprintf(h.name, sizeof h.name, "%s", j->name); /* always fits */
    h.pid = task < a->task_pid_count ? a->task_pids[task] : 0;
    h.since_boot_us = a->started_boot_us ? a->started_boot_us : a->placed_boot_us;
    if (a->stuck_boot_us) /* nobody knows when it ends */
        return h;
    int64_t expected_us = a->shares ? a->shares->expected_boot_us : 0;
    int64_t most_us = job_reserved_us(&j->facts);
    int64_t clock_start_us = h.since_boot_us - j->earlier_run_us;
    if (job_is_away(j))
        clock_start_us = job_clock_start_us(j) + pause_return_us(a->pause->request.gpu_bytes);
    if (most_us)
        h.until_boot_us = (expected_us ? expected_us : clock_start_us) + most_us;
    if (job_is_replica(&j->facts))
        h.until_boot_us = sched_replica_end_us(j->daemon->sched, j->id);
    if (j->passed_reservation && job_lacks_time(&j->facts)) /* the reservation stays as it is */
        h.until_boot_us = j->booking ? sched_booked_until_us(j->daemon->sched, j->id)
                                     : clock_start_us + job_nominal_us(&j->facts);
    if (j->state == JOB_ENDING || a->preempted_for) /* about to be released */
        h.until_boot_us = clock_now().boot_us;
    else if (job_is_paused_for_other(j))
        h.until_boot_us = left_by_us(a->pause);
    return h;
}

void jobs_mark_allocations(struct daemon *d)
{
    for (size_t i = 0; i < d->jobs->active_count; i++) {
        const struct job *j = d->jobs->active[i];
        for (size_t k = 0; k < j->attempt->place.count; k++) {
            const struct placement_item *item = &j->attempt->place.items[k];
            struct holder h = job_holder(j, item->task);
            if (!j->tenant || item->kind != ALLOCATION_GPU) /* else its benchmark is the holder */
                inventory_set_holder(gpus_cached_inventory(d), item, &h);
        }
    }
}
