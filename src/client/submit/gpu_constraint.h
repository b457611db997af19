/*
 * gpu_constraint.h - Slurm's --constraint as a GPU type.
 *
 * If a job requests GPUs and names no type, its constraint selects the installed models that it
 * names. Other words are ignored, and so is a constraint with which divvyd would refuse the job.
 *
 *     a100|h100   a100&80gb   gpu_a100&infiniband   GPU_SKU:A100_SXM4   a100_80   a100-nvlink
 *
 * The translation of sbatch's options knows no GPUs, so it leaves the constraint in the job's
 * variable SLURM_JOB_CONSTRAINTS.
 */
#ifndef DIVVY_CLIENT_SUBMIT_GPU_CONSTRAINT_H
#define DIVVY_CLIENT_SUBMIT_GPU_CONSTRAINT_H

#include "client/command/subcommand.h"

/*
 * Sets the GPU type of `spec`, or advises that its constraint is ignored. It asks divvyd only about
 * a job with a constraint, and fails only if it gets no answer.
 */
int gpu_constraint_apply(struct client *c, struct job_spec *spec, struct err *e);

#endif
