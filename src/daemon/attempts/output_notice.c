/* Notices from Divvy in a job's output. */
#include "daemon/daemon.h"

#include <inttypes.h>
#include <string.h>

#include "base/log.h"
#include "daemon/attempts/attempts.h"
#include "daemon/jobs/jobs.h"

static int open_dir(const struct job *j, int *ret_dir, struct err *e)
{
    return jobdir_open(j->daemon->paths.jobs, j->id, j->attempt->number, ret_dir, e);
}

void attempt_note(const struct job *j, const char *text)
{
    struct err e = ERR_INIT;
    auto_close int dir = -1;
    int r = open_dir(j, &dir, &e);
    if (r == 0)
        r = jobdir_write_note(dir, text, &e);
    if (r < 0 && r != -ENOENT)
        log_line(LOG_WARN, "cannot write to the output of job %" PRIu64 " (%s): %s", j->id, text,
                 e.text);
}

bool attempt_has_note(const struct job *j, const char *topic)
{
    auto_close int dir = -1;
    int64_t at_us = 0;
    if (open_dir(j, &dir, NULL) < 0 || !jobdir_has_note(dir))
        return false;
    auto_free char *text = jobdir_read_note(dir, &at_us, NULL);
    return text && strstr(text, topic);
}

void attempt_drop_note(const struct job *j)
{
    auto_close int dir = -1;
    if (open_dir(j, &dir, NULL) == 0)
        jobdir_drop_note(dir);
}
