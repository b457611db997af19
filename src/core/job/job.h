/*
 * job.h - jobs, their attempts and their state machine.
 *
 * A job is a submission; each start of it is an attempt, numbered from 1. Job directories, the
 * journal and exit records are keyed by ID.ATTEMPT. Holds, dependencies and waits for resources are
 * reasons for PENDING, not separate states. job_next_state defines all transitions.
 */
#ifndef DIVVY_CORE_JOB_JOB_H
#define DIVVY_CORE_JOB_JOB_H

#include <sys/types.h>

#include "base/clock.h"
#include "core/gpu/gpu.h"
#include "core/job/container.h"
#include "core/gpu/allocation_holder.h"
#include "core/gpu/allocation.h"
#include "core/gpu/gpu_request.h"
#include "core/job/warn_signal.h"

#define JOB_ACCOUNT_MAX 64
#define JOB_QOS_MAX 32
#define JOB_SERVICE_MAX 32          /* bytes of a service's name */
#define JOB_NOTIFY_COMMAND_MAX 4096 /* bytes of a notification command */
#define JOB_ARGS_MAX 4096           /* arguments of a command */
#define JOB_COMMAND_MAX 131072      /* bytes of all arguments together */
#define JOB_COMMENT_MAX 1024        /* bytes */
#define JOB_CPU_MILLI_MAX 65536000
#define JOB_NICE_MAX 2147483645 /* as in Slurm */
#define JOB_RETRIES_MAX 100
#define JOB_MEM_MIN 1048576                   /* no process can start with less */
#define JOB_MEM_ALL (UINT64_C(1) << 50)       /* requests all memory available to jobs */
#define JOB_MEM_ALL_TEXT "1024T"              /* JOB_MEM_ALL as an option value */
#define JOB_TIME_LIMIT_MAX (3653 * CLOCK_DAY) /* the longest finite time limit */
#define JOB_TIME_LIMIT_MAX_TEXT "3653d"
#define JOB_ENV_MAX 131072 /* bytes of the environment */
#define JOB_BATCH_MAX 256  /* jobs per request; bounds the work in one loop iteration */

enum job_state {
    JOB_PENDING = 0,
    JOB_PREPARING, /* the attempt is committed and its slices are being created */
    JOB_STARTING,  /* the supervisor was asked to start it */
    JOB_RUNNING,
    JOB_ENDING,    /* exited or being terminated; its processes are being cleaned up */
    JOB_COMPLETED, /* this and the following states are final */
    JOB_FAILED,
    JOB_CANCELLED,
    JOB_TIMEOUT,
    JOB_OOM,
    JOB_PREEMPTED,
    JOB_LOST,
    JOB_STATES,
};

enum job_event {
    JOB_EV_PLACE,    /* a placement was found and the attempt committed */
    JOB_EV_READY,    /* its slices exist */
    JOB_EV_UNREADY,  /* they could not be created; the job returns to the queue */
    JOB_EV_STARTED,  /* the supervisor wrote `started` */
    JOB_EV_STOP,     /* cancellation, time limit or preemption: its processes are signalled */
    JOB_EV_EXITED,   /* the supervisor wrote `exit` */
    JOB_EV_VANISHED, /* the supervisor died without writing `exit` */
    JOB_EV_CLEARED,  /* no process is left; the verdict becomes the state */
    JOB_EV_REQUEUE,  /* no process is left, and the job returns to the queue */
    JOB_EV_DROP,     /* ended while pending or preparing */
    JOB_EVENTS,
};

/*
 * Computes the state after `ev`. `verdict` is the attempt's final state (JOB_COMPLETED or later)
 * and is used only for CLEARED and DROP. Returns -EINVAL if the event is invalid in state `from`.
 */
int job_next_state(enum job_state from, enum job_event ev, enum job_state verdict,
                   enum job_state *ret, struct err *e);

bool job_state_ended(enum job_state s);
/* The lower-case name used in output and the API, such as "pending". */
const char *job_state_name(enum job_state s);
int job_state_parse(const char *word, enum job_state *ret);
const char *job_event_name(enum job_event ev);

