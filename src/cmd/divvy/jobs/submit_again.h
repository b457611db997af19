/* submit_again.h - `divvy submit --again`: submits copies of earlier jobs, with corrections. */
#ifndef DIVVY_CMD_DIVVY_JOBS_SUBMIT_AGAIN_H
#define DIVVY_CMD_DIVVY_JOBS_SUBMIT_AGAIN_H

#include "cmd/divvy/jobs/submit_call.h"

/* Copies the jobs of `call->again`, or exports the copy for another server. Returns an exit status. */
int submit_again(const struct session *s, struct submit_call *call);
/* Submits the copy that another server has exported. Returns an exit status. */
int submit_copy_from_server(const struct session *s, const struct submit_call *call);

#endif
