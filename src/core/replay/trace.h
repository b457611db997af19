/*
 * trace.h - past jobs as input for a replay: who requested what, when, and how long it ran.
 *
 * Four formats are read. The format is detected from the start of the file.
 *
 *     history  JSON with the job fields of the API: one job per line, an array, or
 *              {"jobs": […]}. `divvy queue --ended --json` prints this.
 *     csv      A header line, then one job per line. `divvy history --csv` writes
 *                  id,user,account,qos,name,gpus,slice,gpu_mem,gpu_compute,
 *                  submitted,started,ended,limit,state,attached,memory,cpus,
 *                  gpu_mem_max,mps,no_shim,gpu_mem_used,gpu_load,gpu_options,eligible,nice,
 *                  off_gpu
 *              Only `submitted` and either `run` or `started` and `ended` are required, and other
 *              columns may be present. The separator is a comma, a semicolon or a tab.
 *              gpus is a number of whole GPUs or a fraction of one,
 *              slice is "2g.20gb" or "1g.10gb:4", gpu_mem is a
 *              size and gpu_compute a fraction. A job with none of them requests one GPU.
 *              gpu_mem_max (a size), mps and no_shim (yes or no) qualify gpu_mem.
 *              With gpus above 1, gpu_mem is the least memory of each whole GPU, and a slice or
 *              gpu_compute is requested that many times. gpu_options is in request_options.h.
 *              memory (a size) and cpus are per task, and apply if the policy describes a node.
 *              Times are seconds from any origin, or 2026-11-30T16:40:00 (UTC unless Z or +01:00
 *              follows). A fraction, a space for the T, omitted seconds and 30.11.2026 16:40 are
 *              accepted, and so are those of slash_dates.h.
 *              run, limit and off_gpu, which is the part of that span in pauses, are seconds,
 *              or durations as for `--time`.
 *              attached is yes for an interactive job, or no (the default). So is resumable.
 *              gpu_mem_used (a size) and gpu_load (percent) are what the job used; empty: unknown.
 *              slow_1g to slow_4g are the factors of slice_slowdown.h.
 *     sacct    The output of `sacct -P`: a header line, and | as the separator. The fields used
 *              are JobID, User, Account, QOS, Submit, Eligible, Start, End, Elapsed or
 *              ElapsedRaw,
 *              Timelimit or TimelimitRaw, State, and the GPUs, CPUs and memory in AllocTRES or
 *              ReqTRES (gres/gpu=2, gres/gpu:a100=2, gres/mig:1g.10gb=1, cpu=8, mem=64G). Times
 *              are in the time zone TZ. A GPU type applies only if the replay has such GPUs.
 *              Jobs without a GPU are skipped. So are steps (41.batch), but gres/gpumem and
 *              gres/gpuutil in their TRESUsageInMax or TRESUsageInTot are what their job used.
 *     plain    No header: submit time and duration in seconds, number of GPUs, and account name
 *              or number, separated by spaces or tabs.
 *
 * AllocGRES or ReqGRES gives the GPUs of a Slurm job whose TRES do not.
 * A job enters the trace when it became eligible, and a later attempt when the previous one ended.
 * Rows with the same ID, user, submit time and start time are one job, as exports may overlap.
 * Jobs that never started, ran for no time or have an invalid request are common in a history, so
 * they are skipped and counted (trace_notes.h). Input that cannot be parsed is an error with its line number.
 */
#ifndef DIVVY_CORE_REPLAY_TRACE_H
#define DIVVY_CORE_REPLAY_TRACE_H

#include "base/cleanup.h"
#include "base/map.h"
#include "base/parse/json_fields.h"
#include "core/job/job.h"
#include "core/replay/slice_slowdown.h"
#include "core/replay/trace_notes.h"

#define TRACE_BYTES_MAX ((size_t)1 << 30)
#define TRACE_LINES_MAX 10000000u

/* What a job used, as opposed to what it requested. All zero: nothing was measured. */
struct trace_usage {
    uint64_t gpu_mem_bytes; /* peak, summed over its GPUs; 0: unknown */
    uint8_t load_percent;   /* utilization of the GPUs or slices that it held */
    bool load_known;
    bool load_is_peak; /* the highest sample (Slurm), and so only an upper bound of the mean */
    bool gpu_known;
    uint32_t gpu; /* ordinal of its first GPU */
};

struct trace_job {
    uint64_t id;       /* from the trace, or else the position in the file, from 1 */
    uint64_t key;      /* the same in all rows of one job (trace_job_key); 0: unknown */
    int64_t submit_us; /* when it became eligible; wall clock, or since the trace's own origin */
    int64_t run_us;    /* how long it held its GPUs; above 0 */
    int64_t limit_us;  /* requested time limit; 0: none */
    int64_t wait_us;   /* from submit_us to its recorded start; -1: unknown */
    bool attached;     /* interactive job */
    bool resumable;    /* it may be moved to another slice */
    bool unmanaged;    /* not a job, but a user's processes on one GPU or slice; wait_us is -1 */
    struct request request;
    struct trace_usage used;
    struct slice_slowdown slow; /* if any factor is known, run_us is the time on a whole GPU */
    uint64_t mem_bytes;         /* RAM per task; 0: unknown */
    uint32_t cpu_milli, nice;
    uint32_t label; /* 1 + the index in `labels` of an ID such as 100_2; 0: `id` says it all */
    uint32_t account, user, qos; /* indices into the name tables; qos UINT32_MAX: none */
};

