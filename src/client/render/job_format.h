/*
 * job_format.h - what is said of one job in a sentence, on standard error.
 *
 *     #93 waits: gpu1 until 14:50 (#10 root)
 *     #86 was ended by its time limit of 2s
 *     #41_7 is running on gpu0/2g.20gb@4
 *
 * Pure.
 */
#ifndef DIVVY_CLIENT_RENDER_JOB_FORMAT_H
#define DIVVY_CLIENT_RENDER_JOB_FORMAT_H

#include "base/text.h"
#include "core/job/api_views.h"

/* Appends why it has not started. */
void job_format_pending(struct text *t, const struct job_view *v);

/* Appends how it ended; nothing where it completed, or has not ended. */
void job_format_end(struct text *t, const struct job_view *v);

/* Appends what it does, and where; of one that has ended, how. */
void job_format_status(struct text *t, const struct job_view *v);

/* Appends "has 3.1 GiB of 4.0 GiB" of a card that it shares; false: that is not known. */
bool job_format_share_usage(struct text *t, const struct job_view *v);

/* Appends that it has no GPU, and how to ask for one. */
void job_format_no_gpu_hint(struct text *t, uint64_t id);

/*
 * Does a command, or a script's text (NULL: none), look as if it wanted a GPU? python and
 * what starts its programs do; -c and the like are looked through, arguments are not.
 */
bool job_seems_to_need_gpu(char *const *argv, const char *script);

#endif
