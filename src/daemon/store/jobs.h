/*
 * jobs.h - stored jobs, their specs and their attempts.
 *
 *     struct job_submitter who = { .uid = 1001, .user = "alice", … };
 *     store_add_job(s, &who, &spec, now, &id, e);
 *     … once the job is scheduled:
 *     store_add_attempt(s, id, 1, &place, now, e);
 *     store_set_state(s, id, JOB_PREPARING, JOB_PENDING, "", now, e);
 *
 * Job IDs start at 1, increase, and are never reused, even after pruning. The spec, which includes
 * the command, is stored apart from the frequently updated job row, and environments are
 * deduplicated. States are stored by name, so the enum may be reordered. An array has one row per
 * task, with consecutive IDs; all tasks share the spec of the first.
 *
 * State transitions are not validated here; callers use job_next_state.
 */
#ifndef DIVVY_DAEMON_STORE_JOBS_H
#define DIVVY_DAEMON_STORE_JOBS_H

#include "core/job/job.h"
#include "core/job/stop.h"
#include "daemon/store/store.h"

#define STORE_GROUPS_MAX 65536

/* The submitter of a job. Borrowed for the call. */
struct job_submitter {
    uid_t uid;
    gid_t gid;
    const char *user;    /* user name at submission, or the UID as text */
    const gid_t *groups; /* supplementary groups, from the kernel */
    size_t group_count;
    const char *reason; /* why the job is pending; may be "" or NULL */
    uint64_t id;        /* 0: assign the next ID; else the ID of a recovered non-array job */
};

/* GPU usage measured for an attempt so far. */
struct attempt_samples {
    uint64_t mem_peak_bytes;       /* 0: none measured */
    uint64_t load_sum, load_count; /* sum of utilization samples in percent, and their count */
    int64_t sampled_boot_us;       /* time of the last sample; 0: none */
    /* as in core/proto/gpu_usage_totals.h */
    double seen_gpu_us, idle_gpu_us, measured_gpu_us, busy_gpu_us;
};

/* The last fault on the attempt's GPUs or slices that the job did not cause. */
struct attempt_fault {
    int64_t boot_us; /* 0: never */
    uint64_t xid;
};

/* One run of a job. Timestamps are 0 until the event occurs. */
struct attempt_row {
    uint64_t job_id;
    uint32_t attempt;           /* from 1; 0 in a job_row: never started */
    struct placement place;     /* borrowed by callbacks */
    char boot_id[BOOT_ID_SIZE]; /* the boot that the boot_us fields refer to */
    int64_t placed_boot_us, placed_wall_us;
    int64_t started_boot_us, started_wall_us; /* from the supervisor's `started` file */
    int64_t ended_boot_us, ended_wall_us;     /* set once no process is left */
    enum job_state outcome; /* final state; JOB_PENDING if still active or returned to the queue */
    struct job_exit exit;   /* kind EXIT_NONE until it is known */
    struct attempt_samples samples;
    struct attempt_fault fault;
    struct stop stop; /* the last one that divvyd has asked for, with its rule's usual author */
    uint64_t charge_ppm_us; /* fair-share charge; 0 until it has ended */
};

/* A job without its spec. Strings borrowed for the callback. */
struct job_row {
    JOB_ATTRS;
    enum job_state verdict;   /* the final state of an ENDING job; otherwise JOB_PENDING */
    const char *reason;       /* why it is pending or why it ended; may be "" */
    json_t *why;              /* the same, from reason_to_json; NULL: only the text is known */
    int64_t ended_wall_us;    /* 0: not ended */
    int64_t expected_wall_us; /* the announced start estimate; 0: none */
    int notify_flags;         /* bits of enum job_notify_flags */
    enum job_next_run next_run;
    uint64_t charged_ppm_us; /* total charge of its finished attempts */
    struct attempt_row last; /* the latest attempt; last.attempt 0: there was none */
};

typedef int (*store_job_fn)(const struct job_row *row, void *arg);
typedef int (*store_attempt_fn)(const struct attempt_row *row, void *arg);

/*
 * Inserts a pending job and returns its ID; for an array, the ID of the first task. `spec` must
 * have passed job_spec_check.
 */
[[nodiscard]] int store_add_job(struct store *s, const struct job_submitter *who,
                                const struct job_spec *spec, struct now now, uint64_t *ret_id,
                                struct err *e);
/* Inserts the tasks of spec->array into the array spec->array_id, and returns the first one's ID. */
[[nodiscard]] int store_add_tasks(struct store *s, const struct job_submitter *who,
                                  const struct job_spec *spec, struct now now, uint64_t *ret_id,
                                  struct err *e);

