/* pause_progress.h - follows paused jobs until they have left their GPUs, and says which have not. */
#ifndef DIVVY_CMD_DIVVY_JOBS_PAUSE_PROGRESS_H
#define DIVVY_CMD_DIVVY_JOBS_PAUSE_PROGRESS_H

#include "client/command/job_ids.h"

/* Prints a note about those that stay, and about the others. -EIO: the driver has lost one. */
int pause_progress_follow(struct client *c, const struct job_ids *paused, struct err *e);

#endif