/* How an attempt ended, as recorded by the supervisor. */
enum exit_kind {
    EXIT_NONE = 0,    /* not ended, or never started */
    EXIT_CODE,        /* value: 0 to 255 */
    EXIT_SIGNAL,      /* value: the signal */
    EXIT_OOM,         /* killed for exceeding its memory limit */
    EXIT_TIMEOUT,     /* killed at its time limit */
    EXIT_CANCELLED,   /* killed on request */
    EXIT_NOT_STARTED, /* exec or set-up failed; `text` says why */
    EXIT_LOST,        /* its exit was not observed */
    EXIT_INTERRUPTED, /* the host shut down or its systemd unit was stopped; see `text` */
};

struct job_exit {
    enum exit_kind kind;
    int value;
    int task; /* the first task that failed; 0 with one task */
    int64_t ended_boot_us, ended_wall_us;
    uint64_t mem_peak_bytes;  /* 0: not known */
    int64_t cpu_us;           /* 0: not known */
    bool cpu_throttled_known; /* false without a CPU quota */
    int64_t cpu_throttled_us; /* time at the quota, of the task that had the most */
    /* Sampled by divvyd every few seconds. */
    uint64_t gpu_mem_peak_bytes; /* total over its processes and GPUs; 0: not known */
    bool gpu_load_known;         /* false if no sample told its load from that of others */
    uint32_t gpu_load_percent;   /* mean over its run time and allocations */
    char text[256];
};

const char *exit_kind_name(enum exit_kind k);
int exit_kind_parse(const char *word, enum exit_kind *ret);
/* The exit status of `divvy run` and `divvy wait`: the code, 128 + signal, 124 for a timeout, … */
int job_exit_status(const struct job_exit *x);
/* The final state that this exit implies by default. */
enum job_state job_exit_final_state(const struct job_exit *x);

struct placement {
    struct placement_item *items;
    size_t count, alloc;
};

void placement_done(struct placement *p);
void placement_copy(const struct placement *p, struct placement *ret);
struct placement_item *placement_add(struct placement *p);
/* Appends "gpu0/2g.20gb@4, gpu1/2g.20gb@0", or "gpu0, gpu1" for whole GPUs. */
void placement_add_text(struct text *t, const struct placement *p);

/*
 * Who holds a job, which keeps it from starting, or from starting again except in a move. The owner
 * can release every hold but an operator's.
 */
enum job_hold {
    JOB_HOLD_NONE = 0,
    JOB_HOLD_USER,
    JOB_HOLD_OPERATOR,
    JOB_HOLD_MAX_FAILURES, /* too many jobs of its sweep have failed */
    JOB_HOLD_RESTORE,      /* it may have run since the backup that was restored */
};
const char *job_hold_name(enum job_hold h); /* as stored: "", "user", "operator", … */
int job_hold_parse(const char *word, enum job_hold *ret);

/* True for a hold that nobody asked for. The API shows it as the owner's, with a further key. */
static inline bool job_hold_is_automatic(enum job_hold h)
{
    return h == JOB_HOLD_MAX_FAILURES || h == JOB_HOLD_RESTORE;
}

/* Whether a job runs again when its attempt ends. The values are stored. */
enum job_next_run : uint8_t {
    NEXT_RUN_BY_EXIT = 0, /* only with --retries, or for a cause that core/job/stop.h reruns */
    NEXT_RUN_AFTER_STOP,  /* divvyd is stopping it for now; void if it ends by itself first */
    NEXT_RUN_REQUESTED,   /* somebody has requeued it */
    NEXT_RUN_NEVER,       /* somebody has cancelled it */
};

/* How a job got its account, or its QOS. The values are stored. */
enum job_choice : uint32_t {
    JOB_CHOICE_UNRECORDED = 0, /* counts as named */
    JOB_CHOICE_DEFAULT,        /* its owner named none, so it follows the configuration */
    JOB_CHOICE_NAMED,
};

/* Operations on an existing job. */
enum job_action {
    JOB_ACTION_CANCEL,
    JOB_ACTION_HOLD,
    JOB_ACTION_RELEASE,
    JOB_ACTION_REQUEUE,
    JOB_ACTION_REQUEUE_HOLD, /* requeue, then hold */
    JOB_ACTION_SIGNAL,       /* the signal is passed separately */
    JOB_ACTION_PAUSE,
    JOB_ACTION_RESUME,
};

