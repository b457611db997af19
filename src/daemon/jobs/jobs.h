/*
 * jobs.h - jobs that have not ended, and what is known of them.
 *
 * A job is in memory until it ends, and moves from state to state by job_transition alone. What
 * keeps it out of line is in eligibility.c, who pays for it in accounts.c, what it held and used in
 * accounting.c. The record of its attempt is here; attempts/ looks after the attempt itself.
 */
#ifndef DIVVY_DAEMON_JOBS_JOBS_H
#define DIVVY_DAEMON_JOBS_JOBS_H

#include "daemon/api/api.h"
#include "base/map.h"
#include "daemon/reconfig/reconfig.h"
#include "daemon/notify/notify.h"
#include "daemon/gpus/gpus.h"
#include "host/jobdir/jobdir.h"
#include "core/job/array.h"
#include "core/job/dependency.h"
#include "core/proto/lease.h"
#include "core/job/estimate_accuracy.h"
#include "core/sched/sched.h"
#include "daemon/store/jobs.h"
#include "daemon/store/usage_ledger.h"
#include "daemon/store/fairshare_usage.h"
#include "daemon/store/dependencies.h"

struct daemon;

/* Whether an attempt does nothing with what it holds, as far as this divvyd saw (idle_timeout.c). */
struct idle_timeout {
    int64_t since_boot_us;  /* idle at every look since then; 0: it is not, or nobody can say */
    int64_t warned_boot_us; /* its owner was told; 0: not */
    int64_t cpu_us;         /* at the last look; -1: not asked */
    enum { IDLE_NO_PROCESS = 0, IDLE_NO_LOAD, IDLE_NO_CPU } how;
    bool requeues; /* when the time is up: back to the queue, not ended */
};

/* Of the containers that docker's daemon made, after its supervisor died: docker.c. */
struct docker_cleanup {
    int said;         /* pipe of the process that does it; 0: none */
    bool done;        /* nothing of them is left, or comes */
    int64_t again_us; /* CLOCK_BOOTTIME: not tried again before */
};

/* One attempt that is alive: from its place to its end. */
struct attempt {
    uint32_t number;
    struct placement place;
    int64_t placed_boot_us;
    int64_t started_boot_us, started_wall_us; /* 0: not yet; boot time: nor in this boot */
    int64_t since_boot_us;    /* its account pays since then; only of one that was loaded */
    int64_t launched_boot_us; /* a supervisor was started and may not have its lock; 0: none was */
    struct reconfig cut;      /* of its slices */
    bool launch;              /* after the commit: make the folder and start the supervisor */
    bool stop;                /* after the commit: write the `stop` file */
    bool limit;               /* after the commit: tell its supervisor the time limit */
    bool remove;              /* after the commit: remove the folder; the attempt is over */
    bool faulted;             /* a card of it failed under it: the time is not charged */
    struct attempt_fault fault; /* of something it holds */
    bool requeue;               /* it goes back to the queue once it is clear */
    bool later;                 /* and is not tried again at once */
    uint64_t preempted_for;     /* the job for which it is stopped; 0: nobody's */
    bool unlocked;              /* clocks that it may have locked were lifted */
    bool asked;                 /* and somebody asked for that */
    bool signals;               /* its supervisor sends signals to it */
    bool unit_requested; /* the service manager was asked to start it, and has not answered */
    enum jobdir_stop stop_reason;
    struct attempt_samples samples; /* what was seen of it on its cards */
    uint64_t samples_peak_saved;    /* of these in the store */
    int64_t samples_saved_us;       /* since when (boot time) */
    struct job_exit exit;           /* kind EXIT_NONE until it is known */
    int64_t exit_seen_boot_us;      /* the slices are free after a snapshot younger than this */
    pid_t supervisor;               /* 0: not known */
    pid_t *task_pids;               /* first process of each task; owned */
    size_t task_pid_count;          /* 0: it has not started */
    char isolation[16];             /* "" until it started */
    int enforced;                   /* enum job_enforced: limits that hold for every task */
    bool gpu_memory_enforced;       /* the driver holds each task to its share of a card */
    uint64_t mem_bytes;             /* and how much that is of the first; 0: none, or not held */
    uint32_t cpu_milli, pids;
    char *cpus;             /* owned, or NULL */
    char *isolation_why;    /* the same: why its isolation is none */
    sd_event_source *watch; /* inotify on its folder */
    bool unwatched;         /* there was no room for it, which the log has */
    struct docker_cleanup clearing;
    struct idle_timeout idle;
    struct share_overuse gpu_oom; /* for which one of its processes was last killed */
};

