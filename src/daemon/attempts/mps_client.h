/*
 * mps_client.h - the start and the end of an attempt whose tasks are MPS clients.
 *
 * sharing/mps_jobs.h keeps `struct attempt_mps` up to date. For a job without --mps, only
 * mps_client_prepare does anything.
 */
#ifndef DIVVY_DAEMON_ATTEMPTS_MPS_CLIENT_H
#define DIVVY_DAEMON_ATTEMPTS_MPS_CLIENT_H

#include "core/job/reason.h"
#include "core/job/stop.h"
#include "host/jobdir/jobdir.h"

struct daemon;
struct job;

/*
 * Before gpu_env_prepare. Removes inherited CUDA_MPS_* variables from an MPS job, and from any job
 * that an MPS job submitted. Makes an MPS job name its GPU by UUID, since the server renumbers it.
 */
void mps_client_prepare(const struct daemon *d, struct jobdir_spec *s);
/* Appends the variables of a task that holds `share`. `env` as in strv_add. */
void mps_client_add_env(const struct daemon *d, const struct jobdir_spec *s,
                        const struct allocation *share, char ***env);

/* The job has failed, and its servers have not been checked since. Bounded by a time limit. */
bool mps_client_exit_is_unexplained(const struct job *j);

/* The job has failed while its server had no room for clients (sharing/mps_client_counts.h). */
bool mps_client_was_refused(const struct job *j);

/* For an attempt whose server has failed: */
/* Is it known to have caused the fault? MPS itself does not say which client did. */
bool mps_client_caused_fault(const struct job *j);
/* Records the failure. The stop is final if it caused the fault, or an earlier attempt had one. */
struct stop mps_client_stop(const struct job *j);
void mps_client_add_cause(const struct job *j, struct reason *why);

/* As faults_classify_exit. Returns false if MPS has nothing to do with the exit. */
bool mps_client_classify_exit(struct job *j, struct reason *why);

#endif
