/* `divvy hold` and `divvy release`. */
#include "client/command/job_ids.h"

static const char hold_doc[] =
    "Prevents waiting jobs from starting until they are released.\vThey keep their position in the "
    "queue. A job that has started keeps running, and is held if it returns to the queue. "
    "When an operator holds another user's job, only operators can release it. Write array "
    "tasks as 41_7 or 41_[3-9]; 41 means the whole array.";

static const char release_doc[] =
    "Releases held jobs, which keep their position in the queue.\vA job that could not start, as "
    "when its directory was unavailable, is tried again at once.";

int subcommand_hold(struct session *s, int argc, char **argv)
{
    return job_ids_run_action(s, argc, argv, "hold", hold_doc, JOB_ACTION_HOLD);
}

int subcommand_release(struct session *s, int argc, char **argv)
{
    return job_ids_run_action(s, argc, argv, "release", release_doc, JOB_ACTION_RELEASE);
}
