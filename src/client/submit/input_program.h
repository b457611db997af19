/*
 * input_program.h - finds a batch job whose interpreter would read its program from standard input.
 *
 * A batch job's input is empty, so `divvy submit -- python3 - <<END` would run nothing and complete.
 * Only the command decides. The submitter's input is never examined, because a loop with
 * `while read` shares it.
 *
 *     python3 -                          refused
 *     cd src && uv run python            refused
 *     ./prepare && python3 -             a warning: the job does other work too
 *     python3 - <train.py                accepted, as is everything that is not understood
 *
 * No I/O.
 */
#ifndef DIVVY_CLIENT_SUBMIT_INPUT_PROGRAM_H
#define DIVVY_CLIENT_SUBMIT_INPUT_PROGRAM_H

#include "base/err.h"
#include "core/job/job.h"

/* 0: no problem. 1: queue the job, with the warning in `e`. -EINVAL: it would do nothing. */
int input_program_check(const struct job_spec *spec, struct err *e);

#endif
