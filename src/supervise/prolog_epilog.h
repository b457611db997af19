/*
 * prolog_epilog.h - runs the administrator's prolog and epilog around an attempt.
 *
 * They run as the supervisor's user (root, or the owner of a private instance), outside the job's
 * cgroups. Their environment is minimal and has nothing chosen by the job's user: PATH, DIVVY_HOOK
 * (the hook's name), DIVVY_UID, DIVVY_GID, DIVVY_USER, DIVVY_ROOT, DIVVY_JOB_ID and the device
 * variables of all tasks, comma-separated. A program that another user could modify is not run.
 *
 *     struct hook h = { .name = "prolog", .program = spec->prolog, .dir = dir };
 *     if (hook_run(&h, spec, e) < 0) the GPU must not be used
 */
#ifndef DIVVY_SUPERVISE_PROLOG_EPILOG_H
#define DIVVY_SUPERVISE_PROLOG_EPILOG_H

#include "host/jobdir/jobdir.h"

struct hook {
    const char *name;    /* "prolog", "epilog" */
    const char *program; /* absolute path */
    int dir;             /* job directory whose `stop` kills the hook; -1: not stoppable */
};

/*
 * Runs the hook for at most spec->hook_limit_us. Returns 0 if it exits with 0. -ECANCELED: the
 * attempt was stopped and the hook killed. Other errors include the end of its output. Its process
 * group is killed afterwards, and it dies with the supervisor.
 */
int hook_run(const struct hook *h, const struct jobdir_spec *spec, struct err *e);

#endif
