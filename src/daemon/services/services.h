/*
 * services.h - long-running servers with replicas (core/service/service_spec.h).
 *
 * Each replica is an ordinary job of the service's owner, and so is the built-in endpoint. This
 * module decides that there should be one. In each loop iteration it compares a service's spec with
 * its jobs and their status files, asks the controller (core/service/controller/) for the next
 * step, and performs it. Starting and recovering are that same path.
 *
 * The database has the specs and one record per replica job, written in the same transaction as the
 * job. The links under RUN/services/NAME/ are not stored. They follow the committed state, and a
 * replica is signalled only after its links are gone. After a restart, only the drain time and the
 * idle time begin again. While the database cannot be written, no step is taken, but a replica
 * whose job has ended loses its links.
 *
 *     client -> divvy-endpoint, nginx or HAProxy -> N.sock -> the server's socket
 *                                                          -> divvy-replica -> the server's port
 *
 * These processes communicate only through that directory (host/servicedir/servicedir.h), so they
 * keep serving while divvyd is down.
 *
 * Servers size their caches by the free memory. On a shared GPU, a launch therefore waits while
 * another replica's memory grows, unless both have the shim: up to 10 minutes if that one was given
 * a memory fraction, and otherwise up to a minute. The endpoint's Retry-After is at most half of
 * sleep_after, so that a replica that starts early is still awake when the client returns.
 */
#ifndef DIVVY_DAEMON_SERVICES_SERVICES_H
#define DIVVY_DAEMON_SERVICES_SERVICES_H

#include "daemon/api/api.h"

#define SERVICES_MAX 256u

struct config_warnings;
struct daemon;
struct job;
struct service_spec;
struct service_view;

/* Adds a warning for each service whose owner is gone, or may no longer run it. */
void services_add_warnings(const struct daemon *d, struct config_warnings *ret);

/* ---- for recovery.c ---- */

/* Stops a service that a restored database has, although it was removed after the backup. */
void services_keep_stopped(struct daemon *d, const char *name);
/*
 * Call after attempts_sweep and before services_committed. A service takes over its running jobs
 * that it has no record of. Its other unknown jobs, and those of unknown services, are cancelled.
 */
void services_adopt_jobs(struct daemon *d);

/* ---- for loop.c ---- */

/* Call after jobs_load. */
int services_load(struct daemon *d, struct err *e);
void services_done(struct daemon *d);
/* Samples the replicas' GPUs, and cancels jobs that no service has a record of. */
void services_snapshot(struct daemon *d);
/* Performs the steps that are due. Call before jobs_schedule, which would give away freed slices. */
void services_tick(struct daemon *d);
/* Call after jobs_schedule: a replica that is still pending has found no room. */
void services_scheduled(struct daemon *d);
/* Updates the links. Call after the commit, and before jobs are signalled. */
void services_committed(struct daemon *d);
/*
 * Call before a job's deferred actions. Creates a replica's directory, or postpones its launch
 * while another replica is loading on the same shared GPU.
 */
void services_prepare_launch(struct job *j);
/* When services_tick must be called at the latest, on each clock; INT64_MAX: never. */
struct now services_next(const struct daemon *d);

/* ---- for metrics ---- */

size_t services_count(const struct daemon *d);
/* The full view of the i-th service by name. The caller calls service_view_done. */
void services_view(struct daemon *d, size_t i, struct service_view *ret);

#endif
