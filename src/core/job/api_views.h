/*
 * api_views.h - API responses that describe a job, the daemon, and why a job is pending.
 *
 * Both ends use the same structs: divvyd fills a view and serialises it to JSON, and the client
 * parses the JSON back. Times are wall-clock µs since 1970; 0 means none and is null in JSON.
 *
 * Strings and the arrays in `place` are borrowed. In a parsed view, job_view_done releases them
 * along with `json`. A view that the daemon filled needs no cleanup.
 *
 *     struct job_view v = { .id = 41, .user = "alice", .state = JOB_RUNNING, … };
 *     json_t *j = job_view_to_json(&v, JOB_VIEW_PRIVATE);
 */
#ifndef DIVVY_CORE_JOB_API_VIEWS_H
#define DIVVY_CORE_JOB_API_VIEWS_H

#include "base/parse/json_fields.h"
#include "core/gpu/inventory.h"
#include "core/job/start_estimate_accuracy.h"
#include "core/job/reason.h"
#include "base/parse/config_warning.h"

/* The limits that the kernel enforces. */
enum job_enforced {
    JOB_ENFORCES_MEMORY = 1 << 0,
    JOB_ENFORCES_CPU = 1 << 1,
    JOB_ENFORCES_CPUS = 1 << 2,
    JOB_ENFORCES_PIDS = 1 << 3,
};

/* How often the job was preempted, and the most recent preemption. */
struct job_preempted {
    uint32_t times;   /* 0: never */
    int64_t wall_us;  /* time of the last preemption */
    uint64_t by;      /* the preempting job; 0: unknown */
    const char *user; /* its owner; NULL: unknown */
};

/* The latest run of a job that did not complete and was resubmitted. It counts in the job's place. */
struct job_rerun {
    uint64_t id; /* 0: none */
    enum job_state state;
};

struct job_view {
    JOB_ATTRS;   /* mem_bytes and cpu_milli: as requested, or the defaults in effect; 0: unknown */
    JOB_COMMAND; /* NULL except for the owner and operators */
    const char *reason;       /* message that says why it is pending or ended; may be NULL */
    const struct reason *why; /* the same in structured form; may be NULL, and is after parsing */
    struct placement place;   /* empty until the job is placed; kept after it ends */
    const char *gpu_model; /* model of its GPUs, if the server has several models; otherwise NULL */
    const char *nodes;     /* where Slurm runs it: "node[1-2]"; NULL for a job of divvyd */
    uint32_t node_count;   /* 0: a single node */
    uint32_t total_count;  /* with node_count: request.count of all nodes, without its limit */
    uint32_t attempt;      /* 0: never started */
    uint32_t tasks;
    int64_t start_wall_us, end_wall_us;
    uint32_t array_max;   /* limit on concurrently running tasks; 0: none or unknown */
    uint32_t array_tasks; /* above 1: this view stands for that many equivalent pending tasks */
    const char *indices;  /* their indices (core/job/job_array.h); NULL for a single task */
    int64_t expected_start_wall_us; /* 0: unknown, or already started */
    const char *expected_placement; /* "gpu0/3g.40gb@4"; NULL: unknown, or already started */
    const char *suggested_request;  /* after --gpu-mem auto: "--gpu-mem 7G"; NULL: none */
    struct job_preempted preempted;
    struct job_rerun rerun;
    bool runs_again;           /* it is ending, and is expected to return to the queue */
    bool paused;               /* by its owner or for other work; it may be between two runs */
    struct job_exit exit;      /* kind EXIT_NONE until it has ended; throttling may be known */
    uint32_t cpu_weight_milli; /* CPU weight per task while it runs; 0: none */
    uint32_t pids;             /* process limit per task; set by the server, not requested */
    const char *cpus;          /* "0-7,16"; NULL: any */
    int enforced;              /* enum job_enforced bits; -1: not running */
    const char *isolation;     /* "bpf", "v1", "none"; NULL: not started */
    const char *isolation_why; /* why isolation is "none", or NULL */
    const char *sharing;       /* sharing_mode_text() while it holds a GPU share; otherwise NULL */
    uint64_t share_used_bytes; /* GPU memory in use, or SHARE_USED_UNKNOWN */
    uint64_t share_borrowed_bytes; /* the part of that which is borrowed */
    uint64_t share_ceiling_bytes;  /* what it may use at present; 0: it does not borrow */
    struct share_utilization share_load;
    const char *array;  /* all indices, as submitted; NULL: not an array, or not included */
    const char *params; /* as in job_spec; private. A parsed view has the values in `json` */
    const struct param_table *param_table; /* `params`, parsed once for a list; may be NULL */
    bool shows_params;         /* they are included even without the other private fields */
    const char *arguments;     /* in lists, of a job of a batch file; private, and may be NULL */
    const char *dependency;    /* as submitted, or NULL */
    const char *recall_signal; /* likewise */
    bool no_requeue;           /* likewise */
    json_t *notes;             /* see output/job_notes.h; private; may be NULL */
    json_t *json;              /* owns the strings of a parsed view; otherwise NULL */
    char *local_text;          /* `reason` as formatted by the client; owned; may be NULL */
};

