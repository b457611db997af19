/*
 * jobdir.h - the job directory, jobs/ID.ATTEMPT/: on-disk state of one attempt.
 *
 * divvyd and divvy-supervise communicate only through these files, so either can be killed at any
 * point:
 *
 *   spec.json  what to run. Written by divvyd before it starts the supervisor, which
 *              locks the file; the kernel releases the lock when the supervisor dies
 *   started    written by the supervisor before the first exec. Synced unless the job
 *              is attached, since its client would not survive a reboot either
 *   stop       divvyd's request to terminate the job, with the reason
 *   signal-N   divvyd's request to signal the job; removed by the supervisor
 *   note       a message from divvyd for the job's output
 *   notes      the supervisor's notes for the job's owner, which divvyd stores
 *   exit       written by the supervisor once no process of the attempt is left
 *
 * Invariants. Each file appears atomically, by rename, and `spec.json`, `started` and `exit` are
 * written once. An attempt with `started` is never started again.
 * `exit` is authoritative; the attach socket and inotify are only hints. Starting a supervisor is
 * idempotent: a second one finds the lock or `started`, and exits. Readers ignore unknown fields
 * and accept every version `v` since 1. docs/dev/jobdir.md specifies the format.
 *
 *     jobdir_create(jobs, &spec, e);         // then start the supervisor
 *     jobdir_open(jobs, 41, 1, &dir, e);
 *     switch (jobdir_state(dir, e)) { case JOBDIR_ENDED: jobdir_read_exit(dir, &end, e); … }
 *     jobdir_move_to_trash(jobs, 41, 1, &gone, e); // once the result is in the database
 *
 * For notification, watch the directory with inotify: IN_MOVED_TO reports `started` and `exit`, and
 * IN_CLOSE_WRITE on `spec.json` reports that the supervisor died.
 */
#ifndef DIVVY_HOST_JOBDIR_JOBDIR_H
#define DIVVY_HOST_JOBDIR_JOBDIR_H

#include "core/job/job.h"
#include "core/proto/job_signal.h"
#include "core/sharing/shim_libraries.h"

#define JOBDIR_VERSION 1
#define JOBDIR_DEVICES_MAX 256  /* per task */
#define JOBDIR_GROUPS_MAX 65536 /* the Linux limit */
#define JOBDIR_TEXT_MAX 256
#define JOBDIR_BINDS_MAX 512
#define JOBDIR_CONTAINERS_SUFFIX ".containers" /* of jobdir_spec.container_dir */

/* ---- spec.json ---------------------------------------------------------- */

/* A device node that a task may open. */
struct jobdir_device {
    char *path; /* including driver_root; for messages and logs */
    uint32_t major, minor;
};

/* Requested limits of one task; 0 or NULL: none. `started` records which are enforced. */
struct jobdir_limits {
    uint64_t mem_bytes;        /* exceeding it kills the whole task; no swap */
    uint64_t mem_max_bytes;    /* replaces it while the host has room (host/cgroup/soft_memory.h) */
    uint32_t cpu_milli;        /* 1000 = one CPU */
    uint32_t cpu_weight_milli; /* its part of the CPUs while they are busy; all tasks or none */
    uint32_t pids;
    char *cpus;  /* kernel list format, "0-7,16" */
    char *mems;  /* NUMA nodes, same format; NULL with `cpus`: all nodes */
    char **gpus; /* memory limits on shared GPUs, each "UUID=BYTES"; NULL: none */
};

struct jobdir_task {
    char **env; /* "NAME=value"; overrides the job's environment */
    struct jobdir_device *devices;
    size_t device_count, device_alloc;
    struct jobdir_limits limits;
};

/* Docker settings for a container job. */
struct jobdir_docker {
    char *socket; /* dockerd's socket; NULL: Docker is not enabled for jobs */
    bool pull;    /* missing images may be pulled */
};

/* The CUDA shim, for a job that runs with it. */
struct jobdir_shim {
    char *directory; /* the attempt's (core/sharing/shim_abi.h); NULL: no shim */
    struct shim_libraries libraries;
};
void jobdir_shim_done(struct jobdir_shim *s);

/* The topic of the note of an attempt whose interpreter was started for a missing script. */
#define JOBDIR_TOPIC_NO_SCRIPT "no_script"

