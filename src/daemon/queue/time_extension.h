/*
 * time_extension.h - who may give a job that has been placed more time, and how much.
 *
 * Its owner may, up to max_time and its deadline, as far as the scheduler agrees
 * (core/sched/extension/time_extension.h). An operator may exceed max_time and the limits and delay
 * other jobs, and gets a warning.
 *
 * A job without --time already has the longest limit (core/sched/extension/default_time.h).
 */
#ifndef DIVVY_DAEMON_QUEUE_TIME_EXTENSION_H
#define DIVVY_DAEMON_QUEUE_TIME_EXTENSION_H

#include "daemon/api/api.h"

struct daemon;
struct job;

/*
 * Checks a new limit (0: none). One that is not longer always passes. The error says how much is
 * possible. *ret_note, which the caller frees, is set if an operator overrides an obstacle.
 */
int time_extension_check(const struct job *j, const struct api_caller *who, int64_t limit_us,
                         char **ret_note, struct err *e);

/*
 * Appends how the owner can extend a running job by half of its time limit, or by less if that is
 * all that is possible now, or else why they cannot. Returns the command that it names, which the
 * caller frees, or NULL.
 */
char *time_extension_advise(const struct job *j, struct text *t);

/* Counts each job without --time as long once it has run for its nominal length. */
void time_extension_tick(struct daemon *d);
/* Returns the boot time at which that is next needed; INT64_MAX: never. */
int64_t time_extension_next_us(const struct daemon *d);

#endif
