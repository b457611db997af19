/*
 * job_output.h - opens the output file of a job, with the caller's own permissions.
 */
#ifndef DIVVY_CLIENT_COMMAND_JOB_OUTPUT_H
#define DIVVY_CLIENT_COMMAND_JOB_OUTPUT_H

#include "core/job/api_views.h"

/*
 * Opens the output of `task`; with `errors`, its standard error, which may be the same file. Returns
 * a non-blocking descriptor, and the path in `ret_path` (may be NULL; caller frees). -EAGAIN: the
 * job has not started; -ESRCH: it ended without starting; -EACCES: it is another user's; -EINVAL: it
 * has no such file; -ETIMEDOUT: see job_output_responds; or the error of open.
 */
int job_output_open(const struct job_view *v, uint32_t task, bool errors, char **ret_path,
                    struct err *e);

/* False if the log is another user's, and its file system has not responded for 5 s. */
bool job_output_responds(uid_t owner, const char *path);

/* The offset in that file at which the latest attempt began to write; 0 if it is not known. */
uint64_t job_output_start_bytes(const struct job_view *v, uint32_t task, bool errors);

/* True if the log `fd` was written after the job had ended, so its end is not the job's. */
bool job_output_changed_later(const struct job_view *v, int fd);

#endif