struct jobdir_spec {
    uint64_t job_id;
    uint32_t attempt;
    uid_t uid;
    gid_t gid;
    char *user;          /* name, for messages; may be NULL */
    gid_t *groups;       /* supplementary groups, from the kernel at submission; NULL: only gid */
    size_t group_count;  /* length of `groups` */
    struct job_spec job; /* including the environment */
    struct placement place;    /* for messages only; the tasks list the granted devices */
    struct jobdir_task *tasks; /* request_tasks(&job.request) of them, at least one */
    size_t task_count, task_alloc;
    int64_t kill_grace_us;  /* between SIGTERM and SIGKILL */
    int64_t attach_wait_us; /* how long an attached job waits for its client */
    char *root;             /* DIVVY_ROOT of the job; default "/" */
    char *driver_root;      /* prefix of the driver's /proc/devices; default "/" */
    char *cgroup_root;      /* see cgroup.h; "": do not use cgroups */
    char *private_shm;      /* the directory that tasks see as /dev/shm; NULL: the host's */
    char *tmux_dir;         /* a template for mkdtemp; NULL: it shares the user's tmux and screen */
    char *first_line;       /* written to the output before the command starts; may be NULL */
    char *attach_socket;    /* path, or NULL if clients cannot attach */
    char **binds;        /* driver files to mount in a container, each "HOST:CONTAINER"; or NULL */
    char **driver_hook;  /* command that adds them to the linker cache; or NULL */
    char *container_dir; /* see supervise/container/directory.h; or NULL */
    char *wrapper, **wrapped; /* a program, and the commands that it replaces in PATH; or NULL */
    struct jobdir_docker docker;
    struct jobdir_shim shim;
    char *prolog, *epilog; /* see supervise/prolog_epilog.h; or NULL */
    int64_t hook_limit_us; /* time limit for each of the two */
    char **limiter;        /* command that applies limits.gpus; see supervise/gpu_memory_limits.h */
    char *pam;             /* PAM service for a session of `user`; NULL: no session */
    bool device_filter;    /* deny all NVIDIA devices except the task's own */
    bool claim_output;     /* job.output must be a new file (core/job/default_output.h) */
    bool claim_error;      /* so must job.error */
    bool lacked_script;    /* its previous attempt has the note JOBDIR_TOPIC_NO_SCRIPT */
    bool may_wait;         /* report `later` if its directory or output is unavailable */
    bool reruns_at_limit;  /* for messages: --retries applies if it reaches its time limit */
    bool setuid;           /* outside containers: neither no_new_privs nor a smaller bounding set */
    bool new_privileges;   /* let setuid programs work inside the job; default no */
};

/* Append a zeroed task or device. The pointer is valid until the next append. */
struct jobdir_task *jobdir_spec_add_task(struct jobdir_spec *s);
struct jobdir_device *jobdir_task_add_device(struct jobdir_task *t);
void jobdir_spec_done(struct jobdir_spec *s);

/* ---- started ------------------------------------------------------------ */

struct jobdir_process {
    pid_t pid;
    uint64_t start_ticks; /* field 22 of /proc/PID/stat; guards against PID reuse */
};

struct jobdir_started_task {
    struct jobdir_process process;
    bool memory_enforced, cpu_enforced, cpus_enforced, pids_enforced;
    bool soft_mem;      /* mem_bytes applies only while the host is short of RAM */
    bool gpus_enforced; /* the driver enforces its memory limits on shared GPUs */
    uint64_t mem_bytes; /* enforced limits; 0 or "" if unset or not enforced */
    uint32_t cpu_milli, cpu_weight_milli, pids;
    char cpus[JOBDIR_TEXT_MAX]; /* omitted if too long */
};

struct jobdir_started {
    char boot_id[BOOT_ID_SIZE];
    int64_t boot_us, wall_us; /* start time; the time limit counts from here */
    struct jobdir_process supervisor;
    struct jobdir_started_task *tasks;
    size_t task_count, task_alloc;
    char isolation[16];                     /* "bpf", "v1" or "none" */
    char isolation_reason[JOBDIR_TEXT_MAX]; /* why isolation is "none"; otherwise "" */
    char tracking[16]; /* cgroup type for process tracking: "v2", "hybrid", "v1" or "none" */
    char tracking_reason[JOBDIR_TEXT_MAX];
    char *cgroup;           /* the `root` argument for cgroup_open; NULL without cgroups */
    uint32_t output_number; /* with claim_output: the number in the name of the new file, or 0 */
    uint32_t error_number;  /* the same with claim_error */
    struct output_start output_start;
    bool takes_pause; /* the supervisor obeys the file `pause`; the previous release's does not */
};

void jobdir_started_done(struct jobdir_started *s);

/* ---- exit --------------------------------------------------------------- */

#define JOBDIR_STOPS_MAX 16

/* A stop that the supervisor or the kernel made without divvyd. */
struct jobdir_own_stop {
    char rule[32];                  /* see stop_rule_name */
    char text[2 * JOBDIR_TEXT_MAX]; /* the sentence in the job's output */
};

