/*
 * jobs.h - the in-memory table of pending and running jobs.
 *
 * A job stays in memory until it ends, and changes state only through job_transition. stop.h stops
 * it, eligibility.c decides whether it may be scheduled, accounts.c which account pays for it, and
 * accounting.c records its usage. The record of its current attempt is defined here; attempts/
 * manages the attempt's processes.
 */
#ifndef DIVVY_DAEMON_JOBS_JOBS_H
#define DIVVY_DAEMON_JOBS_JOBS_H

#include "core/job/job_time.h"
#include "daemon/api/api.h"
#include "base/map.h"
#include "daemon/reconfig/reconfig.h"
#include "daemon/notify/notify.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/share_borrowing_state.h"
#include "host/jobdir/jobdir.h"
#include "core/job/job_array.h"
#include "core/job/dependency.h"
#include "core/proto/lease.h"
#include "core/job/share_time.h"
#include "core/job/start_estimate_accuracy.h"
#include "core/job/stop.h"
#include "core/sched/sched.h"
#include "daemon/store/jobs.h"
#include "daemon/store/usage_ledger.h"
#include "daemon/store/fairshare_usage.h"
#include "daemon/store/job_dependencies.h"

struct daemon;

struct idle_allocation {
    int64_t since_boot_us; /* 0: busy or unknown */
    double pause_us;       /* idle time that counts only if the pause lasts (idle_accounting.c) */
    /* What this divvyd has added to the attempt's samples for this allocation. */
    double seen_gpu_us, idle_gpu_us, measured_gpu_us, busy_gpu_us;
};

/* Idle tracking of an attempt, as observed by this divvyd (attempts/idle_timeout.c). */
struct idle_timeout {
    int64_t since_boot_us;  /* idle at every check since then; 0: busy or unknown */
    int64_t warned_boot_us; /* when the owner was warned; 0: not warned */
    int64_t cpu_us;         /* CPU time at the last check; -1: not read */
    enum { IDLE_NO_PROCESS = 0, IDLE_NO_LOAD, IDLE_NO_CPU } how;
    bool requeues; /* requeue instead of cancelling when the grace period ends */
    struct idle_allocation *allocations; /* owned, or NULL */
};

/* Removal of Docker containers after their supervisor died (attempts/docker_cleanup.c). */
struct docker_cleanup {
    int output_fd;    /* pipe from the cleanup process; 0: none */
    bool done;        /* no container is left or being created */
    int64_t again_us; /* CLOCK_BOOTTIME of the next retry */
};

/* The last time that an attempt's MPS server may have refused a client. */
struct mps_full {
    int64_t boot_us;         /* 0: never */
    uint32_t ordinal, limit; /* of its GPU, and of its clients */
    bool alone;              /* no other job used it */
};

/* What the MPS servers of an attempt with --mps mean for it (sharing/mps_jobs.c). */
struct attempt_mps {
    bool ready;              /* all of them accept clients, so it may be launched */
    int64_t checked_boot_us; /* a failure before this time would be recorded below */
    int64_t failed_boot_us;  /* when one failed while the attempt ran; 0: none did */
    uint32_t ordinal;        /* of that server's GPU */
    bool client_fault;       /* it did not die; a client had a fatal GPU error */
    bool only_client;        /* no other job used it */
    bool needs_reconcile;    /* in this round, once every job has learned of a failure */
    char reason[200];
    uint32_t clients;        /* the most that it has had on one GPU, recently */
    int64_t clients_boot_us; /* when it last had that many */
    int64_t on_gpu_boot_us;  /* when it last had any; 0: not since divvyd started */
    struct mps_full full;
    pid_t non_client; /* a GPU process that is not in the list of clients; 0: none */
    uint32_t non_client_ordinal;
    int64_t non_client_boot_us; /* when it was first seen, then when it was `unlisted` */
    bool non_client_unlisted;   /* a newer list lacks it too */
    bool bypassed;              /* it was still on the GPU after that, and is reported */
};

