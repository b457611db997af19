/*
 * job_reconcile.h - do Slurm's jobs and their leases still know of each other?
 *
 * The plugin asks for a lease before a job's first process, and gives it back after its last. A
 * slurmd that is killed between the two leaves a lease without a job, or a job that runs without
 * a process; a type that was away for a moment leaves jobs that wait for ever. Pure: what squeue
 * prints and the leases go in, and what is to be done comes out. A job without a lease is never
 * touched, but for one that waits in vain.
 */
#ifndef DIVVY_SLURM_CONF_JOB_RECONCILE_H
#define DIVVY_SLURM_CONF_JOB_RECONCILE_H

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

/* For squeue -o. */
#define SLURM_JOBS_FORMAT "%A|%T|%r|%b|%B|%i|%N"

enum slurm_action_kind {
    SLURM_RETURN_LEASE, /* its job has ended or left the node: the lease is given back */
    SLURM_REQUEUE,      /* its script runs here for a minute, and never asked for its slice */
    SLURM_RELEASE,      /* it waits for a slice that was not there when it was looked at */
};

struct slurm_action {
    enum slurm_action_kind kind;
    uint64_t job;
};

struct slurm_actions {
    struct slurm_action *list;
    size_t count, alloc;
};

#define SLURM_ACTIONS_INIT                                                                         \
    {                                                                                              \
        .list = NULL                                                                               \
    }
void slurm_actions_done(struct slurm_actions *a);

/* "its lease is given back, since it has ended" */
const char *slurm_action_text(enum slurm_action_kind a);

/* The ID of the Slurm job that holds a lease of GET /v1/leases; 0: it is not Slurm's. */
uint64_t slurm_lease_job(json_t *lease);

/* "40_2" for an array task, whose plain ID may mean the whole array to scontrol. Caller frees. */
char *slurm_job_name(const char *squeue, uint64_t job);

/*
 * Minutes to add to the time limit of a job whose lease is queued, for its wait between the two
 * times. Each minute is due ten seconds after it begins, so short waits change nothing.
 */
int64_t slurm_time_extension_minutes(json_t *lease, int64_t from_wall_us, int64_t to_wall_us);

/*
 * `leases` as GET /v1/leases of the node has them. A job may have nodes on which it starts nothing,
 * and a person may hold one without a command: only a script that should run on `node` is judged by
 * whether it does.
 */
void slurm_jobs_reconcile(const char *squeue, json_t *leases, const char *node, int64_t now_wall_us,
                          struct slurm_actions *ret);

#endif
