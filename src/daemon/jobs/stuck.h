/*
 * stuck.h - jobs with a process that SIGKILL has not ended within a minute.
 *
 * A stuck job stays `ending` until that process has ended, and then gets its result as usual.
 * Meanwhile it holds its allocation without an end, and is unknown to the scheduler: it is not
 * charged, no limit counts it, and nothing is planned on what it holds. The job directory has the
 * fact (host/jobdir/stuck_file.h), so a restarted divvyd finds it again.
 */
#ifndef DIVVY_DAEMON_JOBS_STUCK_H
#define DIVVY_DAEMON_JOBS_STUCK_H

#include "base/parse/config_warning.h"
#include "daemon/jobs/jobs.h"

static inline bool job_is_stuck(const struct job *j)
{
    return j->attempt && j->attempt->stuck_boot_us;
}

/*
 * Reads the job directory `dir` of a job that has started, and marks the job if it was stuck at boot
 * time `until_us`: now, or at its exit.
 */
void stuck_check(struct job *j, int dir, int64_t until_us);
size_t stuck_count(const struct daemon *d);
/* Returns the holder's job if that is stuck, or NULL. */
const struct job *stuck_job_of(const struct daemon *d, const struct holder *h);
/* Adds a warning for each stuck job, for `divvy status`. */
void stuck_add_warnings(const struct daemon *d, struct config_warnings *ret);

#endif
