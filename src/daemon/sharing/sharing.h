/*
 * sharing.h - jobs that share a card keep to the memory that they were promised.
 *
 * Each second it is looked at what the programs of each job really have of a card that is
 * shared, by referee/: who takes more is told, and ended if he does not give it back, before
 * his neighbours fail. His owner reads it where he reads everything of his job.
 * An interactive job loses only the process that grew.
 *
 * Drivers from 615 on hold a job to its promise themselves. Whether one does is tried on each
 * card that begins to be shared, never taken from its version: a limit is set on an empty
 * cgroup and read back. From then on jobs that start there get theirs (attempts/gpu_memory_limits.c),
 * and the card is called "memory held" while that is true of all who have a share of it.
 */
#ifndef DIVVY_DAEMON_SHARING_SHARING_H
#define DIVVY_DAEMON_SHARING_SHARING_H

#include <stdint.h>

#include "base/err.h"

struct daemon;
struct job;

int sharing_open(struct daemon *d, struct err *e);
void sharing_close(struct daemon *d);

/* Once it is known whose the processes of a new snapshot are. */
void sharing_snapshot(struct daemon *d);
/* Says in a new inventory on which cards memory is held, and what each job has there. */
void sharing_mark(struct daemon *d);

/* What its owner was told and what follows; NULL: nothing. The caller frees. */
char *sharing_warning_text(const struct job *j, int64_t now_us);

#endif