/* BIND_DEFAULT uses the setting in divvy.yaml. It has no name and is omitted from JSON. */
enum job_bind { BIND_DEFAULT = 0, BIND_UUID, BIND_INDEX, BIND_NONE };

/* What the tasks of an array with --gpu-mem auto have used so far (core/efficiency/auto_size.h). */
struct gpu_estimate {
    uint32_t peak_mib;     /* 0: not known */
    uint32_t load_percent; /* at least 1; 0: not known */
    uint32_t least_mib;    /* the lowest peak of a measured task; 0: none has completed */
    bool earlier_measured, later_measured; /* a task before this one was measured; one after it */
    bool uneven;                           /* the tasks differ in size */
};

/* Where an attempt's own text begins in the output and error files of its first task. */
struct output_start {
    uint64_t output_bytes, error_bytes;
};

/* The offset of an attempt's last `most_bytes` in a file. A file that has shrunk is all its own. */
int64_t job_output_tail_offset(int64_t size_bytes, uint64_t start_bytes, int64_t most_bytes);

/*
 * The attributes that a job has throughout its life. Embedded in database rows, the daemon's jobs
 * and API views, and copied as a whole. The embedding struct defines who owns the strings.
 */
struct job_attrs {
    uint64_t id;
    uid_t uid;
    gid_t gid;
    const char *user, *account, *qos, *name;
    struct request request;
    int64_t limit_us;   /* wall time limit; 0: none. job_time.h owns the members about time. */
    int64_t nominal_us; /* see job_nominal_us; 0: the same as limit_us */
    int64_t bound_us;   /* how far limit_us may grow (share_time.h); 0: it does not */
    uint64_t mem_bytes; /* requested host memory per task; 0: not requested */
    uint32_t cpu_milli; /* requested CPUs per task; 1000 is one CPU */
    uint32_t port;      /* TCP port reserved for it while it runs; 0: none */
    uint32_t nice;      /* lowers its priority among its owner's jobs; 0: normal */
    uint32_t replica;   /* with `service`: the replica's number, from 1; 0: the endpoint */
    /* Host resources accounted to all its tasks together; 0: none. Kept after it ends. */
    uint64_t needs_mem_bytes, needs_cpu_milli;
    uint64_t counts_as_ppm; /* of a GPU, if its CPUs or RAM count for more than its GPUs */
    uint32_t srun_tasks;    /* the command runs once and srun starts this many tasks; 0: no srun */
    uint32_t retries, retried; /* how often it may be rerun after failing, and how often it was */
    uint32_t quick_failures;   /* its latest runs that failed within moments (retry_delay.h) */
    uint32_t max_failures;     /* it is held after so many failures in its sweep; 0: never */
    enum job_choice account_choice, qos_choice;
    uint32_t array_index;
    uint32_t moves;         /* its attempts that ended in a move */
    uint64_t copy_of;       /* the job or array that it was resubmitted from; 0: none */
    uint64_t rerun_id;      /* it did not complete, and that copy is its next run; 0: none */
    uint64_t array_id;      /* job ID of the array's first task; 0: not an array */
    uint64_t batch_id;      /* job ID of the first job of its batch file; 0: none */
    int64_t submit_wall_us; /* this and the next two: 0 if unset */
    int64_t begin_wall_us, deadline_wall_us; /* earliest start and latest end */
    int64_t eligible_wall_us;                /* 0: never deferred; see job_eligible_wall_us */
    int64_t next_wall_us;   /* when it was put first (core/sched/order/next_job.h); 0: it was not */
    int64_t time_warned_us; /* the run time of this attempt's latest time warning; 0: none */
    /* The run times from which a warning lets it be stopped (daemon/queue/overtime.h); 0: none. */
    int64_t window_stop_us, waiting_stop_us;
    int64_t extended_us;    /* the part of limit_us that divvyd has added in this attempt */
    int64_t spent_us;       /* the part that had passed when it was set; see job_is_longer */
    int64_t earlier_run_us; /* the part that had passed when it last moved; a requeue resets it */
    int64_t moved_wall_us;  /* its latest move (core/sched/moves/moves.h); 0: none */
    uint64_t moved_for;     /* the waiting job that this move served; 0: it was a move up */
    int64_t past_run_us;    /* the run time of its earlier attempts */
    int64_t retry_wall_us;  /* its next retry does not start before this; 0: it may */
    int64_t off_gpu_us;     /* the ended pauses of this attempt in which it had left its GPU */
    int64_t left_wall_us;   /* when the present such pause began; 0: there is none */
    /* Since when the host has kept it from starting (start_retry.h); 0: it has not. */
    int64_t start_failed_wall_us;
    struct output_start output_start; /* of its latest attempt */
    struct gpu_estimate gpu_estimate;
    enum job_state state;
    enum job_hold hold;
    bool has_run;            /* an earlier attempt has started its program */
    bool paused_by_owner;    /* or by an operator; it lasts until `divvy resume` */
    bool pause_keeps_gpu;    /* that pause came from `divvy signal STOP` */
    bool next_of_all;        /* an operator put it first, so it precedes other users' jobs too */
    bool notify_only;        /* it runs another job's notification command; only divvyd sets it */
    bool warns_in_time;      /* that command is a time warning, which no limit may hold back */
    bool has_params;         /* its spec has `params` */
    bool attached;           /* started by `divvy run` */
    bool auto_rerun;         /* it has used up its rerun on a whole GPU for lack of memory */
    bool auto_maybe_short;   /* --gpu-mem auto: its part of a GPU may have been too small */
    bool missed_busy_sample; /* in this attempt, its GPU had a load that could not be attributed */
    bool load_joint;         /* in this attempt, its load has included other clients of MPS */
    bool default_limit;      /* it was submitted without --time; see job_lacks_time */
    bool soft_time;          /* it has no --time, and may run beyond its nominal length */
    bool soft_mem;           /* in views: mem_bytes applies only while the host is short of RAM */
    bool passed_reservation; /* it yields to that in overtime (daemon/queue/overtime.h) */
    bool access_refused; /* its owner may not use its account or QOS (daemon/jobs/readmission.h) */
    bool limit_granted;  /* an operator has extended it beyond the longest time limit */
    bool may_have_run;   /* it was pending in a restored database, so it appends to its output */
    bool fails_fast;     /* its submitter waits for it, so it does not wait for its directory */
    bool gpu_test;       /* it tests a GPU for `divvy verify`, and is left out of the history */
    bool resumable;      /* its program resumes from its checkpoints, so it may be moved */
    bool moving;         /* it is being stopped for a move, or waits for its new slice */
    bool moved_down;     /* it once had more GPU memory than it has now */
    bool tenant; /* runs inside the allocation of a benchmark, uncharged; only divvyd sets it */
    /* The service that it belongs to, or "". Only divvyd sets it; no submission can. */
    char service[JOB_SERVICE_MAX + 1];
    char changed_by[33];  /* the last user other than its owner who changed it, or "" */
    char size_reason[16]; /* of its latest attempt, as a name of size_reason.h */
    char moved_from[32];  /* its slice before its latest move, as an address */
    uint32_t output_number, error_number; /* in the file names (default_output.h); 0: none */
    uint32_t booking; /* the booking in which its latest attempt started; 0: none */
};

