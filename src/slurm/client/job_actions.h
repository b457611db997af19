/*
 * job_actions.h - submits, changes, cancels, holds, releases and requeues Slurm's jobs.
 *
 * The bodies and responses are those of divvyd's routes in docs/openapi.yaml, and the errors those
 * of client/rpc/client.h. All calls block. The caller decrefs *ret.
 */
#ifndef DIVVY_SLURM_CLIENT_JOB_ACTIONS_H
#define DIVVY_SLURM_CLIENT_JOB_ACTIONS_H

#include "base/parse/json_fields.h"
#include "core/job/api_views.h"

/* POST /v1/jobs, /v1/batch, /v1/when and /v1/cancel. */
int slurm_submit(json_t *body, json_t **ret, struct err *e);
int slurm_submit_batch(json_t *body, json_t **ret, struct err *e);
int slurm_estimate_start(json_t *body, json_t **ret, struct err *e);
int slurm_cancel(json_t *body, json_t **ret, struct err *e);

/* Holds, releases or requeues a job, an array or, unless `indices` is NULL, some of its tasks. */
int slurm_control(uint64_t id, const char *indices, enum job_action action, struct err *e);

/* PATCH /v1/jobs/KEY, for a job, the pending tasks of an array, or a task's key (job_rows.h). */
int slurm_change(uint64_t key, json_t *change, struct err *e);

/*
 * Replaces this process by srun, which runs the attached job, and exits with `failure_status` if
 * Slurm fails. Returns only on failure.
 */
int slurm_exec_attached(const struct job_spec *spec, int failure_status, struct err *e);

#endif
