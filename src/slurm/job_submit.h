/*
 * job_submit.h - the Lua script that slurmctld runs on each submission.
 *
 * It turns --slice into GRES, and adds the memory units (unit:mem) that Slurm schedules by. It
 * works as job_submit.lua, or loaded with dofile() at the end of a site's own script. Pure.
 */
#ifndef DIVVY_SLURM_JOB_SUBMIT_H
#define DIVVY_SLURM_JOB_SUBMIT_H

#include "slurm/write.h"

/* The script for the profiles in `c`. The caller frees it. */
char *slurm_job_submit_script(const struct slurm_host *n, const struct slurm_counts *c);

#endif
