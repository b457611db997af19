/* Reconciles the job directories with the database at startup. */
#include "daemon/daemon.h"

#include "base/log.h"
#include "daemon/attempts/attempts.h"
#include "daemon/attempts/pause_requests.h"
#include "daemon/attempts/recall_failure.h"
#include "daemon/jobs/jobs.h"
#include "daemon/jobs/paused.h"
#include "daemon/jobs/stuck.h"
#include "daemon/jobs/unknown_result.h"
#include "daemon/store/backup.h"

static int sweep_one(void *user, uint64_t job_id, uint32_t attempt, struct err *)
{
    struct daemon *d = user;
    struct job *j = jobs_find(d, job_id);
    if (j && j->attempt && j->attempt->number == attempt) {
        attempt_watch(j);
        recover_time_limit(j);
        return 0;
    }
    recover_unknown(d, job_id, attempt);
    return 0;
}

static void sweep_garbage(void *user, const char *name)
{
    struct daemon *d = user;
    trash_add(&d->trash, text_dup(name));
}

void attempts_sweep(struct daemon *d)
{
    struct err e = ERR_INIT;
    const struct job *queued;
    if (jobdir_scan(d->paths.jobs, sweep_one, sweep_garbage, d, &e) < 0)
        log_line(LOG_ERROR, "%s", e.text);
    if (store_was_restored(d->store))
        unknown_result_hold_jobs(d);
    for (size_t i = 0; (queued = jobs_next(d, &i));)
        recall_delay_restart(queued);
    for (size_t i = jobs_active_count(d); i > 0; i--)
        if (i <= jobs_active_count(d)) {
            struct job *j = jobs_active(d, i - 1);
            recover_cancellation(j);
            pause_requests_recover(j);
            attempt_reconcile(j);
            if (job_is_stuck(j))
                continue;
            if (j->attempt && j->state == JOB_ENDING && !j->attempt->exit_seen_boot_us) {
                j->attempt->stop = true; /* the previous divvyd's request may be lost */
                job_defer_action(j);
                /* likewise for a changed time limit */
            } else if (j->attempt && j->state == JOB_RUNNING) {
                j->attempt->limit = true;
                job_defer_action(j);
                if (!job_is_away(j))
                    recover_shares(j);
            }
        }
}
