/*
 * leases.h - parts that others have whom Divvy does not run (core/proto/lease.h).
 *
 * A lease is asked for by what is wanted or by the part itself. It is answered when its
 * slice is there, or refused at once: who asks has a scheduler of his own, or a person
 * who decides. It stands in the store before its slice is cut, and until it is given back.
 * Queue, layouts and maintenance see whoever has it as they see a job; no start that was
 * promised to a job comes later for it.
 *
 * A lease with `wait` is queued instead of refused, and answered in state "waiting" (queued.c).
 *
 * It ends when it is given back, when what it was to live with has ended, or when its time
 * is over; but never while something uses its parts: then it is overdue, and is charged
 * on. Only one that was made with `end` has programs ended, those of its user alone; and only
 * an operator says that of somebody else's.
 *
 * What decides is pure (policy.h); where a part is found stands in placement.c.
 */
#ifndef DIVVY_DAEMON_LEASES_LEASES_H
#define DIVVY_DAEMON_LEASES_LEASES_H

#include "daemon/api/api.h"
#include "core/proto/lease.h"

#define LEASES_MAX 1024u

struct daemon;
struct job;

int leases_load(struct daemon *d, struct err *e);
void leases_done(struct daemon *d);
/* The picture is about to be thrown away: whoever waits for a slice is told why. */
void leases_on_commit_failed(struct daemon *d, const struct err *why);

/* Says in a new inventory who has what; before strangers are sought on what is left. */
void leases_mark_allocations(struct daemon *d);
/* The next lease on whose allocation the process runs, from *at = 0; NULL after the last. */
const struct lease *leases_next_for_process(const struct daemon *d, const char *gpu_uuid,
                                            const struct gpu_process *p, size_t *at);
/* A snapshot was taken into the picture: whose process is gone, whose slice? */
void leases_snapshot(struct daemon *d);
/* Those whose slices went away get them again, if they are to be had; right before jobs are scheduled. */
void leases_reallocate(struct daemon *d);
/* Those whose time is over. */
void leases_tick(struct daemon *d);
/* The next moment of the wall clock at which the time of one is over; INT64_MAX: none. */
int64_t leases_next_us(const struct daemon *d);

/* For a job that waits while its owner holds a lease: how to use it. Or NULL. The caller frees. */
char *leases_advice(const struct daemon *d, const struct job *j);

/* Each in turn; begin with *i 0, NULL ends. */
const struct lease *leases_next(const struct daemon *d, size_t *i);

/*
 * `divvyd --child confine:195:0,195:1` closes these devices to the Slurm step that runs it. The
 * Slurm plugin does so while divvyd is down; RUN/slurm-fallback holds the program and the argument.
 * Returns an exit status.
 */
#define LEASES_CONFINE_CHILD "confine:"
int leases_confine_child_main(const char *devices);

/* ---- for the API ---- */
void leases_op_make(void *ctx, struct api_request *req, const struct api_caller *who,
                    const struct lease_request *o);
void leases_op_end(void *ctx, struct api_request *req, const struct api_caller *who, uint64_t id);
/* All, or one (-ENOENT). New reference. */
json_t *leases_op_list(void *ctx);
int leases_op_show(void *ctx, uint64_t id, json_t **ret, struct err *e);
/* What its holder is told and may open: for operators and for him. -EPERM, -ENOENT, -EAGAIN. */
int leases_op_grant(void *ctx, const struct api_caller *who, uint64_t id, json_t **ret,
                    struct err *e);

/*
 * Keeps the caller's own Slurm step from the cards that Divvy gives out, but for what the lease of
 * that job has. -EPERM: it is somebody else's; -ENOENT: the caller is in no step; -EAGAIN.
 */
int leases_op_confine(void *ctx, const struct api_caller *who, const struct lease_step *step,
                      json_t **ret, struct err *e);
/* As leases_op_end, by its kind and id; one that is not there was given back. */
void leases_op_return(void *ctx, struct api_request *req, const struct api_caller *who,
                      const struct lease_key *key);

#endif
