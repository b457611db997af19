/*
 * borrowing.h - lends unreserved GPU memory to jobs with --gpu-mem-max, and resizes running shares.
 *
 * core/sharing/borrowing.h decides, and jobs/share_borrowing_state.h keeps the state. A decision is
 * committed, then enforced, and counts only for readings that are taken after that:
 *
 *     jobs_schedule(d);       // may place a job on borrowed memory
 *     borrowing_tick(d);      // sets ceilings, recalls memory, starts waiting jobs
 *     …commit…
 *     shim_update(d);
 *     ceilings_enforce(d);    // the driver's limits; polling reads the records directly
 *
 * Memory that a reservation needs is recalled early enough for the reserved start. A job that does
 * not return memory in time is requeued, or ends as `preempted` if it cannot be requeued.
 */
#ifndef DIVVY_DAEMON_SHARING_BORROWING_H
#define DIVVY_DAEMON_SHARING_BORROWING_H

#include "core/job/api_views.h"

struct api_request;
struct daemon;
struct job;
struct job_spec;
struct sched_explanation;

/* ---- borrowing.c ---- */

void borrowing_tick(struct daemon *d);

/* ---- apply_memory_ceilings.c ---- */

/* Call after the commit, once the shim has the new ceilings. */
void ceilings_enforce(struct daemon *d);

/* ---- recalls.c ---- */

/* Fills in why the job must return memory, or waits for it. False: neither. */
bool recall_reason(const struct job *j, struct reason *ret);
/* Moves an expected start behind the recalls on its GPUs. */
void recall_delay_start(const struct daemon *d, struct sched_explanation *x);
/* The terms of borrowing for whoever submits or changes this job, or NULL. The caller frees it. */
char *recall_terms(const struct daemon *d, const struct job_spec *s);

/* ---- resize_requests.c ---- */

/*
 * Handles a change (core/proto/job_change.h) of a running job's --gpu-mem or --gpu-mem-max. It is
 * decided on a new reading, and answered when the new limits are in force. If this returns a
 * negative errno, the caller responds instead.
 */
int resize_request(struct job *j, struct api_request *req, uid_t by, json_t *change, struct err *e);
/* Call before jobs_schedule. */
void resize_tick(struct daemon *d);

#endif
