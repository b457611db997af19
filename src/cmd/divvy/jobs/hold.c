#include "client/command/job_ids.h"

static const char hold_doc[] =
    "Keeps waiting jobs from starting until they are released.\vThey keep their place in the "
    "queue. When an operator holds somebody else's job, only operators can release it. Write tasks "
    "of an array as 41_7 or 41_[3-9]; 41 means the whole array.";

static const char release_doc[] = "Lets held jobs start again, at their old place in the queue.";

int subcommand_hold(struct session *s, int argc, char **argv)
{
    return job_ids_run_action(s, argc, argv, "hold", hold_doc, JOB_ACTION_HOLD);
}

int subcommand_release(struct session *s, int argc, char **argv)
{
    return job_ids_run_action(s, argc, argv, "release", release_doc, JOB_ACTION_RELEASE);
}