static inline struct job_label job_label(const struct job_attrs *f)
{
    return job_label_of(f->id, f->array_id, f->array_index);
}

/* A sweep is a batch file, an array or else one job, and has the ID of its first job. */
static inline uint64_t job_sweep_id(const struct job_attrs *f)
{
    return f->batch_id ? f->batch_id : f->array_id ? f->array_id : f->id;
}

/*
 * Commands about waiting jobs reach only these, unless they name the job. One that is between two
 * runs is pending too, but it has started.
 */
static inline bool job_awaits_first_run(const struct job_attrs *f)
{
    return (f->state == JOB_PENDING || f->state == JOB_PREPARING) && !f->has_run;
}

/* True for a replica or the endpoint of a service. */
static inline bool job_is_replica(const struct job_attrs *f)
{
    return f->service[0];
}

/*
 * When the job began to wait for resources: at the end of its latest hold, dependency, --begin or
 * array throttle, or else at its submission. Meaningless while one of these still defers it.
 */
static inline int64_t job_eligible_wall_us(const struct job_attrs *f)
{
    return f->eligible_wall_us > f->submit_wall_us ? f->eligible_wall_us : f->submit_wall_us;
}

/* Embeds the members (-fms-extensions), so both j->id and j->facts.id work. */
#define JOB_ATTRS                                                                                  \
    union {                                                                                        \
        struct job_attrs;                                                                          \
        struct job_attrs facts;                                                                    \
    }

