/*
 * sweep.h - the state of a sweep as a whole, for people and for programs.
 *
 *     AUTO(sweep) struct sweep sweep = {};
 *     sweep_read(c, &job, SWEEP_OF_ARRAY, &sweep, e);
 *     sweep_add_headline(&text, "#", &sweep);    // "#32_[0-9] train  2 failed, 8 completed"
 */
#ifndef DIVVY_CLIENT_SWEEP_SWEEP_H
#define DIVVY_CLIENT_SWEEP_SWEEP_H

#include "client/command/sweep_runs.h"

/* True if the argument `id`, whose job is `v`, names a whole array rather than one of its tasks. */
bool sweep_names_array(const struct job_id_arg *id, const struct job_view *v);
/* True if `id` is that of the first job of a batch file. */
bool sweep_names_batch(const struct job_id_arg *id, const struct job_view *v);
/* True if `id` names an array or a batch file. */
bool sweep_is_named(const struct job_id_arg *id, const struct job_view *v);

size_t sweep_count(const struct sweep *s, enum job_state state);
/* True if --failed would repeat one of its tasks. */
bool sweep_needs_rerun(const struct sweep *s);
/* Only the owner can submit a job again, although operators see its command. */
bool sweep_may_rerun(const struct sweep *s);
/*
 * Running while a task is, else pending while a task is. At the end, failed if a task was
 * unsuccessful without being cancelled, else cancelled if one was, else completed.
 */
enum job_state sweep_state(const struct sweep *s);

struct word_counts sweep_count_words(const struct sweep *s);
/* sweep_state for people. A sweep is paused if some tasks are, and none is running. */
const char *sweep_state_word(const struct sweep *s);
/* The command that continues its paused tasks, or NULL. The caller frees it. */
char *sweep_resume_command(const struct sweep *s);
/* `mark` precedes the ID: "#", or a server as in base/location/id_prefix.h. */
void sweep_add_headline(struct text *t, const char *mark, const struct sweep *s);
/* Appends "#41_1, #41_2 may have been short of GPU memory", if --gpu-mem auto has marked a task. */
int sweep_add_maybe_short(struct client *c, const struct sweep *s, struct text *out, struct err *e);
/* Adds "state" and "counts", the number of tasks in each state. */
void sweep_put_state(json_t *out, const struct sweep *s);
/*
 * Adds the key "sweep" to `out`, with the ID and the state of the sweep that `member` belongs to.
 * SWEEP_OF_BATCH is for --sweep, with which a rerun stands for the original sweep.
 * If the sweep cannot be read, says so on standard error instead.
 */
void sweep_annotate(struct client *c, const struct job_view *member, enum sweep_scope scope,
                    json_t *out);

/* Appends how many tasks --max-failures holds. Returns false if it holds none. */
bool sweep_add_failure_hold(struct text *t, const struct sweep *s);
/* Says that on standard error, with the command that resumes the sweep. */
void sweep_note_failure_hold(const struct sweep *s);
/* The same for the sweep of `member`, if that can be read. */
void sweep_note_failure_hold_of(struct client *c, const struct job_view *member);
/* Names the latest run on standard error, if the job was rerun. */
void sweep_note_rerun(const struct job_view *v);

#endif
