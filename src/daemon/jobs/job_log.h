/*
 * job_log.h - what happened to each job, in divvyd's log.
 *
 *     job 41 of anna: reserved gpu1 from 16:40: gpu1 is in use until 16:40 (#38 bob)
 *     job 41 of anna: started on gpu1/2g.20gb@4 after 3h02m
 *     job 41 of anna: failed after 12m: exit code 1
 *
 * Changes are logged, not cycles. A large array gets the first line of each kind in an interval,
 * and a summary for the rest. Services log the starts and ends of their replicas themselves.
 * Nothing is stored, so a restart repeats one line for each reservation.
 *
 * That interval is 10 minutes. A reservation is logged again if it moves to other GPUs or is
 * delayed by 10 minutes. After four such lines, a job gets at most one in 10 minutes. All jobs
 * together get eight such lines a second, so brief reservations can be left out.
 */
#ifndef DIVVY_DAEMON_JOBS_JOB_LOG_H
#define DIVVY_DAEMON_JOBS_JOB_LOG_H

#include "base/log.h"
#include "core/job/job.h"

struct daemon;
struct job;

/*
 * Logs one line that begins with "job 41 of anna: ", or "job 41_7 of anna: " for an array task.
 * Control characters are replaced, so the text may contain a user's words, but no command line.
 */
void job_log(const struct job *j, enum log_level level, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* Logs a start, requeue or end. Call it when the job has its new state, and still its attempt. */
void job_log_transition(const struct job *j, enum job_event ev);
/* The transitions that were lost will be made again, and must not be logged each time. */
void job_log_on_commit_failed(struct daemon *d);
/* Call before an ended job is freed. The last task of a large array logs the array's result. */
void job_log_forget(const struct job *j);
/*
 * Logs the reservations that were gained, moved or lost since their last line. Call it at the end
 * of each loop iteration: a change that a rate limit holds back is logged later, if it lasts.
 */
void job_log_reservations(struct daemon *d);

#endif
