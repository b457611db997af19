/*
 * attempts.h - execution of jobs: job directories, supervisors, monitoring and cleanup.
 *
 * An attempt is one run of a job. attempts.c starts and follows attempts, attempt_end.c closes them,
 * and recover_inconsistent_state.c handles unexpected state found after a restart. The other files,
 * by phase:
 *
 *     before   attempt_spec.c, gpu_binding.c, cgroup_limits.c and container_and_cdi.c fill in the
 *              job directory; launcher_client.h or systemd_units.h starts the supervisor
 *     during   process_owners.c, gpu_usage_samples.c and idle_accounting.c track GPU usage;
 *              output_names.c names the output files
 *              output_notice.c writes notices to the job's output
 *     after    gpu_faults.h finds the cause of a failure; gpu_cleanup.c restores the GPUs
 *              for the next job; jobdir_trash.h removes the job directory
 */
#ifndef DIVVY_DAEMON_ATTEMPTS_ATTEMPTS_H
#define DIVVY_DAEMON_ATTEMPTS_ATTEMPTS_H

#include "base/strv.h"
#include "host/jobdir/jobdir.h"
#include "core/job/job.h"
#include "daemon/store/jobs.h"
#include "core/job/reason.h"

struct daemon;
struct gpu_record;
struct cgroup;
struct driver_restore;
struct job;
struct attempt;

struct orphan_attempt {
    uint64_t job_id;
    uint32_t attempt;
};

/* ---- attempts.c, attempt_end.c ---- */

/* Reads the job directory and advances the job's state to match it. */
void attempt_reconcile(struct job *j);
/* Watches the job directory, which must exist, with inotify. */
void attempt_watch(struct job *j);
/* At startup: reconciles all job directories, including those of unknown or ended attempts. */
void attempts_sweep(struct daemon *d);
/* Runs the job's deferred actions (launch, stop, removal). Call after the commit. */
void attempt_run_actions(struct job *j);
/* Fails a job whose supervisor could not be started. Does nothing if it has started after all. */
void attempt_start_failed(struct job *j, const struct err *why);
/* After a snapshot: releases the allocations of ended attempts whose GPUs are vacant. */
void attempts_release_ended(struct daemon *d);

/* ---- recover_inconsistent_state.c, lost_placements.c ---- */

/* Returns an item of the placement whose GPU or slice no longer exists, or NULL. */
const struct placement_item *recover_find_missing(const struct daemon *d,
                                                  const struct placement *p);
/* Stops jobs whose slice another program has destroyed, as if their GPU had failed. */
void recover_slices(struct daemon *d);
/* Removes the unreadable directory of an attempt that never started. True: create it again. */
bool recover_corrupt_dir(struct daemon *d, uint64_t job_id, uint32_t attempt);
/*
 * Handles a job directory that is not in the database, as after a restore from backup. The job is
 * recreated from the directory if necessary, and adopts the attempt. Only an attempt that
 * contradicts the database, or cannot be read, is stopped.
 */
void recover_unknown(struct daemon *d, uint64_t job_id, uint32_t attempt);
/* Ends a job without a directory as lost, if a restore explains that. False: it does not. */
bool recover_unknown_end(struct job *j);
/* After a restore, the time limit in the job's directory is newer than the database's. */
void recover_time_limit(struct job *j);
/* Likewise, the directory may have a cancellation that the database lacks. */
void recover_cancellation(struct job *j);
/* After a restore, gives a running job's GPU shares the size that they had last. */
void recover_shares(struct job *j);
/* Adds to the spec for a job directory what recover_unknown needs and no submission has. */
void recover_note_membership(const struct job *j, struct job_spec *spec);
/* True for a vanished attempt whose GPU another job holds by now, so it must not be cleaned up. */
bool recover_superseded(const struct job *j);
/* Removes the attempts that recover_unknown stopped, once they have exited. */
void recover_orphans(struct daemon *d);
/* Removes the files of an ended attempt, the job directory last. */
int attempt_remove_files(struct daemon *d, uint64_t job_id, uint32_t attempt, struct err *e);
/*
 * Callback for jobdir_trash.h: removes the cgroup of a supervisor that was killed after the job
 * ended.
 */
