/*
 * logins.h - keeps the host-wide filter from closing pool slurm to Slurm's own work.
 *
 * Slurm's jobs cannot be allowed by their cgroup as Divvy's are. Slurm creates it without notice,
 * under a name that depends on its release and build, and in the hybrid layout only in cgroup v1,
 * which a device program cannot see. So pool slurm is closed to the cgroups of logins instead, and
 * whatever the filter does not know stays open.
 *
 * Slurm's work can still be in such a cgroup: a session that pam_slurm_adopt has adopted, a job for
 * which UsePAM runs pam_systemd, or a job of a slurmd that was started from a shell. The filter then
 * leaves the whole pool open.
 *
 *     filter_policy_add_slurm_gpu(&policy, &numbers, gpu, has_outputs);
 *     filter_logins_spare_slurm(&policy, root);
 */
#ifndef DIVVY_HOST_FILTER_LOGINS_H
#define DIVVY_HOST_FILTER_LOGINS_H

#include "host/filter/policy.h"

/*
 * Removes the GPUs of pool slurm from the policy of the Divvy at `root` if logins cannot be told
 * from Slurm's work, and sets p->slurm_open_why. Reads PAM's and Slurm's files, and the list of
 * processes.
 */
void filter_logins_spare_slurm(struct filter_policy *p, const char *root);

#endif