/* Ensures that future job IDs are greater than `id`. */
[[nodiscard]] int store_reserve_job_ids(struct store *s, uint64_t id, struct err *e);

/*
 * Sets a job's state; a final state also sets ended_wall_us. `verdict` is JOB_PENDING for none. A
 * NULL `reason` keeps the current one. -ENOENT: no such job.
 */
[[nodiscard]] int store_set_state(struct store *s, uint64_t id, enum job_state state,
                                  enum job_state verdict, const char *reason, struct now now,
                                  struct err *e);
[[nodiscard]] int store_set_hold(struct store *s, uint64_t id, enum job_hold hold, struct err *e);
[[nodiscard]] int store_set_next_run(struct store *s, uint64_t id, enum job_next_run next_run,
                                     struct err *e);
/* Stores the structured reason of job f->id (from reason_to_json, or NULL). -ENOENT. */
[[nodiscard]] int store_set_why(struct store *s, const struct job_attrs *f, json_t *why,
                                struct err *e);

/*
 * Inserts an attempt, placed at `now`. -EINVAL: `attempt` is not the previous number plus 1.
 * -ENOENT: no such job.
 */
[[nodiscard]] int store_add_attempt(struct store *s, uint64_t id, uint32_t attempt,
                                    const struct placement *place, struct now now, struct err *e);
/* Updates the placement once its slices exist and have a gi, ci, uuid and generation. */
[[nodiscard]] int store_set_placement(struct store *s, uint64_t id, uint32_t attempt,
                                      const struct placement *place, struct err *e);
/* `at` is the start time that the supervisor recorded. */
[[nodiscard]] int store_attempt_started(struct store *s, uint64_t id, uint32_t attempt,
                                        struct now at, struct err *e);
[[nodiscard]] int store_set_samples(struct store *s, uint64_t id, uint32_t attempt,
                                    const struct attempt_samples *samples, struct err *e);
[[nodiscard]] int store_set_fault(struct store *s, uint64_t id, uint32_t attempt,
                                  const struct attempt_fault *fault, struct err *e);
/* The attempt's pause, as JSON. `*ret` is NULL if it has never been paused; the caller decrefs it. */
[[nodiscard]] int store_set_pause(struct store *s, uint64_t id, uint32_t attempt,
                                  const json_t *pause, struct err *e);
[[nodiscard]] int store_read_pause(struct store *s, uint64_t id, uint32_t attempt, json_t **ret,
                                   struct err *e);
[[nodiscard]] int store_set_stop(struct store *s, uint64_t id, uint32_t attempt,
                                 const struct stop *stop, struct err *e);
/*
 * Records that the attempt ended at `at` and has no processes left. `outcome` is its final state,
 * or JOB_PENDING if its slices could not be created. `exit` is NULL if it never started.
 */
[[nodiscard]] int store_end_attempt(struct store *s, uint64_t id, uint32_t attempt,
                                    enum job_state outcome, const struct job_exit *exit,
                                    uint64_t charge_ppm_us, struct now at, struct err *e);

/* Iterates over all unfinished jobs by ID, for daemon startup. */
[[nodiscard]] int store_each_live_job(struct store *s, store_job_fn fn, void *arg, struct err *e);

/* A filter for store_each_job, which lists newest first. Zeroed fields match any job. */
struct job_query {
    uint64_t id;                 /* only this job; 0: any */
    uint64_t array_id;           /* only the tasks of this array; 0: any */
    uint32_t states;             /* bits 1u << enum job_state; 0: any */
    int64_t ended_since_wall_us; /* unfinished jobs and those that ended since; 0: any */
    uint32_t limit;              /* rows; 0 means 1000 */
};
[[nodiscard]] int store_each_job(struct store *s, const struct job_query *q, store_job_fn fn,
                                 void *arg, struct err *e);

/* Iterates over a job's attempts, oldest first. Having none is not an error. */
[[nodiscard]] int store_each_attempt(struct store *s, uint64_t id, store_attempt_fn fn, void *arg,
                                     struct err *e);

/* Reads the full spec, with the environment; release it with job_spec_done. -ENOENT. */
[[nodiscard]] int store_job_spec(struct store *s, uint64_t id, struct job_spec *ret, struct err *e);
/* The same, but the spec with which the job runs, which can be a task's own (task_specs.h). */
[[nodiscard]] int store_run_spec(struct store *s, uint64_t id, struct job_spec *ret, struct err *e);
/* The submitter's supplementary groups; the caller frees. -ENOENT. */
[[nodiscard]] int store_job_groups(struct store *s, uint64_t id, gid_t **ret, size_t *ret_count,
                                   struct err *e);

#endif
