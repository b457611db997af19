/*
 * job_change.h - changes to a submitted job, for `divvy change`.
 *
 * A change is a JSON object with the submission keys to replace; null restores the default. The
 * result is validated like a new job. The command and its directory cannot be changed. For an
 * array, only the limit on running tasks can: "%4", or "%0" for no limit. A new `request`
 * keeps `no_shim`, and keeps `mps` and `gpu_mem_max_bytes` if they can apply to it.
 *
 *     {"limit_us": 7200000000, "dependency": null}
 */
#ifndef DIVVY_CORE_PROTO_JOB_CHANGE_H
#define DIVVY_CORE_PROTO_JOB_CHANGE_H

#include "core/job/job.h"
#include "base/parse/json_fields.h"

/*
 * Stores `s` with the change applied in `ret`, which has only the submitted attributes and which
 * the caller releases. Returns -EINVAL for an immutable key or an invalid value.
 */
int job_change_apply(const struct job_spec *s, json_t *change, struct job_spec *ret, struct err *e);

/* Names the options that a change removed without asking for it, or NULL. The caller frees it. */
char *job_change_dropped_note(const struct request *old, const struct request *now,
                              const json_t *change);

/* True if the change sets --gpu-mem or --gpu-mem-max. */
bool job_change_is_resize(const json_t *change);
/*
 * Applies such a change to the request of a running job, which keeps its other members, except for
 * a --gpu-mem-max below the new size. Returns -EBUSY if it changes anything else, and -EINVAL or
 * -ERANGE for an invalid size.
 */
int job_change_resize(const struct request *old, json_t *change, struct request *ret,
                      struct err *e);

/* True if a change may have this key of a submission; false for NULL. */
bool job_change_allows(const char *key);
/*
 * Operators may change when, where and with how much another user's job runs, but not what it runs.
 * Returns the first key of the change that is not listed for them, or NULL. It is borrowed.
 */
const char *job_change_owners_key(json_t *change);
/* True if the change has this key. */
bool job_change_has(const json_t *change, const char *key);
/* True if this is its only key. */
bool job_change_has_only(const json_t *change, const char *key);

#endif
