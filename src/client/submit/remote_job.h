/*
 * remote_job.h - what `submit` and `run` do differently for a user on another host.
 *
 * In `divvy --host gpu03 submit --again gpu02:41`, both servers run the same command line. gpu02
 * prints the changed copy instead of submitting it, and gpu03 submits that copy.
 */
#ifndef DIVVY_CLIENT_SUBMIT_REMOTE_JOB_H
#define DIVVY_CLIENT_SUBMIT_REMOTE_JOB_H

#include "client/command/subcommand.h"

struct remote_job {
    bool exports_copy;  /* --again prints the copy */
    bool is_redirected; /* the sender has a terminal, but prints to a file */
    const char *copy;   /* --again submits this JSON; NULL: none */
    /* `run` calls this once its job is queued. May be NULL. */
    void (*on_queued)(const struct remote_job *job);
    void *arg;
};

bool remote_job_exports_copy(const struct session *s);
bool remote_job_has_copy(const struct session *s);
/* Prints the copy of job `id` with `change` applied, and returns an exit status. */
int remote_job_export_copy(const struct session *s, struct client *c, uint64_t id, json_t *change);
/* Reads the copy that another server has printed. The caller always releases `ret`. -EINVAL. */
int remote_job_read_copy(const struct session *s, struct job_spec *ret, struct err *e);

/* Gives the variable in `env` the value that this process has, or removes it. */
void remote_job_use_own_variable(char ***env, const char *name);

#endif
