/* output_warnings.h - warns at submission of an output whose directory the job cannot create. */
#ifndef DIVVY_CLIENT_SUBMIT_OUTPUT_WARNINGS_H
#define DIVVY_CLIENT_SUBMIT_OUTPUT_WARNINGS_H

#include "core/job/job.h"

/*
 * For a directory that need not exist yet, such as /data/runs/%j. At the start, a typing error in it
 * looks like an absent mount, and the job would wait for a day. Prints to standard error, once.
 */
void output_warnings_print(const struct job_spec *s);

#endif
