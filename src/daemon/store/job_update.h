/*
 * job_update.h - what was submitted is changed before it runs, or its time limit while it does.
 */
#ifndef DIVVY_DAEMON_STORE_JOB_UPDATE_H
#define DIVVY_DAEMON_STORE_JOB_UPDATE_H

#include "daemon/store/jobs.h"

/* What the row of f->id has of what people ask for; `why` as in store_set_why. -ENOENT. */
int store_set_attrs(struct store *s, const struct job_attrs *f, int tells, json_t *why,
                    struct err *e);
/* The rest of it, without the environment; of an array, by its first task. -ENOENT. */
int store_set_spec(struct store *s, uint64_t id, const struct job_spec *spec, struct err *e);
/* What it waits for beside its turn, which may have been nothing before. */
int store_set_dependencies(struct store *s, uint64_t id, const struct job_spec *spec,
                           struct err *e);

#endif
