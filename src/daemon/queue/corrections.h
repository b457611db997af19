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
struct job;

/* True if the change has one of these keys. */
bool corrections_requested(const json_t *change);

/* As job_change_apply, but it accepts these keys too. It applies them to `old` as well. */
int corrections_apply(struct job_spec *old, json_t *change, struct job_spec *ret, struct err *e);

/*
 * Views show one command for all tasks of an array. Call this before replacing it: each task that has
 * started gets a note with the command that it keeps.
 */
int corrections_note_earlier_command(struct daemon *d, uint64_t array_id, struct err *e);
/* The same for a task that a change has named, and that gets the command of `s`. */
void corrections_note_own_command(const struct job *task, const struct job_spec *s);

#endif