/* The command and its files. Visible only to the owner and operators. */
struct job_command {
    char **argv;         /* NULL-terminated, at least one */
    const char *cwd;     /* absolute */
    const char *output;  /* file for stdout and stderr; NULL for an attached job */
    const char *error;   /* separate file for stderr, or NULL */
    const char *script;  /* text of a submitted script, or NULL */
    const char *freeze;  /* the snapshot of --freeze, absolute; NULL: none */
    const char *comment; /* of sbatch --comment, or NULL */
};

#define JOB_FREEZE_IN_CONTAINER                                                                    \
    "--freeze does not work with --container; submit from a git worktree instead"

#define JOB_COMMAND                                                                                \
    union {                                                                                        \
        struct job_command;                                                                        \
        struct job_command command;                                                                \
    }

/*
 * A submission: the job's attributes and everything needed to start it. Strings are owned, and may
 * be NULL where noted. Each scalar member has an entry in job_field_table.c.
 */
struct job_spec {
    JOB_ATTRS; /* except those assigned on submission: ID, user, state, time, array position */
    JOB_COMMAND;
    struct job_warn_signal warning; /* signal to send before the time limit */
    char **env;                     /* NULL-terminated "NAME=value" */
    const char *submit_dir;         /* directory it was submitted from; NULL: same as cwd */
    struct job_container container; /* image NULL: none */
    const char *array;              /* indices (core/job/job_array.h); NULL: not an array */
    const char *params;             /* of an array (core/job/job_params.h); NULL: none */
    const char *dependency;         /* as in core/job/dependency.h; NULL: none */
    enum job_bind bind;
    bool cpus_reduced, mem_reduced; /* by divvyd, for its response; not stored */
    /* notification commands, run by sh -c as separate jobs; may be NULL */
    const char *on_start, *on_end, *on_time_warning, *on_sweep_end;
    bool warn_at_50, warn_at_80, warn_at_90; /* percent of the limit; with none set, 80 */
    const char *recall_signal; /* "[TARGET:]SIGNAL" to send when memory is recalled; may be NULL */
    bool notify_once;    /* for an array: on_start for the first task only, on_end after the last */
    bool append;         /* append to the output file instead of truncating it */
    bool keep_invalid;   /* stay pending if the dependency can never be satisfied */
    bool no_requeue;     /* never start it a second time */
    bool keep_going;     /* a failed task does not terminate the others */
    bool keep_on_hangup; /* an attached job survives the loss of its client */
    bool requeue_on_fault; /* requeue it after a GPU failure */
    bool pty;
};

/* The notification settings of a job_spec, as bits. */
enum job_notify_flags {
    JOB_NOTIFY_START = 1 << 0,
    JOB_NOTIFY_END = 1 << 1,
    JOB_NOTIFY_ONLY = 1 << 2,
    JOB_NOTIFY_ONCE = 1 << 3,
    JOB_NOTIFY_TIME_50 = 1 << 4, /* these three: on_time_warning at that percentage of the limit */
    JOB_NOTIFY_TIME_80 = 1 << 5,
    JOB_NOTIFY_TIME_90 = 1 << 6,
    JOB_NOTIFY_SWEEP = 1 << 7,
};
int job_notify_flags(const struct job_spec *s);

void job_spec_done(struct job_spec *s);
/* Removes an account or QOS that the owner did not name, so that it is resolved again. */
void job_spec_forget_defaults(struct job_spec *s);
/* Validates sizes, UTF-8, required fields and the GPU request. Returns a negative errno. */
int job_spec_check(const struct job_spec *s, struct err *e);

/*
 * Expands %j (job ID), %t (task) and %% in an output file name; other specifiers are kept. Returns
 * NULL for NULL. Caller frees.
 */
char *job_output_path(const char *output, uint64_t id, uint32_t task);
/* True if the name contains %t, so that each task has its own file. */
bool job_output_by_task(const char *output);

#endif