void attempt_remove_remnants(void *user, uint64_t job_id, uint32_t attempt);

/* ---- gpu_binding.c ---- */

/* Fills in the tasks, environment and devices of `spec` from the job's placement. */
int bind_tasks(struct daemon *d, const struct job *j, struct jobdir_spec *spec, struct err *e);
/* For an attempt without a job: adds one task that can open `part`, and sets no variables. */
int bind_devices(struct daemon *d, const struct allocation *part, struct jobdir_spec *s,
                 struct err *e);

/* ---- cgroup_limits.c ---- */

/* Fills in the cgroup limits of one task from the placement. */
void limits_bind(struct daemon *d, struct jobdir_spec *s, uint32_t task, const struct placement *p);
/* Opens the cgroup of an attempt that has started. -ENOENT: it has none. */
int limits_open_cgroup(const struct job *j, struct cgroup *ret, struct err *e);
/* Sets the throttled time in `x` to that so far, if the job is running under a CPU quota. */
void limits_read_throttling(const struct job *j, struct job_exit *x);
/*
 * Call periodically. With cgroup v2, a job's weight is on the cgroup of its systemd unit, where
 * `systemctl daemon-reload` resets it. The unit's own CPUWeight= would leave a file per job in /run.
 */
void limits_restore_weights(const struct daemon *d);

/* ---- gpu_memory_limits.c ---- */

/* Requests driver-enforced memory limits for a task's GPU shares, on GPUs that support them. */
void gpu_memory_limits_bind(const struct daemon *d, struct jobdir_spec *s, uint32_t task,
                            const struct placement *p);
/* If the driver enforced this attempt's limits, marks its GPUs as supporting them. */
void gpu_memory_limits_learn(const struct daemon *d, const struct attempt *a);
/* The argv that runs divvyd as the helper of host/driver/memory_limit.h. Free with strv_free. */
char **gpu_memory_limits_program(const struct daemon *d, const char *lines);
/* Clears the GPU memory limits that a dead supervisor left, then removes its empty cgroups. */
void gpu_memory_limits_remove(const struct daemon *d, struct cgroup *take);
/* Retries that for cgroups which had to be kept because their GPU did not respond. */
void gpu_memory_limits_sweep(struct daemon *d);

/* ---- container_and_cdi.c ---- */

/*
 * Checks that this user can run the job's container; -ENOTSUP or -EPERM with a message if not.
 * Selects Docker if it is allowed and no other runtime is installed.
 */
int container_check(const struct daemon *d, struct job_spec *s, uid_t uid, struct err *e);
/*
 * Adds the Docker settings and the driver files that the job's containers need, omitting files that
 * cannot be found. Call after bind_tasks.
 */
void container_bind(const struct daemon *d, struct jobdir_spec *s);
/* Returns the attempt's jobdir_spec.container_dir. The caller frees. */
char *container_dir_path(const struct daemon *d, uint64_t job_id, uint32_t attempt);
/* Removes the previous divvyd's CDI specification, which may be out of date. */
void cdi_open(struct daemon *d);
/* Rewrites the CDI specification if the GPUs, slices or driver have changed. */
void cdi_update(struct daemon *d);
void cdi_done(struct daemon *d);

/* ---- docker_cleanup.c ---- */

/*
 * Returns true once the Docker containers of an attempt whose supervisor died are gone and none is
 * being created. Otherwise starts removing them; call again soon. `dir` is the job directory.
 * Returns true at once for jobs that do not use Docker.
 */
bool docker_cleanup_poll(struct job *j, int dir);

/* ---- process_owners.c ---- */

/* Maps each GPU process in the last snapshot to its job, by cgroup or by ancestry. */
void process_owners_resolve(struct daemon *d);

/* ---- gpu_usage_samples.c ---- */