/* What the CUDA check of its GPUs means for an attempt (health/cuda_check.c). */
struct attempt_cuda {
    bool delays_launch;
    bool counted, checked; /* it failed, and has asked for a check; that is over */
    char failure[160];     /* why CUDA does not start, or "" */
    uint32_t ordinal;      /* of that GPU */
};

/* One run of a job, from its placement to its end. */
struct attempt {
    uint32_t number;
    struct placement place;
    int64_t placed_boot_us;
    /* 0: not started, or for the first, not in this boot. A pause can move that (off_gpu.h). */
    int64_t started_boot_us, started_wall_us;
    int64_t since_boot_us;        /* start of charging; set only if loaded from the database */
    int64_t ran_before_reboot_us; /* until its last saved sample; 0 if it is of this boot */
    /* when its supervisor, which may not hold the lock yet, was launched; 0: none */
    int64_t launched_boot_us;
    struct reconfig reconfig; /* creates its slices */
    bool launch;  /* after the commit: create the job directory and start the supervisor */
    bool stop;    /* after the commit: write the `stop` file */
    bool limit;   /* after the commit: send the time limit to the supervisor */
    bool remove;  /* after the commit: remove the job directory */
    bool faulted; /* one of its GPUs failed: the time is not charged */
    struct attempt_fault fault;     /* last fault on one of its allocations */
    bool requeue;                   /* its exit has a cause that reruns it; see job_runs_again */
    bool later;                     /* with `requeue`: it never ran (start_retries.h) */
    uint64_t preempted_for;         /* the job that preempts it; 0: none */
    bool takes_pause;               /* its supervisor obeys the file `pause` */
    bool unlocked;                  /* any GPU clocks that it locked have been reset */
    bool reported_gpu_oom;          /* gpu_oom of its `exit` file */
    bool unit_requested;            /* a systemd StartUnit request is pending */
    struct stop stopped_by;         /* what divvyd stops it for; rule STOP_NONE: it does not */
    int64_t orphans_kill_boot_us;   /* when a dead supervisor's processes get SIGKILL; 0: unset */
    int64_t stuck_boot_us;          /* since when it is stuck (stuck.h); 0: it is not */
    char *stuck_text;               /* what it waits for then; owned, or NULL */
    struct attempt_samples samples; /* observed GPU usage */
    uint64_t samples_peak_saved;    /* peak memory as last saved in the database */
    int64_t samples_saved_us;       /* boot time of that save */
    struct job_exit exit;           /* kind EXIT_NONE until it is known */
    int64_t exit_seen_boot_us;      /* only a later snapshot can show that its slices are free */
    pid_t supervisor;               /* 0: not known */
    pid_t *task_pids;               /* first process of each task; owned */
    size_t task_pid_count;          /* 0: it has not started */
    char isolation[16];             /* "" until it started */
    int enforced;                   /* enum job_enforced: limits that hold for every task */
    bool gpu_memory_enforced;       /* the driver enforces each task's GPU share */
    uint64_t mem_bytes;             /* limits of the first task; 0: none, or not enforced */
    bool soft_mem;                  /* that one applies only while the host is short of RAM */
    uint32_t cpu_milli, cpu_weight_milli, pids;
    char *cpus;             /* owned, or NULL */
    char *isolation_why;    /* why isolation is none; owned, or NULL */
    sd_event_source *watch; /* inotify on its job directory */
    bool unwatched;         /* inotify was unavailable; already logged */
    struct docker_cleanup clearing;
    struct idle_timeout idle;
    struct share_time share_time; /* see sharing/lost_time.h; all zero until it is counted */
    int64_t signal_before_us;     /* of its --signal, once a share or a move needs it; 0: none */
    bool follows_killed_move;     /* see moved_was_killed */
    bool knows_move_facts;        /* both were read for queue/moves.h */
    struct attempt_mps mps;
    struct attempt_cuda cuda;
    struct pause_record *pause;   /* owned, or NULL */
    struct ram_record *ram;       /* owned, or NULL */
    struct share_records *shares; /* owned, or NULL */
    struct share_overuse gpu_oom; /* the overuse for which one of its processes was last killed */
    struct jobdir_shim shim;      /* for its launch (sharing/shim_manager.h) */
    struct err *shim_error;       /* why it cannot be launched with the shim; owned, or NULL */
    int64_t kill_wait_us;         /* for its launch; 0: as configured */
};

