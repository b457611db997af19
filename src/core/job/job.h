/*
 * job.h - a job, its attempts, and the only ways it may change state.
 *
 * A job is what was submitted; every start of it is an attempt, numbered from
 * 1. Folders, journal and exits are keyed ID.ATTEMPT. Holds, dependencies and
 * waits are reasons of PENDING, not states. job_next_state is the one function
 * that knows the transitions; ARCHITECTURE.md shows the same table.
 */
#ifndef DIVVY_CORE_JOB_JOB_H
#define DIVVY_CORE_JOB_JOB_H

#include <sys/types.h>

#include "base/clock.h"
#include "core/gpu/gpu.h"
#include "core/job/container.h"
#include "core/gpu/holder.h"
#include "core/gpu/allocation.h"
#include "core/gpu/gpu_request.h"
#include "core/job/warn_signal.h"

#define JOB_ACCOUNT_MAX 64
#define JOB_QOS_MAX 32
#define JOB_NOTIFY_COMMAND_MAX 4096 /* bytes of --on-start and --on-end */
#define JOB_ARGS_MAX 4096           /* arguments of a command */
#define JOB_COMMAND_MAX 131072      /* bytes of all arguments together */
#define JOB_CPU_MILLI_MAX 65536000
#define JOB_NICE_MAX 2147483645         /* as in Slurm */
#define JOB_MEM_MIN 1048576             /* less than a MiB starts nothing */
#define JOB_MEM_ALL (UINT64_C(1) << 50) /* all that the machine has for jobs */
#define JOB_MEM_ALL_TEXT "1024T"        /* the same, as it is typed */
#define JOB_TIME_LIMIT_MAX                                                                         \
    (3653 * CLOCK_DAY) /* the longest that may be asked for here, or no limit */
#define JOB_TIME_LIMIT_MAX_TEXT "3653d"
#define JOB_ENV_MAX 131072 /* bytes of the environment */
#define JOB_BATCH_MAX 256  /* jobs in one request: what a turn of the loop may take */

enum job_state {
    JOB_PENDING = 0,
    JOB_PREPARING, /* its attempt is committed and slices are being cut */
    JOB_STARTING,  /* the supervisor was asked to start it */
    JOB_RUNNING,
    JOB_ENDING,    /* over or told to be; its tree is being cleared */
    JOB_COMPLETED, /* from here on: ended */
    JOB_FAILED,
    JOB_CANCELLED,
    JOB_TIMEOUT,
    JOB_OOM,
    JOB_PREEMPTED,
    JOB_LOST,
    JOB_STATES,
};

enum job_event {
    JOB_EV_PLACE,    /* a place was found, the attempt committed */
    JOB_EV_READY,    /* its slices are there */
    JOB_EV_UNREADY,  /* they could not be cut: back to the queue */
    JOB_EV_STARTED,  /* the supervisor wrote `started` */
    JOB_EV_STOP,     /* cancel, time limit or preemption: the tree is told to end */
    JOB_EV_EXITED,   /* the supervisor wrote `exit` */
    JOB_EV_VANISHED, /* the supervisor is gone and left no exit */
    JOB_EV_CLEARED,  /* nothing of it runs any more: the verdict becomes the state */
    JOB_EV_REQUEUE,  /* cleared, and to be tried again */
    JOB_EV_DROP,     /* ended before it ever started: cancelled while pending or preparing */
    JOB_EVENTS,
};

/*
 * The state after `ev`. `verdict` is the final state that the attempt earned
 * (JOB_COMPLETED and later); it is read for CLEARED and DROP alone.
 * -EINVAL, and `ret` untouched, when the event cannot happen in that state.
 */
int job_next_state(enum job_state from, enum job_event ev, enum job_state verdict,
                   enum job_state *ret, struct err *e);

bool job_state_ended(enum job_state s);
/* PENDING … "pending", lower case as shown to people and in the API. */
const char *job_state_name(enum job_state s);
int job_state_parse(const char *word, enum job_state *ret);
const char *job_event_name(enum job_event ev);

/* How a process ended, as the supervisor found it. */
enum exit_kind {
    EXIT_NONE = 0,    /* not ended, or never started */
    EXIT_CODE,        /* value: 0 to 255 */
    EXIT_SIGNAL,      /* value: the signal */
    EXIT_OOM,         /* its memory limit killed it */
    EXIT_TIMEOUT,     /* its time limit killed it */
    EXIT_CANCELLED,   /* killed because it was asked to be */
    EXIT_NOT_STARTED, /* exec or set-up failed; `text` says why */
    EXIT_LOST,        /* nobody saw it end */
    EXIT_INTERRUPTED, /* the machine went down, or its unit was stopped; `text` says which */
};

struct job_exit {
    enum exit_kind kind;
    int value;
    int task; /* the first task that failed; 0 with one task */
    int64_t ended_boot_us, ended_wall_us;
    uint64_t mem_peak_bytes; /* 0: not known */
    int64_t cpu_us;          /* 0: not known */
    /* As divvyd saw it every few seconds. */
    uint64_t gpu_mem_peak_bytes; /* of all its processes, on all its cards; 0: not known */
    bool gpu_load_known;         /* whole cards tell it, and slices of some */
    uint32_t gpu_load_percent;   /* mean, of the whole time and all it held */
    char text[256];
};

const char *exit_kind_name(enum exit_kind k);
int exit_kind_parse(const char *word, enum exit_kind *ret);
/* What `divvy run` and `divvy wait` exit with: the code, 128 + signal, 124 for a time-out … */
int job_exit_status(const struct job_exit *x);
/* The final state that an exit earns by itself. */
enum job_state job_exit_final_state(const struct job_exit *x);

struct placement {
    struct placement_item *items;
    size_t count, alloc;
};

