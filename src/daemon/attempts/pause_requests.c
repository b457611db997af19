#include "daemon/attempts/pause_requests.h"

#include <errno.h>
#include <signal.h>

#include "base/disk_space.h"
#include "daemon/attempts/internal.h"
#include "daemon/jobs/job_log.h"
#include "daemon/jobs/paused.h"
#include "daemon/store/backup.h"
#include "host/jobdir/pause_file.h"

static int signal_old_supervisor(int dir, bool suspended, struct err *e)
{
    const struct job_signal s = { suspended ? SIGSTOP : SIGCONT, SIGNAL_TARGET_ALL,
                                  JOB_SIGNAL_NO_STEP };
    return jobdir_write_signal(dir, &s, e);
}

static int write_request(const struct job *j, int dir, struct err *e)
{
    struct jobdir_pause p = jobdir_read_pause(dir);
    bool was_never_paused = !p.serial && !p.suspended;
    if (p.suspended == j->paused_by_owner && (p.serial || was_never_paused))
        return 0;
    p.suspended = j->paused_by_owner;
    p.serial++;
    bool is_old = j->attempt->supervisor && !j->attempt->takes_pause;
    int r = is_old ? signal_old_supervisor(dir, p.suspended, e) : 0;
    return r < 0 ? r : jobdir_write_pause(dir, &p, e);
}

void pause_requests_write(struct job *j)
{
    struct err e = ERR_INIT;
    auto_close int dir = -1;
    int r = jobdir_open(j->daemon->paths.jobs, j->id, j->attempt->number, &dir, &e);
    if (r == 0)
        r = write_request(j, dir, &e);
    j->attempt->pause = r == -ENOENT || disk_is_full_error(r); /* it is tried again */
    if (r < 0 && r != -ENOENT)
        job_log(j, LOG_ERROR, "cannot pause or resume it: %s", e.text);
}

void pause_requests_recover(struct job *j)
{
    auto_close int dir = -1;
    if (jobdir_open(j->daemon->paths.jobs, j->id, j->attempt->number, &dir, NULL) < 0) {
        j->attempt->pause = j->paused_by_owner;
        return;
    }
    struct jobdir_pause p = jobdir_read_pause(dir);
    bool is_newer = p.serial ? store_was_restored(j->daemon->store) : p.suspended;
    if (is_newer && p.suspended && !j->paused_by_owner) /* a failed write reloads the state */
        (void)job_pause(j, true, NULL);
    else if (is_newer && !p.suspended)
        (void)job_resume(j, NULL); /* likewise */
    j->attempt->pause = true;
    job_defer_action(j);
}
