/*
 * queue.h - what comes into the queue, and what is done for the job whose turn it is.
 */
#ifndef DIVVY_DAEMON_QUEUE_QUEUE_H
#define DIVVY_DAEMON_QUEUE_QUEUE_H

#include "daemon/api/api.h"
#include "daemon/store/jobs.h"

struct daemon;
struct job;
struct plan;
struct sched_decision;

/* Submits the jobs that tell owners of this turn (notify/notify.h). Before the commit. */
void owner_hooks_submit(struct daemon *d);

/* ---- job_slices.c: a job that is PREPARING ---- */

/* Begins to make its slices; it starts when they are there, and else goes back to the queue. */
void job_slices_create(struct job *j, const struct plan *p);
/* Takes up what was begun when the last daemon ended. */
void job_slices_resume(struct daemon *d);

/* ---- schedule.c ---- */

/* Starts what can start. */
void jobs_schedule(struct daemon *d);
/* Begins with one that is pending; false: it could not be written. */
bool jobs_start(struct daemon *d, const struct sched_decision *s);

/* ---- maintenance_test_job.c ---- */

/* As maintenance_op_change; a held job is started here on a card that is out. */
void test_job_op_maintenance(void *ctx, struct api_request *req, const struct api_caller *who,
                             const struct maintenance_request *o);

/* ---- submit.c: ops of api.h ---- */

void submit_op(void *ctx, struct api_request *req, const struct api_caller *who,
               struct job_spec *take_spec);
void submit_op_many(void *ctx, struct api_request *req, const struct api_caller *who,
                    struct job_spec *take_specs, size_t count);
/*
 * Names of the kinds of card that a job may run on: the one that it has or that alone would do,
 * else all that would; the first that can start it counts. NULL: no GPU, or all cards are alike.
 */
json_t *submit_gpu_types(const struct daemon *d, uint64_t id);
/* Adds to what its owner is told (or NULL; owned) that he has a share of a card, if it runs on one. */
void submit_note_share(const struct daemon *d, uint64_t id, char **note);
/* Appends leases_advice, if the job has to wait. */
void submit_note_lease(const struct daemon *d, uint64_t id, char **note);
/* The same of each of these, with [] for NULL. */
json_t *submit_gpu_types_of(const struct daemon *d, const json_t *ids);
/* The kind that a place is of; NULL: none, or all cards are alike. Lives until the inventory changes. */
const char *submit_placement_gpu_type(const struct daemon *d, const struct placement *p);
/*
 * Writes a job whose spec is checked, puts it into the queue, and gives its number, of an
 * array the first task's. The turn is writing (commit_begin_write).
 */
int submit_enqueue(struct daemon *d, const struct job_submitter *by, const struct job_spec *s,
                   uint64_t *ret_id, struct err *e);

/* Fills in what nobody named, and refuses what cannot be, as for a new job of `who`. */
int submit_check(struct daemon *d, const struct api_caller *who, struct job_spec *s, struct err *e);

/* ---- update.c: ops of api.h ---- */

void queue_op_change(void *ctx, struct api_request *req, const struct api_caller *who, uint64_t id,
                     json_t *take_change);
void queue_op_resubmit(void *ctx, struct api_request *req, const struct api_caller *who,
                       uint64_t id, json_t *take_change);

/* ---- job_actions.c: ops of api.h ---- */

void queue_op_act(void *ctx, struct api_request *req, const struct api_caller *who, uint64_t id,
                  enum job_action what, const char *indices);

void queue_op_act_many(void *ctx, struct api_request *req, const struct api_caller *who,
                       const struct api_tasks *items, size_t count, enum job_action what,
                       json_t *take_failed);

void queue_op_signal(void *ctx, struct api_request *req, const struct api_caller *who, uint64_t id,
                     const struct job_signal *s, const char *indices);

/* ---- submit_warnings.c: warnings for the submitter. The caller frees them; NULL: none. ---- */

/* Only a mix of GPU models can serve the request. */
char *submit_warn_mixed_models(const struct daemon *d, const struct request *r);
/* The job has or may get a slice smaller than --gpu-mem. Replaces *note, which may be NULL. */
void submit_warn_small_slice(const struct daemon *d, uint64_t id, char **note);

#endif
