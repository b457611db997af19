/* `divvy requeue`: returns running jobs to the queue. */
#include "client/command/job_ids.h"

static const char doc[] =
    "Stops running jobs and returns them to their original position in the queue.\vThey restart "
    "from the beginning; DIVVY_ATTEMPT counts the attempts. Jobs submitted with --no-requeue or "
    "started with divvy run cannot be requeued.";

int subcommand_requeue(struct session *s, int argc, char **argv)
{
    return job_ids_run_action(s, argc, argv, "requeue", doc, JOB_ACTION_REQUEUE);
}