/* The state that a sweep's summary counts. */
static inline enum job_state job_view_latest_state(const struct job_view *v)
{
    return v->rerun.id ? v->rerun.state : v->state;
}

/* The run time of all its attempts, without the pauses in which it had left its GPU. */
int64_t job_view_run_us(const struct job_view *v, int64_t now_wall_us);
/* The part of its time limit that has passed. It runs on through a move, but not through a retry. */
int64_t job_view_limit_used_us(const struct job_view *v, int64_t now_wall_us);
/* When it reaches its time limit; 0: it has none, or its clock is not running. */
int64_t job_view_limit_end_wall_us(const struct job_view *v);

/* Which fields the requester may see. */
enum job_visibility {
    JOB_VIEW_PUBLIC,  /* every local user: owner, request, placement and times */
    JOB_VIEW_PRIVATE, /* owner and operators: also command, directory, output, script */
};

/* Appends "#37 of games" (job and owner), or nothing if the preempting job is unknown. */
void job_preempted_add_by(struct text *t, const struct job_preempted *p);

/* Returns a new reference, never NULL. Includes the formatted fields "asks" and "addresses". */
json_t *job_view_to_json(const struct job_view *v, enum job_visibility whom);
/*
 * The public fields that a list displays, without those that are null or false, and with at most
 * two clauses of the reason. job_view_from_json reads it.
 */
json_t *job_view_to_brief_json(const struct job_view *v);
/* Ignores unknown fields. Release `ret` with job_view_done. -EINVAL. */
int job_view_from_json(json_t *j, struct job_view *ret, struct err *e);
void job_view_done(struct job_view *v);
/* Appends "41", "41_7" for an array task, or "41_[8-95%4]" for several pending tasks. */
void job_view_add_id(struct text *t, const struct job_view *v);
/* Appends " on 2 nodes" to the text of its request, or nothing for a single node. */
void job_view_add_node_count(struct text *t, const struct job_view *v);

/* Selects the jobs to list. A zeroed filter selects all that have not ended. */
struct job_filter {
    bool has_uid;
    uid_t uid;
    char account[JOB_ACCOUNT_MAX + 1]; /* "": any */
    char user[33];                     /* "": any */
    uint32_t states;                   /* bits 1 << enum job_state; 0: all that have not ended */
    uint64_t after;                    /* for paging: only IDs above this */
    uint64_t batch_id;                 /* only the jobs of this batch file; 0: any */
    uint32_t limit;                    /* page size; 0: JOB_LIST_MAX */
    bool fold;                         /* merge equivalent pending array tasks into one entry */
    bool details;                      /* include the private fields, except the script */
    bool sees_all;                     /* the requester is an operator */
    uid_t viewer;                      /* the requester's UID; -1: anybody */
    /* Only for jobs that have not ended, without `details`: */
    bool by_start; /* ordered by expected start; `after` is then a position in the list */
    bool brief;    /* as job_view_to_brief_json */
    char match[JOB_NAME_MAX + 1]; /* the ID, or part of the name, user or account; "": any */
};

