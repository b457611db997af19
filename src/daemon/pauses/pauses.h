/*
 * pauses.h - takes paused jobs off their GPU and back, by the rules of core/job/pause/pause_rules.h.
 *
 * jobs/paused.h says who wants a pause, and the supervisor carries out each move. This module compares
 * the two in every round, and takes the next step. Both moves wait for a fresh snapshot: the first to
 * learn the job's processes, and the second to see room.
 *
 * The scheduler decides when a job returns. It returns without its turn, as soon as its GPU is free, if
 * it is being stopped and so needs to save, or if that GPU is to serve no jobs of its kind any more, or
 * none before a reset. It ends as after a GPU fault if it is due to return, and the driver has lost the GPU.
 */
#ifndef DIVVY_DAEMON_PAUSES_PAUSES_H
#define DIVVY_DAEMON_PAUSES_PAUSES_H

#include "daemon/jobs/paused.h"

/* After scheduling. */
void pauses_tick(struct daemon *d);
/* Postpones the job's launch while another job's memory is returning to one of its GPUs. */
void pauses_prepare_launch(struct job *j);
/* Notes in a new inventory which GPUs paused jobs will return to. */
void pauses_mark_gpus(struct daemon *d);

/* What would keep a job that has started on its GPU, as far as that is known without a try. */
enum pause_obstacle pauses_find_obstacle(const struct job *j);
/* For a running job: who has paused it, and where its memory is. False if it is not paused. */
bool pauses_reason(const struct job *j, struct reason *ret);

#endif
