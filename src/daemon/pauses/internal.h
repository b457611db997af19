/* internal.h - private to pauses/. */
#ifndef DIVVY_DAEMON_PAUSES_INTERNAL_H
#define DIVVY_DAEMON_PAUSES_INTERNAL_H

#include "daemon/daemon.h"
#include "daemon/jobs/off_gpu.h"
#include "daemon/pauses/pauses.h"

/* ---- obstacles.c ---- */

/* What keeps a paused job on its GPU, including a refusal and `divvy signal STOP`. */
enum pause_obstacle obstacle_of(const struct job *j);
bool wants_off_gpu(const struct job *j);

/* ---- room.c: what the last snapshot says about a job with one GPU or share ---- */

/* Its GPU, or NULL unless that snapshot was begun after the job's last step. */
const struct gpu_record *room_fresh_gpu(const struct job *j);
bool room_has_own_process(const struct job *j, const struct gpu_record *m);
/* Fills in the job's processes and sizes. Otherwise `e` has the details of the obstacle, or "". */
enum pause_obstacle room_prepare_leaving(const struct job *j, const struct gpu_record *m,
                                         struct jobdir_pause *request, struct err *e);
bool room_suffices(const struct job *j, const struct gpu_record *m);
/* The clause that names who is in the way. */
struct reason_clause room_shortage(const struct job *j);
/* True if no job or lease has what a released job needs: now, or once those that are ending have. */
bool room_is_unheld(const struct job *j, bool after_ending_jobs);

/* ---- status.c ---- */

/* The line for the job's output when its processes are suspended or continued; "" for the usual one. */
void status_write_note(const struct job *j, struct jobdir_pause *request);
/* Logs the present reason of the job. */
void status_log(const struct job *j);
/* Tells a job that Divvy has paused when it should continue, once that is known. */
void status_tell_estimate(struct job *j);

#endif
