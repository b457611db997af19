/*
 * attempts.h - what runs: job folders, supervisors, and what attempts do with their cards.
 *
 * attempts.c begins and ends them. Before: gpu_binding.c, cgroup_limits.c and container.c fill the folder,
 * launcher_client.h or systemd_units.h starts the supervisor. Meanwhile: process_owners.c, usage_samples.c and idle_accounting.c look
 * at what they do. After: gpu_faults.h judges why one failed, gpu_cleanup.c sets the cards right for the
 * next owner, trash.h removes the folder. output_note.c has its output say something.
 * recover.c has what a restart finds and nobody expected.
 */
#ifndef DIVVY_DAEMON_ATTEMPTS_ATTEMPTS_H
#define DIVVY_DAEMON_ATTEMPTS_ATTEMPTS_H

#include "base/strv.h"
#include "host/jobdir/jobdir.h"
#include "core/job/job.h"
#include "daemon/store/jobs.h"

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

/* ---- attempts.c ---- */

/* Compares the folder with the picture and moves the job where it stands. */
void attempt_reconcile(struct job *j);
/* To be told of changes in its folder, which is there. */
void attempt_watch(struct job *j);
/* Folders of attempts that the store does not know, or knows as ended. */
void attempts_sweep(struct daemon *d);
/* After the commit. */
void attempt_run_actions(struct job *j);
/* Its supervisor could not be started. Nothing happens unless it is still to start. */
void attempt_start_failed(struct job *j, const struct err *why);
/* A snapshot came: are the slices of ended attempts free? */
void attempts_release_ended(struct daemon *d);

/* ---- recover.c ---- */

/* A card or slice of this place that is gone, so that nothing can be bound to it; NULL: none is. */
const struct placement_item *recover_find_missing(const struct daemon *d,
                                                  const struct placement *p);
/* Ends what runs on slices that another program has removed, as if their card had failed. */
void recover_slices(struct daemon *d);
/* Removes the folder of an attempt that never began and cannot be read. True: it is to be made again. */
bool recover_corrupt_dir(struct daemon *d, uint64_t job_id, uint32_t attempt);
/*
 * A folder of which the store knows nothing, as after an older store was put
 * back. The job is recreated from the directory if necessary, and takes the attempt up. Only an
 * attempt that contradicts the database, or cannot be read, is stopped.
 */
void recover_unknown(struct daemon *d, uint64_t job_id, uint32_t attempt);
/* After a restore, the time limit in the job's directory is newer than the database's. */
void recover_time_limit(struct job *j);
/* True for a vanished attempt whose GPU another job holds by now, so it must not be cleaned up. */
bool recover_superseded(const struct job *j);
/* Removes what recover_unknown told to end, once it has. */
void recover_orphans(struct daemon *d);
/* Files of an attempt that is over; the folder last. */
int attempt_remove_files(struct daemon *d, uint64_t job_id, uint32_t attempt, struct err *e);
/* For the bin: what a supervisor that was killed after the end left besides its folder. */
void attempt_remove_remnants(void *user, uint64_t job_id, uint32_t attempt);

/* ---- gpu_binding.c ---- */

/* Fills tasks, environment and devices of `spec` from its place. */
int bind_tasks(struct daemon *d, const struct job *j, struct jobdir_spec *spec, struct err *e);

/* ---- cgroup_limits.c ---- */

/* Fills the limits of one task of `spec` from its place. */
void limits_bind(struct daemon *d, struct jobdir_spec *s, uint32_t task, const struct placement *p);

/* ---- gpu_memory_limits.c ---- */

/* Has the driver hold a task to its shares, on cards where it can. */
void gpu_memory_limits_bind(const struct daemon *d, struct jobdir_spec *s, uint32_t task,
                            const struct placement *p);
/* The driver held an attempt to its shares: then it can, also where nobody tries it any more. */
void gpu_memory_limits_learn(const struct daemon *d, const struct attempt *a);
/* divvyd as the program of host/driver/memory_limit.h. The caller ends it with strv_free. */
char **gpu_memory_limits_program(const struct daemon *d, const char *lines);
/* Removes the empty cgroups of a supervisor that died, and what limits it may have left first. */
void gpu_memory_limits_remove(const struct daemon *d, struct cgroup *take);
/* The same for those that had to stay, as their card did not answer; now one does. */
void gpu_memory_limits_sweep(struct daemon *d);

