/*
 * job_change.h - what can be changed of a job that was submitted.
 *
 * A change is an object with the keys of a submission that are to be different; null is
 * what the job would have if nobody had named the key. All else stays as it was, so the
 * same checks hold for the result as for a new job. What it runs, and where, is no part of it,
 * and of an array only how many of its tasks may run at a time: "%4", or "%0" for all.
 *
 *     {"limit_us": 7200000000, "dependency": null}
 */
#ifndef DIVVY_CORE_PROTO_JOB_CHANGE_H
#define DIVVY_CORE_PROTO_JOB_CHANGE_H

#include "core/job/job.h"
#include "base/parse/json_fields.h"

/*
 * `s` with the change; the caller ends `ret`, which has of the facts only what is submitted.
 * -EINVAL: a key that cannot be changed, or a value that no job can have.
 */
int job_change_apply(const struct job_spec *s, json_t *change, struct job_spec *ret, struct err *e);

/* Does it have this key? */
bool job_change_has(const json_t *change, const char *key);
/* Is this key all that it has? */
bool job_change_has_only(const json_t *change, const char *key);

#endif