/* Start conditions shared by one submission: a single job or all tasks of an array. */
struct eligibility {
    uint64_t id;               /* of the job, or of the array's first task */
    uint32_t jobs;             /* number of its jobs that have not ended */
    struct depend_list depend; /* unmet dependencies */
    char *never;               /* why they can never be met, if the jobs are kept anyway; or NULL */
    bool keep_invalid;
    bool stale;             /* re-evaluate in this loop iteration */
    bool seen;              /* visited by eligibility_check_cycle */
    uint64_t blocker;       /* the earlier job that a singleton waits for */
    struct job_array array; /* count 0: none */
    uint64_t *peers;        /* per task, with `aftercorr` (corresponding_tasks.c); or NULL */
    uint64_t early_task;    /* it starts early, to be measured (auto_sizing_order.c); 0: none */
    uint32_t slots;         /* how many of the running_max slots are taken */
    uint32_t next;          /* no task before this position waits for a slot */
    bool reordered;         /* a task that was put first may be waiting for a slot */
};

/* The job at this position of the array. Position 0 is also a job that is no array. */
static inline uint64_t eligibility_task_id(const struct eligibility *w, size_t position)
{
    return job_array_task_id(&w->array, w->id, position);
}

/* A job that has not ended. A pending job costs this struct, its name and a scheduler entry. */
struct job {
    JOB_ATTRS; /* user, account and qos are interned, the name is owned */
    struct daemon *daemon;
    char *reason;               /* owned, or NULL */
    json_t *why;                /* the reason in reason_to_json format; owned; NULL: text only */
    double charged_gpu_us;      /* usage of earlier attempts at load time */
    int64_t expected_wall_us;   /* first announced start estimate; 0: none */
    struct eligibility *waits;  /* or NULL */
    const char *refusal;        /* why it may not start (readmission.h); interned, or NULL */
    bool blocked;               /* not eligible for scheduling (eligibility.c) */
    bool hook_slot : 1;         /* a notification command that may run (sweeps.c) */
    bool slot : 1;              /* holds one of its array's running slots */
    bool retry_delayed : 1;     /* waits for its next try to start (start_retries.h) */
    bool awaits_peer : 1;       /* its `aftercorr` is not met yet (corresponding_tasks.c) */
    bool needs_readmission : 1; /* see readmission_request */
    bool owner_named;           /* its request in the scheduler has an `owner` */
    bool todo;                  /* has deferred actions to run after the commit */
    uint8_t notify_flags;       /* bits of enum job_notify_flags */
    enum job_next_run next_run;
    enum job_state verdict;
    uint32_t attempts;       /* number of the latest attempt */
    uint32_t leftover;       /* after the commit: remove this attempt's directory; 0: none */
    struct attempt *attempt; /* NULL while pending */
};

/* ---- accessors.c ---- */

/* Call order: jobs_open, jobs_load, jobs_done, jobs_close. */
void jobs_open(struct daemon *d);
void jobs_close(struct daemon *d);
struct job *jobs_find(const struct daemon *d, uint64_t id);
/* As job_label, for a job that may have ended. Gives the plain ID if it is unknown. */
struct job_label jobs_label(const struct daemon *d, uint64_t id);
/* Lets the clauses name array tasks as such. */
void jobs_name_array_tasks(const struct daemon *d, struct reason *r);
/* The request to place: with its MPS owner, and without a --no-shim that is no longer allowed. */
struct request job_effective_request(const struct job *j);
/* True for a stored job that was promised a whole GPU after it ran out of its share. */
bool job_share_is_replaced(const struct job *j);
/*
 * True if its program may be running, and nothing is stopping it. The state is `starting` until divvyd
 * has recorded the start, which can be long after the first process.
 */
