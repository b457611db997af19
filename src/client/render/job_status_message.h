/*
 * job_status_message.h - one-sentence status messages for a job.
 *
 *   #93 waits: gpu1 until 14:50 (#10 root)
 *   #86 reached its time limit of 2s
 *   #41_7 is running on gpu0/2g.20gb@4
 *
 * No I/O.
 */
#ifndef DIVVY_CLIENT_RENDER_JOB_STATUS_MESSAGE_H
#define DIVVY_CLIENT_RENDER_JOB_STATUS_MESSAGE_H

#include "base/text.h"
#include "core/job/api_views.h"

/* Appends why the job has not started. */
void job_format_pending(struct text *t, const struct job_view *v);

/* Appends how the job ended; nothing if it completed or has not ended. */
void job_format_end(struct text *t, const struct job_view *v);

/*
 * For a request by size that timed out on a slice, appends "it ran on a 1g.10gb slice, ..." and how
 * to get more compute. Returns false for other jobs.
 */
bool job_format_slice_timeout(struct text *t, const struct job_view *v);

/* Appends the job's state and placement, or how it ended. */
void job_format_status(struct text *t, const struct job_view *v);

/* Appends "has 3.1 GiB of 4.0 GiB" for a job on a shared GPU. Returns false if that is unknown. */
bool job_format_share_usage(struct text *t, const struct job_view *v);

#define JOB_NO_GPU_HINT "without a GPU; for one: --gpus 1 or --gpu-mem 18G"

/* Appends a notice that the job has no GPU, and how to request one. */
void job_format_no_gpu_hint(struct text *t, uint64_t id);

/* True if the job requests neither a GPU nor CPUs. Its command cannot show what it needs. */
bool job_may_have_forgotten_gpu(const struct job_attrs *job);

/* The state as every list and the web page show it (core/job/state_words.h). */
const char *job_state_word(const struct job_view *v);
/* The state of a run in the history, for programs: "preempted" or "requeued" if it ended pending. */
const char *job_run_state(const struct job_view *v);
/* The same for people, who are also told "moved". */
const char *job_run_word(const struct job_view *v);
/* What follows the time limit of a job on a shared GPU. Its text is empty for other jobs. */
struct reason_clause job_limit_growth(const struct job_view *v);

/* job_view_limit_end_wall_us, rounded as in reasons. */
int64_t job_limit_end_wall_us(const struct job_view *v);

#endif
