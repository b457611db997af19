#include "client/command/job_ids.h"

static const char doc[] =
    "Stops running jobs and puts them back into the queue, at their old place.\vThey start again "
    "from the beginning; DIVVY_ATTEMPT counts the attempts. Jobs submitted with --no-requeue and "
    "jobs started with divvy run are refused.";

int subcommand_requeue(struct session *s, int argc, char **argv)
{
    return job_ids_run_action(s, argc, argv, "requeue", doc, JOB_ACTION_REQUEUE);
}