bool job_is_under_way(const struct job *j);
/* Since when a job that has started uses up its time limit. A move does not change it. */
int64_t job_clock_start_us(const struct job *j);
/* The part of its time limit that its attempt has; 0: none. */
int64_t job_attempt_limit_us(const struct job *j);
/* For how long its attempt has run until its exit, or until now; 0: it has not started. */
int64_t job_attempt_run_us(const struct job *j, struct now now);
/* True if it has --mps, and runs in a share. */
bool job_uses_mps(const struct job *j);
/* Returns the stored reason, or else one derived from the exit. May have no clauses. */
void job_why(const struct job *j, struct reason *ret);
/* The job as the scheduler needs it. It borrows the strings. */
struct sched_job job_as_scheduled(const struct job *j);
/* Iterates over all jobs in no particular order. Start with *at = 0; returns NULL at the end. */
struct job *jobs_next(const struct daemon *d, size_t *at);
/* Jobs that have an attempt, oldest attempt first. */
size_t jobs_active_count(const struct daemon *d);
struct job *jobs_active(const struct daemon *d, size_t i);
uint64_t jobs_ended_count(const struct daemon *d, enum job_state s); /* since the start */
const struct estimate_accuracy *jobs_start_estimates(const struct daemon *d);
/* After a commit: returns the next job with deferred actions, or NULL. */
struct job *jobs_take_deferred(struct daemon *d);
bool jobs_have_deferred(const struct daemon *d);
void jobs_drop_deferred(struct daemon *d);
/* Whether eligibility must be re-evaluated now, and the next begin time or deadline. */
bool eligibility_is_stale(const struct daemon *d);
int64_t eligibility_next_us(const struct daemon *d);
/* Looks up by job ID, or by an array's first ID. NULL: neither dependencies nor an array. */
const struct eligibility *eligibility_of(const struct daemon *d, uint64_t id);

/* ---- jobs.c ---- */

int jobs_load(struct daemon *d, struct err *e);
void jobs_done(struct daemon *d);
/* Frees a job that has ended and has no deferred actions left. */
void job_forget(struct job *j);
/* Adds a job to the table. Its database row must already be written. */
struct job *jobs_add(struct daemon *d, const struct job_row *row);
/* Calls sched_start for a job that has an attempt. A benchmark's tenant counts as having no GPU. */
void job_start_in_scheduler(const struct job *j, int64_t since_us);
/* Marks the port of a job that is already running as used. */
void port_reserve(const struct job *j);
/*
 * The only way to change a live job's state. Validates the event with job_next_state, writes the
 * new state and wakes waiting clients. If `why` is NULL the current reason is kept, except that
 * placement, start and exit clear it. An ended job is freed at the end of the loop iteration.
 * Returns false if the write failed.
 */
[[nodiscard]] bool job_transition(struct job *j, enum job_event ev, const struct reason *why);
/* Writes state, verdict and reason without a transition. A `why` without clauses clears it. */
int job_write(struct job *j, enum job_state state, enum job_state verdict, const struct reason *why,
              struct now now, struct err *e);
/* Returns a preparing job with no open plan to its old queue position. False: the write failed. */
bool job_unplace(struct job *j);
/* Stores whether the job runs again after its attempt. Nothing replaces NEXT_RUN_NEVER. */
int job_set_next_run(struct job *j, enum job_next_run next_run, struct err *e);
/*
 * Call once the job's GPUs and slices exist. It is launched after the commit, unless it was
 * held or preempted in the meantime or has to wait for borrowed memory (share_borrowing_state.h).
 */