struct jobdir_exit {
    struct job_exit job;    /* status of the first failed task, or of task 0 if none failed */
    struct job_exit *tasks; /* one for each task */
    size_t task_count, task_alloc;
    struct jobdir_own_stop *stops; /* in order; at most JOBDIR_STOPS_MAX */
    size_t stop_count, stop_alloc;
    char prolog[JOBDIR_TEXT_MAX]; /* why the prolog failed (the job did not run), or "" */
    char epilog[JOBDIR_TEXT_MAX]; /* why the epilog failed, or "" */
    bool later;                   /* the job did not run because of a transient error; retry it */
    bool gpu_oom;                 /* it failed, and its output has an out-of-memory error */
};

void jobdir_exit_done(struct jobdir_exit *x);

/* ---- stop --------------------------------------------------------------- */

enum jobdir_stop {
    JOBDIR_STOP_NONE = 0,
    JOBDIR_STOP_CANCEL,
    JOBDIR_STOP_PREEMPT, /* recorded as EXIT_CANCELLED; the daemon knows that it preempted */
    JOBDIR_STOP_TIMEOUT,
    JOBDIR_STOP_MEMORY,   /* exceeded its memory limit on a shared GPU */
    JOBDIR_STOP_EXTERNAL, /* never written: the supervisor itself was signalled, as at shutdown */
};

#define JOBDIR_GRACE_MAX_US CLOCK_DAY

/* A warning signal before SIGTERM, so that the job can checkpoint, and a note for its output. */
struct jobdir_notice {
    int signal;                 /* 0: none or, with a grace period, the job's --signal */
    int64_t grace_us;           /* delay until SIGTERM; 0 to JOBDIR_GRACE_MAX_US */
    char note[JOBDIR_TEXT_MAX]; /* "": none */
    bool job_cancelled;         /* for a later divvyd: the job ends, and not only this attempt */
};

/* ---- note --------------------------------------------------------------- */

/*
 * Writes a message for the job's output. The file stays as long as the message applies, so that a
 * restarted divvyd does not repeat it. Not synced.
 */
int jobdir_write_note(int dir, const char *text, struct err *e);
/* The same for advice, which only a client on a terminal gets. */
int jobdir_write_advice(int dir, const char *text, struct err *e);
bool jobdir_has_note(int dir);
void jobdir_drop_note(int dir);
/*
 * Returns the note if it is new, otherwise NULL. `*last_us` identifies the last note read; start
 * with 0. `ret_advice` may be NULL. The caller frees.
 */
char *jobdir_read_note(int dir, int64_t *last_us, bool *ret_advice);

/* ---- notes -------------------------------------------------------------- */

/* Replaces the supervisor's list of notes (core/job/output/job_notes.h). Not synced. */
int jobdir_write_notes(int dir, json_t *notes, struct err *e);
/* Returns a new reference, or NULL if the file is missing or unreadable. */
json_t *jobdir_read_notes(int dir);

/* ---- limit -------------------------------------------------------------- */

/*
 * Changes the job's time limit, counted from its start; 0: unlimited. `lost_us` is the part that
 * divvyd has added for time lost on a shared GPU. Not synced.
 */
int jobdir_write_limit(int dir, int64_t limit_us, int64_t lost_us, struct err *e);
/*
 * Returns false if the file is missing or unreadable; the limit in the spec then applies.
 * `ret_lost_us` may be NULL.
 */
bool jobdir_read_limit(int dir, int64_t *ret, int64_t *ret_lost_us);

/* ---- signal-N ----------------------------------------------------------- */

/* Asks the supervisor to signal the job. Requests are delivered in order. Not synced. */
int jobdir_write_signal(int dir, const struct job_signal *s, struct err *e);
/* Reads and removes the oldest signal request. Returns false if there is none. */
bool jobdir_take_signal(int dir, struct job_signal *ret);

/* ---- the directory ------------------------------------------------------ */

enum jobdir_state {
    JOBDIR_NEW,           /* spec only: start a supervisor (again) */
    JOBDIR_STARTING,      /* a supervisor holds the lock but has not written `started` */
    JOBDIR_STARTED_ALIVE, /* running, supervised */
    JOBDIR_STARTED_DEAD,  /* no supervisor and no `exit`: kill its processes, mark it LOST */
    JOBDIR_ENDED,         /* `exit` exists */
};

/* Returns a path such as "jobs/41.1". The caller frees. */
char *jobdir_path(const char *jobs, uint64_t job_id, uint32_t attempt);

/* Parses a name such as "41.1". Returns false for anything else. */
bool jobdir_parse_name(const char *name, uint64_t *ret_job_id, uint32_t *ret_attempt);