/* What the jobs of one submission wait for together: a job, or the tasks of an array. */
struct eligibility {
    uint64_t id;               /* of the job, or of the array's first task */
    uint32_t jobs;             /* that have not ended */
    struct depend_list depend; /* what is not met yet */
    char *never;               /* why it never will be, and the jobs stay all the same; or NULL */
    bool keep_invalid;
    bool stale;             /* to be looked at in this turn */
    bool seen;              /* by eligibility_check_cycle */
    uint64_t blocker;       /* the earlier job that a singleton waits for */
    struct job_array array; /* count 0: none */
    uint32_t slots;         /* of running_max, given to tasks */
    uint32_t next;          /* no task before this position waits for a slot */
};

/* A job that has not ended. Pending ones cost this, their name, and sched's part. */
struct job {
    JOB_ATTRS; /* user, account and qos are interned, the name is owned */
    struct daemon *daemon;
    char *reason;              /* owned, or NULL */
    json_t *why;               /* what it says, as reason_to_json has it; owned; NULL: only words */
    double charged_gpu_us;     /* of attempts that are over, when it was loaded */
    int64_t expected_wall_us;  /* its start as it was announced; 0: it was not */
    struct eligibility *waits; /* or NULL */
    bool blocked;              /* kept out of line by eligibility.c */
    bool slot;                 /* its array's limit lets it run */
    bool todo;                 /* something is to be done for it after the commit */
    uint8_t tells;             /* bits of enum job_notify_flags */
    enum job_state verdict;
    uint32_t attempts;       /* number of the last one */
    uint32_t leftover;       /* after the commit: remove the folder of this attempt; 0: none */
    struct attempt *attempt; /* NULL while pending */
};

/* ---- accessors.c ---- */

/* jobs_load comes after it, jobs_done before jobs_close. */
void jobs_open(struct daemon *d);
void jobs_close(struct daemon *d);
struct job *jobs_find(const struct daemon *d, uint64_t id);
/* The next one, in no order, from *at = 0; NULL after the last. */
struct job *jobs_next(const struct daemon *d, size_t *at);
size_t jobs_count(const struct daemon *d);
/* Those with an attempt, the oldest attempt first. */
size_t jobs_active_count(const struct daemon *d);
struct job *jobs_active(const struct daemon *d, size_t i);
uint64_t jobs_ended_count(const struct daemon *d, enum job_state s); /* since the start */
const struct estimate_accuracy *jobs_start_estimates(const struct daemon *d);
/* After a commit: one for which something is to be done; NULL: no more. */
struct job *jobs_take_deferred(struct daemon *d);
bool jobs_have_deferred(const struct daemon *d);
void jobs_drop_deferred(struct daemon *d);
/* Is somebody to be looked at in this turn, and when is the next begin or deadline? */
bool eligibility_is_stale(const struct daemon *d);
int64_t eligibility_next_us(const struct daemon *d);
/* Of a job, or of an array's first task; NULL: it waits for nothing. */
const struct eligibility *eligibility_of(const struct daemon *d, uint64_t id);

/* ---- jobs.c ---- */

int jobs_load(struct daemon *d, struct err *e);
void jobs_done(struct daemon *d);
/* It has ended, and nothing of it is left to do. */
void job_forget(struct job *j);
/* Enters a new job; its row is already in the transaction. */
struct job *jobs_add(struct daemon *d, const struct job_row *row);
/*
 * The only way a live job changes state: asks job_next_state, writes, wakes
 * whoever waits. `why` NULL keeps the reason that is there, but for one that is placed, has
 * started or ended: that speaks for itself. A job that ended is forgotten at the end of the
 * turn. False: the store failed.
 */
bool job_transition(struct job *j, enum job_event ev, const struct reason *why);
/* Writes state, verdict and reason of one that stays in its state; no clauses: it has none. */
int job_write(struct job *j, enum job_state state, enum job_state verdict, const struct reason *why,
              struct now now, struct err *e);