void job_ready(struct job *j);
/* The same, once that wait is over. */
void job_launch(struct job *j);
/* Sends the job's notifications. `words` and `why` may be NULL. */
void job_notify_reason(const struct job *j, enum notification_kind kind, const char *words,
                       const struct reason *why);
/* The same without a structured reason. */
void job_notify(const struct job *j, enum notification_kind kind, const char *words);

/* An open batch awaits more jobs, so the end of its present ones is not its end. */
void sweeps_set_open(struct daemon *d, uint64_t batch_id, bool open);
/* False if no live job has parameters or batch arguments that this user may see. */
bool sweeps_show_params(const struct daemon *d, uid_t viewer, bool is_operator);

/* Schedules attempt_run_actions for this job after the commit. */
void job_defer_action(struct job *j);

/* ---- job_update.c ---- */

/* Removes a pending job from the scheduler, and puts it back at its old position. */
void job_dequeue(struct job *j);
void job_enqueue(struct job *j);
/* Applies `s` to a dequeued job; see job_time_on_changed. Requires an open transaction. */
int job_change(struct job *j, const struct job_spec *s, bool names_limit, struct err *e);
/* Sets next_wall_us and next_of_all of a pending job. Requires an open transaction. */
int job_set_next(struct job *j, int64_t next_wall_us, bool of_all, struct err *e);
/* Sets a running job's time limit (0: none). Its supervisor is notified after the commit. */
int job_set_limit(struct job *j, int64_t limit_us, struct err *e);
/* Likewise for a new --time, with its bound (share_bound.h). */
int job_set_stated_limit(struct job *j, int64_t limit_us, int64_t bound_us, struct err *e);
/* Likewise for the time that a share has lost. */
int job_grow_limit(struct job *j, int64_t limit_us, struct err *e);
/* The bound of a share that starts at that time (share_bound.h), within max_time and its deadline. */
int64_t job_bound_us(const struct job *j, int64_t stated_us, int64_t start_wall_us);
/* The bound_us of a job that waits, or is about to wait again; 0: none. */
int64_t job_pending_bound_us(const struct job *j);
/* The run time so far, which does not count when a new limit is judged as long. */
int64_t job_spent_us(const struct job *j);
/* True if the job is running, has not left its GPU, and the boot time of its start is known. */
bool job_clock_runs(const struct job *j);
/* True if a scheduling cycle has seen the GPUs and all changes so far. */
bool jobs_schedule_is_current(const struct daemon *d);
/* What the configuration in force gives this job if it has no --time. */
struct job_time_default job_default_time(struct daemon *d, const struct job_attrs *f);
/* Replaces the dependencies and array limit of the job, or of its array, with those in `s`. */
int eligibility_change(struct job *j, const struct job_spec *s, struct err *e);
/* Queues the stored tasks of the last part of s->array, like `row`, which names their array. */
int eligibility_extend(struct daemon *d, const struct job_spec *s, struct job_row *row,
                       struct err *e);
/* Returns -EINVAL if the dependencies in `s` would make job `id` wait for itself. */
int eligibility_check_cycle(struct daemon *d, uint64_t id, const struct job_spec *s, struct err *e);

/* ---- attempt_record.c, tcp_ports.c ---- */

struct attempt *attempt_new(struct job *j, uint32_t number, const struct placement *p);
void attempt_free(struct job *j);
/* Chooses a TCP port for a job that is being placed. Call before job_transition, which saves it. */
void port_choose(struct job *j);
/* Releases the attempt's resources. The record is freed with its directory, after the commit. */
void attempt_retire(struct job *j);
/* The job as the holder of that task's allocation. */
struct holder job_holder(const struct job *j, uint32_t task);
/* Marks the jobs' allocations in a new inventory. */
void jobs_mark_allocations(struct daemon *d);

/* ---- job_counts.c ---- */

