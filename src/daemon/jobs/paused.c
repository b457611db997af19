#include "daemon/jobs/paused.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "daemon/daemon.h"
#include "daemon/jobs/job_log.h"

#define PAUSED_FILE "paused"

void job_record_pause(const struct job *j, int dir, int signal)
{
    if (signal == SIGSTOP || signal == SIGCONT)
        api_job_changed(j->daemon->api, j->id);
    if (signal == SIGCONT)
        (void)unlinkat(dir, PAUSED_FILE, 0); /* it may be absent */
    if (signal != SIGSTOP)
        return;
    auto_close int fd = openat(dir, PAUSED_FILE, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        job_log(j, LOG_ERROR, "cannot record that it is paused: %s", strerror(errno));
}

bool job_is_paused(const struct job *j)
{
    auto_close int dir = -1;
    if (!j || j->state != JOB_RUNNING)
        return false;
    return jobdir_open(j->daemon->paths.jobs, j->id, j->attempt->number, &dir, NULL) == 0 &&
           faccessat(dir, PAUSED_FILE, F_OK, 0) == 0;
}
