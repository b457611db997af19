/*
 * task_specs.h - the command and variables with which a task of an array runs again.
 *
 * The tasks of an array share one spec, which `divvy change` replaces for those that wait. A task that
 * has started first gets a copy of its own. Copies and added tasks use the shared spec (store_job_spec).
 *
 *     store_keep_task_spec(s, started->id, e);
 *     store_set_spec(s, array_id, &changed, e);
 */
#ifndef DIVVY_DAEMON_STORE_TASK_SPECS_H
#define DIVVY_DAEMON_STORE_TASK_SPECS_H

#include "core/job/job.h"
#include "daemon/store/store.h"

/* Copies the spec of the task's array, unless the task has its own already. */
[[nodiscard]] int store_keep_task_spec(struct store *s, uint64_t id, struct err *e);
/* Replaces the task's own spec and environment. */
[[nodiscard]] int store_set_task_spec(struct store *s, uint64_t id, const struct job_spec *spec,
                                      struct err *e);
/* Lets the task use that of its array again. A missing row is no error. */
[[nodiscard]] int store_drop_task_spec(struct store *s, uint64_t id, struct err *e);

#endif