/* Job counts of one account and QOS that was seen since startup. Names are interned. */
struct job_counts {
    const char *account, *qos;
    uint32_t jobs[JOB_COMPLETED]; /* indexed by state */
    uint32_t between_runs;        /* those of the pending jobs that have run */
    struct job_counts *next, *same_account;
};

const struct job_counts *job_counts_first(const struct daemon *d); /* NULL: no jobs yet */

struct job_owner {
    uid_t uid;
    uint32_t jobs;          /* that have not ended */
    uint32_t failed_starts; /* how many of them the host has kept from starting */
    /* See attempts/user_sessions.h. */
    bool session_requested, session_settled;
    int64_t session_retry_us; /* on the boot clock, after a failure */
};

struct job_owner *job_owner_of(struct daemon *d, uid_t uid); /* never NULL */
struct job_owner *job_owners_next(const struct daemon *d, size_t *at);
/* Call job_counts_remove before a state change and job_counts_add after it. */
void job_counts_add(struct job *j);
void job_counts_remove(struct job *j);
void job_counts_done(struct daemon *d);

/* ---- start_estimate_accuracy.c ---- */

int start_estimates_load(struct daemon *d, struct err *e);
/* Saves each pending job's first start estimate. Call whenever estimates were computed. */
void start_estimates_record(struct daemon *d, struct now now);
/* Records the error of the job's estimate when it starts running. */
void start_estimates_on_start(struct job *j);

/* ---- eligibility.c ---- */

/* Call before the jobs are loaded. */
int eligibility_load(struct daemon *d, struct err *e);
int eligibility_add(struct daemon *d, const struct dependency_row *row, struct err *e);
void eligibility_done(struct daemon *d);
/* Call when a job is added (array_id 0: not an array task), and before it is freed. */
void eligibility_add_job(struct job *j, uint64_t array_id);
void eligibility_remove_job(struct job *j);
/* Arms the timer for the job's begin time and deadline. */
void eligibility_schedule_times(const struct job *j);
/* Holds or releases a pending job in the scheduler, according to its eligibility. */
void eligibility_apply(struct job *j);
/* Call when the job's hold changes or the job is requeued. */
void eligibility_on_hold_change(struct job *j);
/* Gives an array task that was put first the slot of a pending task, if it has none. */
void eligibility_take_slot(struct job *j);
/* Call when the job starts or ends. Its dependents are re-evaluated in this iteration. */
void eligibility_on_state_change(struct job *j);
/* Resolves met and unsatisfiable dependencies, and hands out free array slots. */
void eligibility_tick(struct daemon *d);
/* Handles begin times and deadlines that have been reached. */
void eligibility_check_times(struct daemon *d);
/* The time limit for an attempt that starts now, shortened to meet the job's deadline. */
int64_t eligibility_time_limit(const struct job *j, int64_t limit_us, int64_t now_wall_us);
/* Is the job's expected start too late for its deadline? If so, fills in the reason. */
bool eligibility_misses_deadline(const struct job *j, const struct sched_explanation *x,
                                 struct now now, struct reason *ret);
/* Fills in why a pending job is not eligible. Returns false if it is eligible. */
bool eligibility_reason(const struct job *j, struct reason *ret);
/* Checks at submission that the deadline and the dependencies can be met. */
int eligibility_check(struct daemon *d, const struct job_spec *s, struct err *e);

/* ---- preempt.c ---- */

/* Preempts running jobs for a pending one, where their QOS allows it. */
void preempt_for_others(struct daemon *d, struct now now);
/* Adds a preemption for job `by` (0: unknown) of `user` to the history of the job's attempt. */
void preempt_record(const struct job *j, uint64_t by, const char *user);

/* ---- accounting.c ---- */

