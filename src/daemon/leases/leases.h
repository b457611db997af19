/*
 * leases.h - GPUs and slices leased to Slurm, Kubernetes or a user (core/proto/lease.h).
 *
 * A lease is an allocation outside the job queue. It is requested by size, profile or address, and
 * is either granted once its slice exists or refused at once, since the requester does its own
 * scheduling. A lease with `wait` is queued instead of refused, and answered in state "waiting"
 * (waiting_leases.c).
 *
 * A lease is in the database from before its slice is created until it is released. The queue,
 * layouts and maintenance treat its holder like a job. It never delays a job's reservation.
 *
 * It ends when it is released, when the process or cgroup that it is tied to ends, or when it
 * expires, but never while its allocation is in use: it is then overdue and still charged. Only a
 * lease made with `end` terminates processes, and only those of its user. Only operators may set
 * `end` for another user.
 *
 * Pods get limits with their leases: the CUDA shim on a share (pod_shim.c), or an MPS server on a
 * whole GPU (pod_mps.c).
 *
 * lifecycle_policy.h has the decision logic, and placement.c finds the allocation.
 */
#ifndef DIVVY_DAEMON_LEASES_LEASES_H
#define DIVVY_DAEMON_LEASES_LEASES_H

#include "daemon/api/api.h"
#include "core/proto/lease.h"

#define LEASES_MAX 1024u
#define LEASE_USER_SIZE sizeof((struct lease *)NULL)->user

struct daemon;
struct job;
struct shimdir_usage;

int leases_load(struct daemon *d, struct err *e);
void leases_done(struct daemon *d);
/* Fails all clients that wait for a slice. Call before the in-memory state is discarded. */
void leases_on_commit_failed(struct daemon *d, const struct err *why);

/*
 * After a restore: a lease that has expired since the backup ends no process, because those on its
 * GPU may have started later. Leases keep slices that the database lacks. Call in a transaction.
 */
void leases_adopt_processes(struct daemon *d);

/* Marks the leases' allocations in a new inventory. Call before unmanaged_mark_allocations. */
void leases_mark_allocations(struct daemon *d);
/* Marks the pods' shares that the shim limits, and their MPS servers. Call after sharing_mark. */
void leases_mark_pod_limits(struct daemon *d);
/* Call in each round, between mps_servers_begin and mps_servers_end. */
void leases_require_mps_servers(struct daemon *d);
/* The next lease on whose allocation the process runs, from *at = 0; NULL after the last. */
const struct lease *leases_next_for_process(const struct daemon *d, const char *gpu_uuid,
                                            const struct gpu_process *p, size_t *at);
/* After a snapshot: releases leases that have ended, and detects lost slices. */
void leases_snapshot(struct daemon *d);
/* Allocates slices to waiting leases where possible. Call just before jobs are scheduled. */
void leases_reallocate(struct daemon *d);
/* Handles leases that have expired. */
void leases_tick(struct daemon *d);
/* Wall time of the next expiry; INT64_MAX if none. */
int64_t leases_next_us(const struct daemon *d);

/* For a job that waits while its owner holds a lease: how to use it. Or NULL. The caller frees. */
char *leases_advice(const struct daemon *d, const struct job *j);

/* "NAMESPACE/POD/CONTAINER", or "NAMESPACE/POD" for a DRA claim. NULL: it is not one pod's. */
const char *lease_pod(const struct lease *l);
/*
 * Every lease counts in `divvy usage`, under these names. Without a user or account, they are
 * "k8s/NAMESPACE" for a pod's user, and otherwise the lease's kind.
 * A user's name is cut to the length that the usage filters accept.
 */
void lease_usage_user(const struct lease *l, char ret[LEASE_USER_SIZE]);
const char *lease_usage_account(const struct lease *l);
/* The processes of its container on that GPU. False: it has no shim, or no readable ledger. */
bool leases_read_shim_ledger(const struct daemon *d, const struct lease *l, const char *gpu_uuid,
                             struct shimdir_usage *ret);

/* Iterates over all leases. Start with *i = 0; returns NULL at the end. */
const struct lease *leases_next(const struct daemon *d, size_t *i);

/*
 * A VM that runs on a vGPU has a lease on a fraction of the GPU (vm_leases.c). Its ref is the vGPU,
 * its name the VM's, and its reason the vGPU's type. leases_hold_for_vm creates it unless it
 * exists. leases_release_vm returns false if the database is not writable.
 */
bool lease_is_of_vm(const struct lease *l);
void leases_hold_for_vm(struct daemon *d, const struct lease_request *o,
                        const struct allocation *a);
bool leases_release_vm(struct daemon *d, uint64_t id);

/*
 * `divvyd --child confine:195:0,195:1` closes these devices to the Slurm step that runs it. The
 * Slurm plugin does so while divvyd is down; RUN/slurm-fallback holds the program and the argument.
 * Returns an exit status.
 */
#define LEASES_CONFINE_CHILD "confine:"
int leases_confine_child_main(const char *devices);

#endif
