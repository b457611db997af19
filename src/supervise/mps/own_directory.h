/*
 * own_directory.h - gives each task of a GPU job its own MPS directory.
 *
 * Every CUDA program looks for an MPS daemon in /tmp/nvidia-mps. One that another user runs there, or
 * that is confined to another job's GPUs, makes cuInit fail. A task therefore gets another directory,
 * unless its user names one, or root or that user runs a daemon in the default one outside the queue.
 *
 * The task's own process decides this, because divvyd, and perhaps the supervisor, has another /tmp.
 * The directory's name is random, and only a daemon that the job starts creates it.
 */
#ifndef DIVVY_SUPERVISE_MPS_OWN_DIRECTORY_H
#define DIVVY_SUPERVISE_MPS_OWN_DIRECTORY_H

#include "host/jobdir/jobdir.h"

/* Call in the supervisor, before the first task starts. */
void mps_own_directory_choose(const struct jobdir_spec *s);
/* Call in a process of `task`, as its user. It replaces a directory of another job or task. */
void mps_own_directory_add_environment(const struct jobdir_spec *s, unsigned task, char ***env);
/* Call when the job has no process left. */
void mps_own_directory_remove(const struct jobdir_spec *s);

#endif