/* Its reason as a value: the one that is kept, else what its exit tells. May be nothing. */
void job_why(const struct job *j, struct reason *ret);
bool job_cancel(struct job *j, const char *who, struct err *e);
/* Its cards and slices are there: it is launched after the commit, or makes room if it has to. */
void job_ready(struct job *j);
/* One that starts or runs is told to end, and is `verdict` then. False: the store failed. */
bool job_stop(struct job *j, enum job_state verdict, enum jobdir_stop how,
              const struct reason *why);
/* The same, but back to its old place in the queue. -ENOSPC and others: the store failed. */
int job_stop_and_requeue(struct job *j, enum job_state verdict, enum jobdir_stop how,
                         const struct reason *why, struct err *e);
/* Ends what runs of it and puts it back to its old place; `why` says who wanted that. */
int job_requeue(struct job *j, const struct reason *why, struct err *e);
/* Whoever wants to know is told; both may be NULL. */
void job_notify_reason(const struct job *j, enum notification_kind kind, const char *words,
                       const struct reason *why);
/* The same where only the words are known. */
void job_notify(const struct job *j, enum notification_kind kind, const char *words);

/* Something is to be done for it after the commit. */
void job_defer_action(struct job *j);

/* ---- update.c ---- */

/* Takes one that waits out of the queue's order, and puts it back to its old place. */
void job_dequeue(struct job *j);
void job_enqueue(struct job *j);
/* Takes over what `s` says of it, while it is out of line. The turn is writing. */
int job_change(struct job *j, const struct job_spec *s, struct err *e);
/* The time limit of one that runs (0: none); its supervisor is told after the commit. */
int job_set_limit(struct job *j, int64_t limit_us, struct err *e);
/* It, or the array that it is of, waits for what `s` says from now on. */
int eligibility_change(struct job *j, const struct job_spec *s, struct err *e);
/* Would what `id` waits for wait for it? -EINVAL. */
int eligibility_check_cycle(struct daemon *d, uint64_t id, const struct job_spec *s, struct err *e);

/* ---- attempt_record.c: the record of one ---- */

struct attempt *attempt_new(struct job *j, uint32_t number, const struct placement *p);
void attempt_free(struct job *j);
/* Of one that is placed now: chooses its port. Before job_transition writes it. */
void port_choose(struct job *j);
/* It holds nothing any more; what is left of it goes with its folder, after the commit. */
void attempt_retire(struct job *j);
/* Says in a new inventory what jobs have. */
void jobs_mark_allocations(struct daemon *d);

/* ---- job_counts.c: how many there are ---- */

/* Of one account and class, since the start; names are interned. */
struct job_counts {
    const char *account, *qos;
    uint32_t jobs[JOB_COMPLETED]; /* by their state */
    struct job_counts *next, *same_account;
};

const struct job_counts *job_counts_first(const struct daemon *d); /* NULL: there was no job yet */
/* Around each change of a job's state: it counts as it is, and does not any more. */
void job_counts_add(struct job *j);
void job_counts_remove(struct job *j);
void job_counts_done(struct daemon *d);

/* ---- start_estimates.c ---- */

int start_estimates_load(struct daemon *d, struct err *e);
/* After a cycle, or where more is told: writes down the start that each job is told first. */
void start_estimates_record(struct daemon *d, struct now now);
/* It runs now. */
void start_estimates_on_start(struct job *j);

/* ---- eligibility.c ---- */

/* Before the jobs themselves are entered. */
int eligibility_load(struct daemon *d, struct err *e);
int eligibility_add(struct daemon *d, const struct dependency_row *row, struct err *e);
void eligibility_done(struct daemon *d);
/* A job was entered (array_id 0: no array's), or is about to be freed. */
void eligibility_add_job(struct job *j, uint64_t array_id);
void eligibility_remove_job(struct job *j);
/* Its begin and deadline are looked at in time. */
void eligibility_schedule_times(const struct job *j);
/* Puts a pending job in line, or out of it, as things are. */
void eligibility_apply(struct job *j);
/* Its hold was changed, or it is back in the queue and may have one. */
void eligibility_on_hold_change(struct job *j);
/* It started or ended: who waits for it is looked at in this turn. */
void eligibility_on_state_change(struct job *j);
/* Dependencies that are met, or cannot be any more; tasks whose array lets them run. */
void eligibility_tick(struct daemon *d);
/* Begin times and deadlines that have come. */
void eligibility_check_times(struct daemon *d);
/* The time limit of an attempt that starts now: its own, or what its deadline leaves. */
int64_t eligibility_time_limit(const struct job *j, int64_t limit_us, int64_t now_wall_us);
/* Is the start that is kept for it too late for its deadline? */
bool eligibility_misses_deadline(const struct job *j, const struct sched_explanation *x,
                                 struct now now, struct reason *ret);