/* Adds the job's ended attempt to the history and to the daily usage totals. */
int ledger_add_attempt(struct job *j, enum job_state outcome, struct now now, struct err *e);
/* Before a resize or a pause: adds the usage at the attempt's present size to the daily totals. */
int ledger_close_period(struct job *j, struct now now, struct err *e);
/* Wall time at which the attempt ended, which may be well before divvyd noticed. */
int64_t ledger_ended_wall_us(const struct attempt *a, struct now now);
/*
 * Records a lease's usage over the last `span_us`, under `profile` unless that is NULL. `ended`: the
 * allocation is being released.
 */
int ledger_add_lease(struct daemon *d, const struct lease *l, const char *profile, int64_t span_us,
                     struct now now, bool ended, struct err *e);
/* The part of a booking on one GPU that no job held. */
struct idle_booking_record {
    const char *user, *account;
    const struct placement_item *item; /* the GPU, or one of its slices */
    int64_t from_wall_us, to_wall_us;
    double gpu_us;
};
/* Records it as allocated and idle. */
int ledger_add_idle_booking(struct daemon *d, const struct idle_booking_record *o, struct err *e);
/* An unmanaged user's use of one allocation. Times are in µs, not weighted by its size. */
struct unmanaged_usage_record {
    const char *user, *account;
    struct allocation part;
    int64_t from_wall_us, to_wall_us;
    double used_us, measured_us, busy_us;
};
/* Adds the usage to the database or, if `ret` is set, only to that ledger. */
int ledger_add_unmanaged(struct daemon *d, const struct unmanaged_usage_record *o,
                         struct ledger *ret, struct err *e);
/* Sums usage, grouped by ret->by, over [ret->from_day, ret->to_day). Includes running jobs. */
int ledger_sum(struct daemon *d, struct ledger *ret, struct err *e);

/* ---- node_resources.c: the node's CPUs and RAM ---- */

/* The amounts available to jobs: as set in divvy.yaml, or else as detected. */
uint64_t node_memory(const struct daemon *d);
uint64_t node_cpu_milli(const struct daemon *d);
/* Sets the scheduler's node limits. Per-GPU defaults count only if cgroups enforce them. */
void node_policy(const struct daemon *d, struct sched_policy *p);
/* Call before a cycle. Sets aside the RAM of stuck jobs, and of paused jobs' copies. */
void node_tick(struct daemon *d);
void node_view(struct daemon *d, struct daemon_view *v);
/*
 * Fills in the CPUs and RAM that a job needs: actual if it runs, else the minimum. Leaves `ret`
 * unchanged for resources that are not counted.
 */
void node_count_job(struct daemon *d, uint64_t id, struct job_attrs *ret);

/* ---- accounts.c, fairshare_view.c ---- */

int accounts_usage_load(struct daemon *d, struct err *e);
/*
 * Resolves the account to charge: `named` if the caller may use it, or their default if none is
 * named. The result is interned. Fails with -EACCES, -ENOENT or -EIO and a message.
 */
int account_of(struct daemon *d, const struct api_caller *who, const char *named, const char **ret,
               struct err *e);
/* The same for a user whom divvyd may never have looked up. */
int account_of_user(struct daemon *d, const struct api_caller *who, const char *user,
                    const char *named, const char **ret, struct err *e);
/* True for an operator, also if `is_operator` is unset, as for the owner of a stored job. */
bool account_has_operator_rights(struct daemon *d, const struct api_caller *who);
/* Resolves the QOS, `named` or the default, and checks that the caller may use it. Interned. */
int qos_resolve(struct daemon *d, const struct api_caller *who, const char *account,
                const char *named, const char **ret, struct err *e);
/* Adds `gpu_us` to the user's fair-share usage in that account, and saves it. */
int account_charge(struct daemon *d, const char *account, uid_t uid, double gpu_us, struct now now,
                   struct err *e);
/* The cost of a placement in ppm of a GPU: its dominant share times the GPUs' charge factors. */
uint64_t placement_cost_ppm(const struct daemon *d, const struct placement *p);
/* The caller calls fairshare_report_done. The strings live as long as the scheduler. */
void fairshare_fill_view(struct daemon *d, struct fairshare_report *ret);

#endif
