/*
 * sweep.h - the tasks of an array or a batch file, and their states.
 *
 * Reading them takes a few list requests, however many tasks there are. Tasks that are past the
 * retention time may be missing. A job that belongs to no sweep is a sweep of one task.
 *
 *     AUTO(sweep) struct sweep sweep = { .tasks = NULL };
 *     sweep_read(c, &job, SWEEP_OF_ARRAY, &sweep, e);
 *     sweep_add_headline(&text, &sweep);    // "#32_[0-9] train  2 failed, 8 completed"
 */
#ifndef DIVVY_CMD_DIVVY_SWEEP_SWEEP_H
#define DIVVY_CMD_DIVVY_SWEEP_SWEEP_H

#include "client/command/job_ids.h"

struct sweep_task {
    uint64_t id;          /* with which the client finds the job */
    uint32_t index;       /* in its array; in a batch file, the job ID */
    uint64_t run_id;      /* its latest run: `id`, unless it did not complete and was resubmitted */
    enum job_state state; /* of that run */
};

struct sweep {
    uint64_t id;
    uid_t uid;
    char *name;  /* safe to print */
    char *array; /* all indices, as submitted; NULL: not an array */
    bool of_batch;
    bool auto_sized;          /* it has an array with --gpu-mem auto */
    bool is_visible;          /* the caller may see its commands, and submit it again */
    struct sweep_task *tasks; /* in the order of submission */
    size_t count, alloc;
};

/* What an array that is a line of a batch file stands for. Other jobs have only one sweep. */
enum sweep_scope { SWEEP_OF_ARRAY, SWEEP_OF_BATCH };

void sweep_done(struct sweep *s);

/* True if the argument `id`, whose job is `v`, names a whole array rather than one of its tasks. */
bool sweep_names_array(const struct job_id_arg *id, const struct job_view *v);
/* True if `id` is that of the first job of a batch file. */
bool sweep_names_batch(const struct job_id_arg *id, const struct job_view *v);
/* True if `id` names an array or a batch file. */
bool sweep_is_named(const struct job_id_arg *id, const struct job_view *v);

/* Reads the sweep that `member` belongs to. `ret` must be zeroed, and needs sweep_done in any case. */
int sweep_read(struct client *c, const struct job_view *member, enum sweep_scope scope,
               struct sweep *ret, struct err *e);
/* Updates the states of the tasks that had not ended. */
int sweep_update(struct client *c, struct sweep *s, struct err *e);

/* True for a job that has ended without completing. */
bool sweep_is_unsuccessful(enum job_state state);
size_t sweep_count(const struct sweep *s, enum job_state state);
/*
 * Running while a task is, else pending while a task is. At the end, failed if a task was
 * unsuccessful without being cancelled, else cancelled if one was, else completed.
 */
enum job_state sweep_state(const struct sweep *s);

/* "waiting" for a pending task, otherwise the name of the state. */
const char *sweep_state_word(enum job_state state);
void sweep_add_headline(struct text *t, const struct sweep *s);
/* Appends "#41_1, #41_2 may have been short of GPU memory", if --gpu-mem auto has marked a task. */
int sweep_add_maybe_short(struct client *c, const struct sweep *s, struct text *out, struct err *e);
/* Adds "state" and "counts", the number of tasks in each state. */
void sweep_put_state(json_t *out, const struct sweep *s);
/*
 * Adds the key "sweep" to `out`, with the ID and the state of the sweep that `member` belongs to.
 * If that cannot be read, says so on standard error instead.
 */
void sweep_annotate(struct client *c, const struct job_view *member, enum sweep_scope scope,
                    json_t *out);

#endif
