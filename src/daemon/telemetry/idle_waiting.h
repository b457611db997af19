/*
 * idle_waiting.h - records how much GPU capacity is free while jobs wait, and why.
 *
 * It takes a sample every 30 seconds, because explaining a job costs several placement searches.
 * Free capacity is that of the open GPUs of the queue; a slice or share counts as its dominant
 * fraction. The cause is found from a few eligible jobs with different owners or requests.
 * The metrics show that of the last sample.
 *
 * A job that a limit keeps off a free whole GPU counts as kept by that limit, even if it asked for
 * less. A free GPU that is kept for a job with several GPUs counts as reserved.
 */
#ifndef DIVVY_DAEMON_TELEMETRY_IDLE_WAITING_H
#define DIVVY_DAEMON_TELEMETRY_IDLE_WAITING_H

struct daemon;

/* After a snapshot, once ended jobs have released their GPUs. */
void idle_waiting_snapshot(struct daemon *d);

#endif
