/*
 * exit_status.h - derives the exit status of a task, and of a job from its tasks. Pure.
 *
 *     exit_status_of_task(status, oom_kills, stopped, &t->exit);
 *     exit_status_of_job(exits, count, first_failed, stopped, &job);
 */
#ifndef DIVVY_SUPERVISE_EXIT_STATUS_H
#define DIVVY_SUPERVISE_EXIT_STATUS_H

#include "host/jobdir/jobdir.h"

/*
 * `status` is from waitpid. `stopped` is the stop request that was in effect when the task exited,
 * or JOBDIR_STOP_NONE. Sets kind, value and text, and leaves the other fields unchanged.
 */
void exit_status_of_task(int status, uint64_t oom_kills, enum jobdir_stop stopped,
                         struct job_exit *ret);

bool exit_status_is_failure(const struct job_exit *x);

/*
 * The job's status is the stop reason, else the first failure, else that of task 0. Peak memory is
 * the maximum over the tasks, and CPU time the sum.
 */
void exit_status_of_job(const struct job_exit *tasks, size_t count, int first_failed,
                        enum jobdir_stop stopped, struct job_exit *ret);

#endif