/* After a snapshot: samples each attempt's GPU memory and utilization. */
void samples_take(struct daemon *d);
/* Before divvyd exits: saves the samples and commits. */
void samples_save(struct daemon *d);
/*
 * GPU memory used by a job's processes on one GPU. False if the driver does not report all of it.
 */
bool samples_memory(const struct gpu_record *m, uint64_t job_id, uint64_t *ret_bytes);
/* Utilization of one of the job's allocations, measured since the job started. False if unknown. */
bool samples_utilization(const struct job *j, const struct placement_item *item,
                         uint32_t *ret_percent);

struct allocation_sample {
    bool load_known, mem_known;
    bool load_joint; /* the load is known, and is that of all its user's MPS clients */
    uint32_t load_percent;
    uint64_t mem_bytes;
};
/* The job's own use of allocation `item` of its attempt, in the last snapshot. */
struct allocation_sample samples_of_allocation(const struct job *j, size_t item);
/* The same for its share of that GPU. The load is unknown if it has none. */
struct share_utilization samples_of_share(const struct job *j, const char *gpu_uuid);
/* Copies peak memory and mean utilization into the attempt's exit record. */
void samples_fill_exit(struct job *j);

/* ---- idle_accounting.c ---- */

/* Adds each running attempt's busy and idle GPU time since the last snapshot. */
void idle_accounting_update(struct daemon *d, struct now taken);

/* ---- idle_timeout.c ---- */

/*
 * Applies the `idle` policy of divvy.yaml to a running job: warns its owner, then cancels or
 * requeues it. `since_us` is the time of the previous check. `seen` is false if observation had a
 * gap; the idle timer then restarts.
 */
void idle_timeout_check(struct job *j, int64_t since_us, int64_t until_us, bool seen);
/* Returns true and the job's current idle warning, if it has one. */
bool idle_warning(const struct job *j, struct now now, struct reason *ret);
/* Boot time since which allocation `item` of the attempt is idle; 0: it is busy, or unknown. */
int64_t idle_allocation_since_us(const struct job *j, size_t item);
/* The CPU time of a running job, or without a cgroup that of its GPU processes; -1: unknown. */
int64_t idle_job_cpu_us(const struct job *j);
/* Boot time at which the job is stopped if it stays idle; 0: it is not. */
int64_t idle_stop_time_us(const struct job *j);

/* ---- output_names.c ---- */

/* Adapts the file names in `s` to this job of its array, and sets s->claim_output. */
void output_names_fill(const struct job *j, struct jobdir_spec *s);
/* Stores the numbers that the supervisor chose (default_output.h), and where its output begins. */
void output_names_on_start(struct job *j, const struct jobdir_started *s);

/* ---- output_notice.c ---- */

/* Writes the warning "divvy: TEXT" to a running job's output. For advice, use job_add_note. */
void attempt_note(const struct job *j, const char *text);
/* Does its last note, which may be from an earlier divvyd, contain the text `topic`? */
bool attempt_has_note(const struct job *j, const char *topic);
/* Withdraws the last note, which no longer applies. */
void attempt_drop_note(const struct job *j);

/* ---- orphans.c ---- */

/* Terminates what a dead supervisor left behind. Call until it returns true: nothing is left. */
bool orphans_clear(struct job *j, int dir);

/* ---- gpu_cleanup.c ---- */

/*
 * After a snapshot: records the settings of GPUs without a job, and retries each failed restore
 * every 30 seconds.
 */
void gpu_cleanup_record_baseline(struct daemon *d);
/*
 * For an attempt whose processes have exited: returns true once its GPUs are clean for the next
 * job, or quarantined. Returns false while settings are being restored or memory is being freed;
 * call again after the restore and after each snapshot.
 */
bool gpu_cleanup_poll(struct job *j, int64_t waited_us);
/* Handles the `act` worker's reply to a restore. `what` is NULL if the worker died. */
void gpu_cleanup_on_restored(struct daemon *d, int code, const struct driver_restore *what,
                             const struct err *why);

#endif