/*
 * Creates the directory (mode 0700) with spec.json under a temporary name, then renames it. `jobs`
 * must exist. -EEXIST: it already exists and is unchanged.
 *
 * Not synced: the supervisor syncs it together with `started`. A directory lost in a power failure
 * had therefore not started, and is recreated from the database.
 */
int jobdir_create(const char *jobs, const struct jobdir_spec *spec, struct err *e);

/* Opens the directory, close-on-exec. -ENOENT: it does not exist. The caller closes. */
int jobdir_open(const char *jobs, uint64_t job_id, uint32_t attempt, int *ret_dir, struct err *e);

/*
 * Returns the enum jobdir_state implied by the files and the lock, or a negative errno. A newly
 * forked child can hold the lock briefly after its supervisor was killed: check again after
 * IN_CLOSE_WRITE or a few milliseconds.
 */
int jobdir_state(int dir, struct err *e);

/*
 * Takes the lock without blocking; close `*ret_lock` to release it. -EBUSY: another process holds
 * it. -EALREADY: the attempt has already started (the lock is not kept). The daemon also takes it
 * before removing a directory that has not started.
 */
int jobdir_claim(int dir, int *ret_lock, struct err *e);

/* Returns true if the inotify event reports a close that may have released the lock. */
struct inotify_event;
bool jobdir_lock_closed(const struct inotify_event *ev);

/*
 * Readers. -ENOENT: no such file. -EINVAL: malformed (a power failure can leave it empty).
 * -EPROTONOSUPPORT: its version `v` is too new. `ret` is filled only on success; release it with
 * the matching _done function.
 */
int jobdir_read_spec(int dir, struct jobdir_spec *ret, struct err *e);
int jobdir_read_started(int dir, struct jobdir_started *ret, struct err *e);
int jobdir_read_exit(int dir, struct jobdir_exit *ret, struct err *e);
/*
 * Returns the stop reason, or JOBDIR_STOP_NONE if there is no request. An unreadable request counts
 * as CANCEL, and an unreadable notice as none. `ret` may be NULL.
 */
enum jobdir_stop jobdir_read_stop(int dir, struct jobdir_notice *ret);

/*
 * Writers. `exit`, and `started` if `durable`, are on disk on return, along with the directory. Set
 * `first` if no durable `started` preceded `exit`, to sync the directory's entry in `jobs` too. The
 * order is write, rename, sync, which takes one file system journal commit. Without `durable` the
 * file survives a process crash but not a power failure.
 *
 * jobdir_stop does not sync: the request is in the database and is repeated. `n` may be NULL.
 */
int jobdir_write_started(int dir, const struct jobdir_started *s, bool durable, struct err *e);
int jobdir_write_exit(int dir, const struct jobdir_exit *x, bool first, struct err *e);
int jobdir_stop(int dir, enum jobdir_stop reason, const struct jobdir_notice *n, struct err *e);

/*
 * Renames the directory so that it no longer counts as an attempt. (If it were removed file by
 * file, it could lose `started` and look new.) Pass `*ret_name`, its new name under `jobs`, to
 * jobdir_remove_leftover later, and free it. -ENOENT: no such directory.
 */
int jobdir_move_to_trash(const char *jobs, uint64_t job_id, uint32_t attempt, char **ret_name,
                         struct err *e);

/* Parses a name from jobdir_move_to_trash. Returns false for anything else. */
bool jobdir_parse_trash_name(const char *name, uint64_t *ret_job_id, uint32_t *ret_attempt);

/* Like jobdir_move_to_trash, then removes the contents. A missing directory is not an error. */
int jobdir_remove(const char *jobs, uint64_t job_id, uint32_t attempt, struct err *e);

/*
 * Calls `each` for every job directory, in no particular order, and `garbage` (may be NULL) for
 * other entries, such as leftovers of an interrupted jobdir_create. A negative result from `each`
 * stops the scan and is returned.
 */
typedef int (*jobdir_each_fn)(void *user, uint64_t job_id, uint32_t attempt, struct err *e);
typedef void (*jobdir_garbage_fn)(void *user, const char *name);
int jobdir_scan(const char *jobs, jobdir_each_fn each, jobdir_garbage_fn garbage, void *user,
                struct err *e);

/*
 * Removes a directory left by jobdir_move_to_trash or an interrupted jobdir_create. -EINVAL: `name`
 * is not such a leftover, and is kept. The caller must be the only process that creates and removes
 * job directories, that is, hold the database lock.
 */
int jobdir_remove_leftover(const char *jobs, const char *name, struct err *e);

/* Returns the start time of a process (field 22 of /proc/PID/stat), or 0 if it does not exist. */
uint64_t jobdir_start_ticks(pid_t pid);
/* Returns true if a process with this PID and start time exists. */
bool jobdir_process_is_alive(const struct jobdir_process *p);

#endif