/* Selects finished attempts. */
struct history_filter {
    int64_t from_wall_us, to_wall_us;  /* ended in [from, to) */
    int64_t started_before_us;         /* wall clock; 0: any */
    char account[JOB_ACCOUNT_MAX + 1]; /* "": any */
    char user[33];                     /* "": any */
    uint64_t after;                    /* cursor returned with the previous page; 0: first page */
    uint32_t limit;                    /* page size; 0: JOB_LIST_MAX */
    bool newest_first;
    bool sees_all; /* this and `viewer`: as in job_filter */
    uid_t viewer;
    bool brief; /* as job_view_to_brief_json */
};

#define JOB_LIST_MAX 10000u
#define JOB_STATES_ENDED                                                                           \
    ((1u << JOB_COMPLETED) | (1u << JOB_FAILED) | (1u << JOB_CANCELLED) | (1u << JOB_TIMEOUT) |    \
     (1u << JOB_OOM) | (1u << JOB_PREEMPTED) | (1u << JOB_LOST))

/* Tests account, user and state, but not the paging fields. */
bool job_filter_matches(const struct job_filter *f, enum job_state state, uid_t uid,
                        const char *user, const char *account);
/* The visibility of a job of `owner` in this listing. */
enum job_visibility job_filter_visibility(const struct job_filter *f, uid_t owner);

/* What `divvy status` shows. */
struct daemon_view {
    const char *version; /* of divvyd */
    pid_t pid;
    const char *root; /* "/" or the private root */
    bool private_root;
    int64_t started_wall_us;
    const char *driver_version;    /* NULL: none */
    const char *directory_problem; /* why user lookups are failing, or NULL */
    const char *driver_problem;    /* why the driver is missing or unresponsive, or NULL */
    const char *isolation;         /* the isolation that jobs get: "bpf", "v1" or "none" */
    const char *isolation_why;     /* why better isolation is unavailable, or NULL */
    uint32_t jobs[JOB_STATES];     /* jobs per state; final states count the whole database */
    struct estimate_accuracy
        estimate_accuracy;              /* accuracy of all start estimates in the database */
    uint64_t mem_bytes, mem_used_bytes; /* host memory for jobs; 0: not tracked */
    uint64_t cpu_milli, cpu_used_milli;
    int64_t default_time_us, max_time_us;      /* time limits of jobs; 0: none */
    uint32_t gpus, gpus_queue, gpus_unhealthy; /* total; in pool queue; unhealthy or quarantined */
    uint32_t gpus_ignored;                     /* by divvy.yaml */
    const struct config_warnings *warnings;    /* may be NULL, and is after parsing */
    json_t *filter; /* the state of the host-wide device filter; borrowed; NULL: not configured */
    json_t *json;   /* as in job_view */
};

json_t *daemon_view_to_json(const struct daemon_view *v);
int daemon_view_from_json(json_t *j, struct daemon_view *ret, struct err *e);
void daemon_view_done(struct daemon_view *v);

/* One line of `divvy why`, which has a summary followed by such terms. */
struct why_term {
    const char *what; /* "order", "gpu1", "limit" */
    const char *text;
    json_t *facts;    /* `text` in the form of reason_to_json; NULL if unavailable */
    char *local_text; /* `text` as reworded by the client; owned; may be NULL */
    bool redundant;   /* it repeats another term, so `divvy why` omits it */
    char brief[80];   /* what `divvy why` shows instead of `text`; may be "" */
};

struct why_view {
    uint64_t id;
    const char *summary; /* "#62 is waiting for 2 whole GPUs" */
    json_t *facts;       /* structured form of `summary` */
    char *local_text;    /* reworded `summary`, as in why_term */
    struct why_term *terms;
    size_t term_count, term_alloc;
    char **sooner;   /* suggestions for starting sooner; NULL-terminated, or NULL */
    json_t *holders; /* holders of the GPUs, with their PIDs; owned; may be NULL */
    json_t *ahead;   /* number of jobs ahead, and the first few; owned; NULL: not queued */
    json_t *json;    /* if NULL, the view owns its terms and facts (see why_view_add) */
};

/* Appends a term, copying the strings. */
void why_view_add(struct why_view *v, const char *what, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
json_t *why_view_to_json(const struct why_view *v);
int why_view_from_json(json_t *j, struct why_view *ret, struct err *e);
/* Releases a parsed or a filled view. A filled view does not own `summary`. */
void why_view_done(struct why_view *v);

#endif
