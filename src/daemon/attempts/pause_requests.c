#include "daemon/attempts/pause_requests.h"

#include <errno.h>
#include <signal.h>

#include "base/killpoint.h"
#include "daemon/attempts/internal.h"
#include "daemon/jobs/job_log.h"
#include "daemon/jobs/paused.h"
#include "daemon/store/backup.h"
#include "host/jobdir/pause_file.h"

#define RETRY_US CLOCK_SECOND

static int signal_old_supervisor(int dir, bool suspended, struct err *e)
{
    const struct job_signal s = { suspended ? SIGSTOP : SIGCONT, SIGNAL_TARGET_ALL,
                                  JOB_SIGNAL_NO_STEP };
    return jobdir_write_signal(dir, &s, e);
}

static bool has_old_supervisor(const struct job *j)
{
    return j->attempt->supervisor && !j->attempt->takes_pause;
}

void pause_request_send(struct job *j)
{
    struct pause_record *p = j->attempt->pause;
    p->request.serial++;
    p->is_unwritten = true;
    api_job_changed(j->daemon->api, j->id);
    job_defer_action(j);
}

bool pause_request_is_answered(const struct job *j)
{
    const struct pause_record *p = j->attempt->pause;
    return !p->is_unwritten && (has_old_supervisor(j) || p->state.serial >= p->request.serial);
}

bool pause_requests_delay_stop(const struct job *j)
{
    return job_may_be_off_gpu(j) && !j->attempt->pause->is_abandoned;
}

void pause_requests_write(struct job *j)
{
    struct err e = ERR_INIT;
    struct pause_record *p = j->attempt->pause;
    auto_close int dir = -1;
    p->is_unwritten = false;
    KILLPOINT(PAUSE);
    int r = jobdir_open(j->daemon->paths.jobs, j->id, j->attempt->number, &dir, &e);
    if (r == 0 && has_old_supervisor(j))
        r = signal_old_supervisor(dir, p->request.suspended, &e);
    if (r == 0)
        r = jobdir_write_pause(dir, &p->request, &e);
    KILLPOINT(PAUSE_WRITTEN);
    if (r == 0)
        return;
    p->is_read = false; /* the file still has the earlier request */
    p->changed_boot_us = clock_now().boot_us + RETRY_US;
    if (r != -ENOENT)
        job_log(j, LOG_ERROR, "cannot pause or resume it: %s", e.text);
}

void pause_requests_read(struct job *j, int dir)
{
    struct pause_record *p = j->attempt->pause;
    if (!p)
        return;
    struct jobdir_pause_state state = jobdir_read_pause_state(dir);
    if (!p->is_read)
        p->request = jobdir_read_pause(dir);
    p->is_read = true;
    if (state.serial <= p->state.serial)
        return;
    p->state = state;
    p->changed_boot_us = clock_now().boot_us;
    api_job_changed(j->daemon->api, j->id);
}

void pause_requests_look(struct job *j)
{
    auto_close int dir = -1;
    if (jobdir_open(j->daemon->paths.jobs, j->id, j->attempt->number, &dir, NULL) == 0)
        pause_requests_read(j, dir);
}

void pause_requests_recover(struct job *j)
{
    auto_close int dir = -1;
    if (jobdir_open(j->daemon->paths.jobs, j->id, j->attempt->number, &dir, NULL) < 0)
        return;
    struct jobdir_pause p = jobdir_read_pause(dir);
    bool is_newer = p.serial ? store_was_restored(j->daemon->store) : p.suspended;
    if (is_newer && p.by_owner) /* a failed write reloads the state */
        (void)job_pause(j, p.keeps_gpu, NULL);
    else if (is_newer)
        (void)job_resume(j, NULL); /* likewise */
}
