/*
 * command_check_policy.h - decides whether a problem with a job's command is an error or a warning.
 *
 * client/submit/command_check.h finds the problem. Only a job that is certain to fail is refused: a
 * missing file can still appear while the job waits, for example because an earlier job builds it.
 *
 * So a missing program causes only a warning beside unfinished jobs or an unavailable GPU, with a
 * prolog or PAM, and with --dependency, --begin, --hold or --on-start. For an interpreter's missing
 * script, `run` and `submit --wait` always only warn, because they exit as the interpreter does.
 */
#ifndef DIVVY_CLIENT_SUBMIT_COMMAND_CHECK_POLICY_H
#define DIVVY_CLIENT_SUBMIT_COMMAND_CHECK_POLICY_H

#include "client/command/subcommand.h"

struct preflight {
    const char *before; /* the command line up to the command, for suggestions */
    bool must_exist;    /* no "--" was given, so the first word may be a misspelled job script */
    bool follows_jobs;  /* earlier jobs of the same batch file are not queued yet */
};

/*
 * 0: no problem. 1: queue the job, with the warning in `e`. -ENOENT, -EACCES: refuse it.
 * Queries divvyd only after it has found a problem.
 */
int preflight_check(const struct session *session, const struct preflight *p,
                    const struct job_spec *spec, struct err *e);

/*
 * Returns a warning if the job overrides CUDA_VISIBLE_DEVICES in a way that is harmful on this
 * server, or NULL. Caller frees. Queries divvyd only after it has found such a setting.
 */
char *preflight_visible_devices(const struct session *session, const struct job_spec *spec);
/* The same for a value in the submitter's environment, which has no effect. */
char *preflight_inherited_devices(const struct session *session, const struct job_spec *spec);

#endif
