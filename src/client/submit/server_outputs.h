/* server_outputs.h - keeps jobs on separate servers from truncating each other's output. */
#ifndef DIVVY_CLIENT_SUBMIT_SERVER_OUTPUTS_H
#define DIVVY_CLIENT_SUBMIT_SERVER_OUTPUTS_H

#include "core/job/job.h"

/*
 * Makes a job from another host append to a file that is named after its ID, because a job of
 * another server can have the same ID. Says so unless `quiet`.
 */
void server_outputs_keep(struct job_spec *spec, bool quiet);

#endif