void placement_done(struct placement *p);
void placement_copy(const struct placement *p, struct placement *ret);
struct placement_item *placement_add(struct placement *p);
/* "gpu0/2g.20gb@4, gpu1/2g.20gb@0", or "gpu0, gpu1" for whole cards. */
void placement_add_text(struct text *t, const struct placement *p);

/* Who keeps a job from starting. An owner cannot release what an operator holds. */
enum job_hold { JOB_HOLD_NONE = 0, JOB_HOLD_USER, JOB_HOLD_OPERATOR };
const char *job_hold_name(enum job_hold h); /* "", "user", "operator" */
int job_hold_parse(const char *word, enum job_hold *ret);

/* What can be asked of a job that is there. */
enum job_action {
    JOB_ACTION_CANCEL,
    JOB_ACTION_HOLD,
    JOB_ACTION_RELEASE,
    JOB_ACTION_REQUEUE,
    JOB_ACTION_REQUEUE_HOLD, /* and it stays in the queue until it is released */
    JOB_ACTION_SIGNAL,       /* which one is told beside it */
};

/* BIND_DEFAULT: as divvy.yaml says; it has no word, and is left out of JSON. */
enum job_bind { BIND_DEFAULT = 0, BIND_UUID, BIND_INDEX, BIND_NONE };

/*
 * What is known of a job from its first moment to its last, whoever tells it: embedded
 * in the store's rows, the daemon's jobs and the API's views, and copied as a whole.
 * Whose the strings are is said where it is embedded.
 */
struct job_attrs {
    uint64_t id;
    uid_t uid;
    gid_t gid;
    const char *user, *account, *qos, *name;
    struct request request;
    int64_t limit_us;   /* wall time limit; 0: none */
    uint64_t mem_bytes; /* of the machine, for each task: as it was asked for; 0: it was not */
    uint32_t cpu_milli; /* the same; 1000: one CPU */
    uint32_t port;      /* of this machine, for it alone while it runs; 0: none */
    uint32_t nice;      /* how far behind its owner's other jobs; 0: by its turn */
    /* Of the machine, all its tasks together, as it is counted; 0: none. Kept when it has ended. */
    uint64_t needs_mem_bytes, needs_cpu_milli;
    uint32_t srun_tasks; /* the command runs once, and srun in it as many; 0: it knows no srun */
    uint32_t array_index;
    uint64_t array_id;                       /* of the array's first task; 0: no array */
    int64_t submit_wall_us;                  /* 0 in all three: not */
    int64_t begin_wall_us, deadline_wall_us; /* not before, and no longer than */
    enum job_state state;
    enum job_hold hold;
    bool attached; /* a `divvy run` */
};

/* Its members are the embedding struct's, too (-fms-extensions): j->id, j->facts.id */
#define JOB_ATTRS                                                                                  \
    union {                                                                                        \
        struct job_attrs;                                                                          \
        struct job_attrs facts;                                                                    \
    }

/* What it runs, and where: for its owner and operators. */
struct job_command {
    char **argv;        /* NULL-terminated, at least one */
    const char *cwd;    /* absolute */
    const char *output; /* file for output and error, or NULL: attached, nothing kept */
    const char *error;  /* file for error alone; NULL: where output goes */
    const char *script; /* text of a submitted script, or NULL */
};

#define JOB_COMMAND                                                                                \
    union {                                                                                        \
        struct job_command;                                                                        \
        struct job_command command;                                                                \
    }

/*
 * What was submitted: what is known of the job from then on, and what only a start needs.
 * Strings are owned; NULL where it says so. Plain members have a line in job_fields.c.
 */
struct job_spec {
    JOB_ATTRS; /* but for what it gets by being submitted: number, user, state, time, array's place */
    JOB_COMMAND;
    struct job_warn_signal warning; /* a signal before that limit */
    char **env;                     /* NULL-terminated "NAME=value" */
    const char *submit_dir;         /* where it was submitted; NULL: in cwd */
    struct job_container container; /* image NULL: none */
    const char *array;              /* its indices, as in core/job/array.h; NULL: one job */
    const char *dependency;         /* as in core/job/dependency.h; NULL: none */
    enum job_bind bind;
    const char *on_start, *on_end; /* for sh -c: told of it by a job of its own; NULL: nothing */
    bool notify_once;      /* on_start with an array's first task, on_end when all have ended */
    bool append;           /* its output goes behind what the file has */
    bool keep_invalid;     /* it stays when its dependency cannot be met any more */
    bool no_requeue;       /* it is never started a second time */
    bool keep_going;       /* a failed task does not end the others */
    bool keep_on_hangup;   /* a lost client does not end an attached job */
    bool requeue_on_fault; /* tried again when its card failed under it */
    bool pty;
    bool notify_only; /* it runs what another one's on_start or on_end says; not in JSON */
};

/* What a job is to tell its owner, as bits; or that it does nothing but that. */
enum job_notify_flags {
    JOB_NOTIFY_START = 1 << 0,
    JOB_NOTIFY_END = 1 << 1,
    JOB_NOTIFY_ONLY = 1 << 2,
    JOB_NOTIFY_ONCE = 1 << 3
};
int job_notify_flags(const struct job_spec *s);

void job_spec_done(struct job_spec *s);
/* Sizes, UTF-8, required fields, request_check. -EINVAL or -E2BIG with a sentence. */
int job_spec_check(const struct job_spec *s, struct err *e);

/*
 * The file that task `task` of job `id` writes: %j becomes the job's number, %t
 * the task's, %% a percent sign; other signs stay. NULL stays NULL. Caller frees.
 */
char *job_output_path(const char *output, uint64_t id, uint32_t task);
/* True when each task has a file of its own (%t is in it). */
bool job_output_by_task(const char *output);

#endif