/* A table of interned names. */
struct trace_names {
    char **words;
    size_t count, alloc;
    struct map by_word; /* index + 1 */
};

struct trace {
    struct trace_job *jobs; /* in the order of submission */
    size_t count, alloc;
    struct trace_names accounts, users, qos, labels;
    struct trace_note_count notes[TRACE_NOTES];
    size_t left_out;      /* skipped jobs: never started, or no request that can be replayed */
    size_t steps;         /* rows for steps of Slurm jobs, which are not jobs */
    size_t repeated;      /* rows that were dropped because another has the same attempt */
    char *columns;        /* which columns of a table were used for what; may be NULL */
    bool no_users;        /* a table that names no user or account */
    size_t unmanaged;     /* how many of `jobs` are unmanaged */
    size_t unread_usage;  /* values of gpu_mem_used and gpu_load that count as not measured */
    char unread_why[160]; /* the line, value and remedy for the first of them */
    bool no_requests;     /* a table without a column for GPUs: each job gets one */
    bool doubtful_dates;  /* submit times were read as seconds, but may be spreadsheet dates */
};

void trace_done(struct trace *t);

/*
 * Parses a trace from memory; `file` is used in messages. Fails with -EINVAL and file:line. `ret`
 * is filled only on success; free it with trace_done. More than TRACE_LINES_MAX lines: -EFBIG.
 *
 * `map` is the column map for a table, as --columns takes it, or NULL. It is a list of
 * FIELD=COLUMN[[KEY]][:UNIT], such as "limit=timelimit:min,gpus=tres_alloc[1002]". If the column of
 * `submitted` is a number, the table has no header line, and its columns are named 1, 2 and so on.
 */
int trace_parse(const char *file, const char *text, size_t len, const char *map, struct trace *ret,
                struct err *e);

/*
 * Sets each job's time limit to its run time on the slowest slice × u, where u is uniform between 1 and `most` and drawn
 * from `seed`. This models users who overestimate.
 */
void trace_guess_limits(struct trace *t, double most, uint64_t seed);

/*
 * Build a trace from divvyd's responses: add the lists of /v1/history and /v1/history/unmanaged to
 * an empty trace, then call trace_finish. Both return -EINVAL for an entry that cannot be read.
 */
int trace_add_attempts(struct trace *t, json_t *list, struct err *e);
int trace_add_sessions(struct trace *t, json_t *list, struct err *e);
/*
 * Sorts the jobs and drops repeated ones. Long sessions of one user that began and ended together on different GPUs become
 * one job with several GPUs, because distributed training looks like that.
 */
void trace_finish(struct trace *t);

/* ---- for the format readers in core/replay ---- */

/* Returns the index of the name, and adds the name if it is new. */
uint32_t trace_intern_name(struct trace_names *n, const char *word);
/* Identifies a job by its original submit time. Returns 0 if `id` is empty. */
uint64_t trace_job_key(const char *id, const char *user, int64_t submit_us);
/* Appends the job, or counts it as skipped if it cannot be replayed. */
void trace_add(struct trace *t, const struct trace_job *job);
/* The same for a row of a file, with a set of TRACE_NOTE_BIT. */
void trace_add_row(struct trace *t, const struct trace_job *job, unsigned line, uint32_t notes);
/*
 * Parses fractional seconds, or a date and time, into µs. A time without a zone is UTC, or local
 * time if `local` is set. Returns false if `word` is neither.
 */
bool trace_parse_time(const char *word, bool local, int64_t *ret_us);
/*
 * Reads the GPUs, slices, shards or MPS units from a list of TRES ("cpu=8,gres/gpu:a100=2"), or else
 * from the GRES of older Slurm releases ("gpu:v100:2"). Returns a set of TRACE_NOTE_BIT.
 */
uint32_t trace_parse_slurm_gpus(const char *tres, const char *gres, struct request *r);
/* Reads the CPUs and memory, divided by the tasks of job->request. Unparsable values become 0. */
void trace_parse_tres_cpu_mem(const char *tres, struct trace_job *job);
bool trace_parse_cpus(const char *word, uint64_t *ret_milli);
/*
 * Returns -ERANGE if `word` is a number of seconds too large for a time or duration, otherwise 0.
 */
int trace_check_seconds(const char *file, unsigned line, const char *word, struct err *e);
/* Parses seconds or a duration; "", -1, UNLIMITED and the like give 0. Returns false otherwise. */
bool trace_parse_duration(const char *word, int64_t *ret_us);

int trace_read_table(const char *file, char *text, const char *map, struct trace *t, struct err *e);
int trace_read_plain(const char *file, char *text, struct trace *t, struct err *e);
int trace_read_history(const char *file, const char *text, size_t len, struct trace *t,
                       struct err *e);

#endif
