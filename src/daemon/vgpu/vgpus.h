/*
 * vgpus.h - creates, removes and restores the vGPUs of the GPUs in pool vgpu.
 *
 * A request waits for a snapshot that is newer than itself, is planned as a whole
 * (core/vgpu/plan/), and runs as one journaled plan. Requests run one at a time, in order.
 *
 * The database has each GPU's settings and persistent vGPUs. Their next version is committed with
 * the plan, and takes effect only if the plan completes, also after a crash. A persistent vGPU that
 * is missing, as after a reboot, is recreated on the same VF and with the same UUID; failures are
 * retried with backoff. vGPUs that other programs create are shown, but not restored.
 *
 * While a VM runs on a vGPU, it holds the GPU through a lease, and its time counts as usage.
 *
 * Applying a file also forgets the missing vGPUs of its GPUs, such as those that another program
 * has replaced, so divvyd stops trying to restore them.
 */
#ifndef DIVVY_DAEMON_VGPU_VGPUS_H
#define DIVVY_DAEMON_VGPU_VGPUS_H

#include "daemon/api/api.h"

struct daemon;

int vgpus_load(struct daemon *d, struct err *e);
/* Clients that still wait get an error. */
void vgpus_done(struct daemon *d);
/* Fails all waiting clients. Call before the in-memory state is discarded. */
void vgpus_on_commit_failed(struct daemon *d, const struct err *why);

/* After a snapshot, before leases_snapshot: starts and ends the leases of VMs. */
void vgpus_snapshot(struct daemon *d);
/* Marks persistent and missing vGPUs in a new inventory. */
void vgpus_mark(struct daemon *d);
/* Answers waiting clients, and starts the next restore or request. */
void vgpus_tick(struct daemon *d);

/*
 * May the GPU move to this pool? To enter pool vgpu it must be an idle vGPU host, and to leave it
 * must have no vGPUs. -ENOTSUP, -EBUSY.
 */
int vgpus_check_pool(struct daemon *d, uint32_t ordinal, enum gpu_pool pool, struct err *e);
/* Call when an operator has set a pool: forgets the saved state of GPUs outside pool vgpu. */
void vgpus_pool_changed(struct daemon *d);
/* After a restore: returns the GPUs that have saved vGPUs to pool vgpu. */
void vgpus_reclaim_gpus(struct daemon *d);

/*
 * After a snapshot: binds GPUs of pool vgpu that sriov-manage left unbound to the driver again, and
 * names the remedy in their health.
 */
void vgpus_rebind(struct daemon *d);
/* Is that under way? The last snapshot then lacks a GPU that may be about to return. */
bool vgpus_are_rebinding(const struct daemon *d);

#endif
