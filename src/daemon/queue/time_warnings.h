/*
 * time_warnings.h - warns a job's owner when it has used 50, 80 or 90% of its time limit.
 *
 * A warning runs the job's on_time_warning hook, and says how to extend the job. It is due when the
 * run time passes a requested percentage of the current limit that lies beyond time_warned_us. So
 * an extension arms the warnings again, and of several that were missed while divvyd was down, only
 * the last is sent. time_warned_us is saved in the same transaction as the hook's job, so a crash
 * neither loses nor repeats a warning.
 *
 * For a share, the percentages are of its stated limit, and the time that it lost does not count.
 *
 * In an array that notifies once, the first task to reach a percentage warns for all.
 */
#ifndef DIVVY_DAEMON_QUEUE_TIME_WARNINGS_H
#define DIVVY_DAEMON_QUEUE_TIME_WARNINGS_H

#include <stdint.h>

struct daemon;

/* Sends the warnings that are due. */
void time_warnings_tick(struct daemon *d);
/* Returns the boot time of the next warning; INT64_MAX: none. */
int64_t time_warnings_next_us(const struct daemon *d);

#endif
