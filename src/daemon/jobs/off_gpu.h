/*
 * off_gpu.h - the books of a paused job that has left its GPU: its clock, usage, RAM and turn.
 *
 *     off_gpu_release(j)   its memory is in RAM; it waits for its own GPU, at its old queue position
 *     off_gpu_place(j, …)  it holds that GPU again, but is not charged yet
 *     off_gpu_finish(j)    its memory is back
 *
 * The job stays `running` and keeps its attempt. While it is released, the attempt's placement has no
 * items, so other modules see a job without a GPU. The attempt's start on the boot clock is moved by
 * the time off the GPU, so that each run time and time limit leaves that out.
 */
#ifndef DIVVY_DAEMON_JOBS_OFF_GPU_H
#define DIVVY_DAEMON_JOBS_OFF_GPU_H

#include "daemon/jobs/paused.h"

/* The GPU or share of a job that has one, also while it is released. */
static inline const struct placement_item *off_gpu_home(const struct job *j)
{
    return j->attempt->place.items;
}

/* These three require an open transaction. */
void off_gpu_release(struct job *j);
/* `booking` is that in which it continues; 0: none. */
void off_gpu_place(struct job *j, uint32_t booking);
/* Also for a job that was to leave, and stays. */
void off_gpu_finish(struct job *j);

/* Call when a released job is paused or resumed by its owner. */
void off_gpu_update_hold(struct job *j);
/* Gives the scheduler the job as it is now. */
void off_gpu_reschedule(struct job *j);
/* Turns `s` into what a job that is away asks for: its own GPU, and the rest of its time and RAM. */
void off_gpu_adapt_request(const struct job *j, struct sched_job *s);

/* Call with the boot time of an attempt's exit, once its `pause-state` has been read. */
void off_gpu_on_exit(struct job *j, int64_t ended_boot_us);
/* Before the attempt is closed. Returns true if the job was away; it has then left the scheduler. */
bool off_gpu_close(struct job *j);

#endif
