/*
 * task_specs.h - the command and variables with which a task of an array runs again.
 *
 * The tasks of an array share one spec, which `divvy change` replaces for those that wait. A task that
 * has started first gets a copy of its own. Reruns and added tasks use the shared spec (store_job_spec).
 * The changes that named a task are stored too, so that a rerun of that task can repeat them.
 *
 *     store_keep_task_spec(s, started->id, e);
 *     store_set_spec(s, array_id, &changed, e);
 */
#ifndef DIVVY_DAEMON_STORE_TASK_SPECS_H
#define DIVVY_DAEMON_STORE_TASK_SPECS_H

#include <jansson.h>

#include "core/job/job.h"
#include "daemon/store/store.h"

/* Copies the spec of the task's array, unless the task has its own already. */
[[nodiscard]] int store_keep_task_spec(struct store *s, uint64_t id, struct err *e);
/* Replaces the task's own spec and environment with the result of `change`. -E2BIG. */
[[nodiscard]] int store_set_task_spec(struct store *s, uint64_t id, const struct job_spec *spec,
                                      json_t *change, struct err *e);
/* Lets the task use that of its array again. A missing row is no error. */
[[nodiscard]] int store_drop_task_spec(struct store *s, uint64_t id, struct err *e);

/* The task's own spec, without its script and environment, or NULL. The caller releases it. */
json_t *store_task_spec_json(struct store *s, uint64_t id);
/* The changes that named the task, oldest first, or NULL. The caller releases them. */
json_t *store_task_changes(struct store *s, uint64_t id);

typedef void changed_task_fn(uint64_t id, uint32_t index, void *arg);
/* Visits the tasks that a change has named, by ascending index. */
[[nodiscard]] int store_each_changed_task(struct store *s, uint64_t array_id, changed_task_fn *fn,
                                          void *arg, struct err *e);

#endif
