/*
 * host_filter.h - the host-wide device filter, which reserves the GPUs in pool queue for jobs, and
 * keeps logins off those in pool slurm.
 *
 * It is one BPF program on the root cgroup. The cgroup holds the program, so no process has to stay
 * alive. The program's name contains a hash of its instructions: that identifies it among the
 * programs of others, and tells whether it is up to date. A change replaces it atomically.
 *
 * Its state is in files below the instance's `root`, in /var/lib/divvy:
 *
 *     filter.json      the policy; divvyd saves it before it attaches anything
 *     filter.removed   `divvy filter remove` keeps the program detached
 *     filter.lock      held by divvyd or `divvy filter` during any change; only root can open it
 *
 *     auto_close int lock = -1;
 *     host_filter_lock(root, true, &lock, e);
 *     host_filter_load(root, &policy, e);
 *     host_filter_attach(&policy, e);
 *
 * Before Linux 6.1 it also needs a small program on each allowed cgroup; see markers.h.
 */
#ifndef DIVVY_HOST_FILTER_HOST_FILTER_H
#define DIVVY_HOST_FILTER_HOST_FILTER_H

#include "host/filter/policy.h"

/* Close *ret_fd to unlock. Without `wait`, returns -EWOULDBLOCK if another process has the lock. */
int host_filter_lock(const char *root, bool wait, int *ret_fd, struct err *e);

/*
 * Reads the saved policy. One from an earlier boot closes the same GPUs under their current
 * numbers, without leases. -ENOENT: the filter is not configured.
 */
int host_filter_load(const char *root, struct filter_policy *ret, struct err *e);
int host_filter_save(const char *root, const struct filter_policy *p, struct err *e);
bool host_filter_is_saved(const char *root);

bool host_filter_is_removed(const char *root);
int host_filter_set_removed(const char *root, bool removed, struct err *e);

/*
 * Attaches the program for the units and console sessions that exist now, unless it is attached
 * already. Creates missing job cgroups, so that a job is allowed from its first instruction. On
 * failure the previous program stays. -ENOTSUP: the kernel is too old or has no cgroup v2.
 */
int host_filter_attach(const struct filter_policy *p, struct err *e);
/* Tests whether the kernel accepts the program, without attaching it. */
int host_filter_probe(const struct filter_policy *p, struct err *e);
/* Returns 1 if a program is attached to the cgroup `scope`, otherwise 0. Needs root. */
int host_filter_is_attached(const char *scope, struct err *e);

/*
 * Detaches the program from the saved policy's cgroup or, if that file is damaged, from the one in
 * divvy.yaml. Failing that, only the Divvy at "/" tries the root cgroup. Returns 1 if there was a
 * program, otherwise 0.
 */
int host_filter_detach(const char *root, struct err *e);
/* Detaches it and deletes the policy and filter.removed. */
int host_filter_delete(const char *root, struct err *e);

/* Names the GPUs that the filter closes to this process, "gpu0 and gpu1", or NULL. Caller frees. */
char *host_filter_closed_gpus(const char *root);

#endif
