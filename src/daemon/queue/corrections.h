/*
 * corrections.h - replaces the command, environment or snapshot of a waiting job or of a copy.
 *
 * A change or a resubmission has them under keys of their own:
 *
 *     {"argv": ["python3", "train.py"], "environment": {"set": ["LR=0.1"], "keep": true}}
 *
 * A job whose whole environment is replaced keeps its umask, and the SLURM_ variables of a Slurm
 * script. They are settings of the submission, and did not come from its shell.
 */
#ifndef DIVVY_DAEMON_QUEUE_CORRECTIONS_H
#define DIVVY_DAEMON_QUEUE_CORRECTIONS_H

#include "daemon/api/api.h"

struct daemon;

/* True if the change has one of these keys. */
bool corrections_requested(const json_t *change);

/* As job_change_apply, but it accepts these keys too. It applies them to `old` as well. */
int corrections_apply(struct job_spec *old, json_t *change, struct job_spec *ret, struct err *e);

/*
 * Call this before replacing the command of an array. A task that has ended without a spec of its own
 * (task_specs.h) will show the new command, so it gets a note with the one that it ran.
 */
int corrections_note_earlier_command(struct daemon *d, uint64_t array_id, struct err *e);

/*
 * `s` is a rerun, with its tasks selected. If it has one task, it gets the changes that named that
 * task. Otherwise `notes` lists the tasks that lose theirs. The caller always releases `s`.
 */
int corrections_repeat_for_task(struct daemon *d, struct job_spec *s, struct text *notes,
                                struct err *e);

#endif