/* Why it is not in line; false: it is. */
bool eligibility_reason(const struct job *j, struct reason *ret);
/* Can this be waited for at all? */
int eligibility_check(struct daemon *d, const struct job_spec *s, struct err *e);

/* ---- preempt.c ---- */

/* Stops those that have to go for one that waits, where their classes say so. */
void preempt_for_others(struct daemon *d, struct now now);
/* It has just become ready to start: not so, if it was to be stopped meanwhile. */
void preempt_ready(struct job *j);
/* What it is told before TERM, if it is stopped for another and its class wants that. */
struct jobdir_notice preempt_notice(const struct job *j);

/* ---- accounting.c ---- */

/* The attempt of `j` ended: it goes into the history and into the days it held something on. */
int ledger_add_attempt(struct job *j, enum job_state outcome, struct now now, struct err *e);
/* When it ended, which nobody may have seen for a while. */
int64_t ledger_ended_wall_us(const struct attempt *a, struct now now);
/* A lease had its parts for `span_us` up to now; `ended`: they come back. */
int ledger_add_lease(struct daemon *d, const struct lease *l, int64_t span_us, struct now now,
                     bool ended, struct err *e);
/* What somebody used of a part without Divvy. The times are of one part: µs, not card·µs. */
struct unmanaged_usage_record {
    const char *user, *account;
    struct allocation part;
    int64_t from_wall_us, to_wall_us;
    double used_us, measured_us, busy_us;
};
/* Into the store; or, with `ret`, into that alone. */
int ledger_add_unmanaged(struct daemon *d, const struct unmanaged_usage_record *o,
                         struct ledger *ret, struct err *e);
/* What was handed out, by ret->by, on [ret->from_day, ret->to_day), with what runs still. */
int ledger_sum(struct daemon *d, struct ledger *ret, struct err *e);

/* ---- node_resources.c: what the machine has for jobs beside its cards ---- */

/* What is shared out: as divvy.yaml says, else what the machine has. */
uint64_t node_memory(const struct daemon *d);
uint64_t node_cpu_milli(const struct daemon *d);
/* Makes the queue count it. Parts by cards count only where tasks are held to them. */
void node_policy(const struct daemon *d, struct sched_policy *p);
void node_view(struct daemon *d, struct daemon_view *v);
/* What a job needs of it: where it runs, else at least. What is not counted stays as it is. */
void node_count_job(struct daemon *d, uint64_t id, struct job_attrs *ret);

/* ---- accounts.c, fairshare_view.c ---- */

int accounts_usage_load(struct daemon *d, struct err *e);
/*
 * The account that `who` charges: the named one if he may, else his own.
 * Interned. -EPERM, -ENOENT with a sentence.
 */
int account_of(struct daemon *d, const struct api_caller *who, const char *named, const char **ret,
               struct err *e);
/* The class that `who` may put a job of that account into: the named one, or the default. Interned. */
int qos_resolve(struct daemon *d, const struct api_caller *who, const char *account,
                const char *named, const char **ret, struct err *e);
/* He used so much more; his share pays for it, and the store keeps it. */
int account_charge(struct daemon *d, const char *account, uid_t uid, double gpu_us, struct now now,
                   struct err *e);
/* What a place costs, in ppm of a card: its dominant share times what its cards cost. */
uint64_t placement_cost_ppm(const struct daemon *d, const struct placement *p);
/* Ended by the caller (fairshare_report_done); its strings live as long as sched. */
void fairshare_fill_view(struct daemon *d, struct fairshare_report *ret);

#endif