/* ---- container.c ---- */

/*
 * Can a container be run at all for this user? -ENOTSUP, -EPERM with a sentence.
 * Names docker as its runtime where that is allowed and there is no other.
 */
int container_check(const struct daemon *d, struct job_spec *s, uid_t uid, struct err *e);
/*
 * How docker makes it, and the driver's files that a container needs; those that
 * cannot be found are left out. Its tasks are bound already.
 */
void container_bind(const struct daemon *d, struct jobdir_spec *s);
/* Removes what an earlier divvyd left: until the cards are known it may be wrong. */
void cdi_open(struct daemon *d);
/* Writes the specification anew when cards or slices are not as it says. */
void cdi_update(struct daemon *d);
void cdi_done(struct daemon *d);

/* ---- docker_cleanup.c ---- */

/*
 * Is nothing left of the containers that docker's daemon made for an attempt
 * whose supervisor died, and nothing on its way? `dir` is its folder. Begins to
 * remove them if not; to be asked again soon. Jobs without any: true at once.
 */
bool docker_cleanup_poll(struct job *j, int dir);
void docker_cleanup_done(struct attempt *a);

/* ---- process_owners.c ---- */

/* Finds the live job of each process that the last snapshot showed, by its cgroup or ancestors. */
void process_owners_resolve(struct daemon *d);

/* ---- usage_samples.c ---- */

/* With a fresh snapshot: what each attempt has of its cards now. */
void samples_take(struct daemon *d);
/* Before divvyd ends: writes down what was seen, and commits. */
void samples_save(struct daemon *d);
/* Memory that a job's processes have on one card; false where the driver does not tell one's. */
bool samples_memory(const struct gpu_record *m, uint64_t job_id, uint64_t *ret_bytes);
/* How busy this part of what j holds was since j has it; false: not told. */
bool samples_utilization(const struct job *j, const struct placement_item *item,
                         uint32_t *ret_percent);
/* Into the exit of an attempt that ended. */
void samples_fill_exit(struct attempt *a);

/* ---- idle_accounting.c ---- */

/* Counts, for every running attempt, what it used of what it holds since the last snapshot. */
void idle_accounting_update(struct daemon *d, struct now taken);

/* ---- idle_timeout.c ---- */

/*
 * A running job was looked at, the last time at `since_us`; `seen`: nothing was
 * missed in between. Warns its owner, and ends or requeues it, as divvy.yaml's
 * `idle` says. What was not seen is held against nobody: the clock begins anew.
 */
void idle_timeout_check(struct job *j, int64_t since_us, int64_t until_us, bool seen);
/* What its owner is warned of; NULL: nothing. The caller frees. */
char *idle_warning_text(const struct job *j, int64_t now_us);

/* ---- output_note.c ---- */

/* Has the output of a running job say it: "divvy: TEXT". */
void attempt_note(const struct job *j, const char *text);
/* Does its last note, which may be from an earlier divvyd, contain the text `topic`? */
bool attempt_has_note(const struct job *j, const char *topic);
/* What it said is not true any more. */
void attempt_drop_note(const struct job *j);
/* What the output is to say of a job that is told to end; "": nothing. */
void attempt_end_note(const struct job *j, struct jobdir_notice *n);

/* ---- gpu_cleanup.c ---- */

/* With a fresh snapshot: keeps in mind how cards look that nobody has. */
void gpu_cleanup_record_baseline(struct daemon *d);
/*
 * Of an attempt whose processes are gone: true when its cards are as the next
 * owner may find them, or take no more jobs. False: something is being set back
 * or waited for; asked again when that is answered, and with each snapshot.
 */
bool gpu_cleanup_poll(struct job *j, int64_t waited_us);
/* The answer of `act`; `what` NULL: it went away. */
void gpu_cleanup_on_restored(struct daemon *d, int code, const struct driver_restore *what,
                             const struct err *why);

#endif
