/*
 * advise.h - the input and output of `divvy advise`. The decisions are in core/advisor.
 *
 * The advice covers one pool, because jobs cannot move between schedulers. If unmanaged processes
 * account for most of the GPU time, the GPUs in pool `off` are included too. Recorded work keeps
 * its length: a time limit that is too short for it is raised.
 *
 * Unmanaged processes show no waits, so the replay lets each user's processes on a GPU queue for a
 * GPU of their own.
 *
 * Without --layout, the GPUs of --node are whole, except that those with MIG are in mode `auto` if
 * jobs request slices or sizes, and the others are shared if jobs request sizes.
 */
#ifndef DIVVY_CMD_DIVVY_ADVISE_ADVISE_H
#define DIVVY_CMD_DIVVY_ADVISE_ADVISE_H

#include "client/command/date_range.h"
#include "cmd/divvy/reports/replay.h"
#include "core/advisor/advisor.h"

#define ADVISE_WORKLOADS_MAX 16u

struct advise_options {
    const char *trace, *columns, *policy, *layout, *output; /* NULL: not given */
    struct workload workloads[ADVISE_WORKLOADS_MAX];
    size_t workload_count;
    struct inventory nodes; /* from --node */
    struct date_range period;
    bool fixed, users;
};

/* ---- input.c ---- */

/* The jobs, GPUs and scheduling policy that the advice is about. */
struct advise_site {
    struct trace traces[STUDY_SAMPLES_MAX];
    size_t trace_count;
    struct inventory gpus; /* virtual */
    bool has_pool_off;     /* some of the real ones are in pool `off` */
    struct replay_variant policy;
    bool fixed;
    bool from_file;    /* the jobs are from a trace */
    bool hypothetical; /* divvyd's jobs, on other GPUs or under another policy */
    struct workload_demand demand;
    int64_t utc_offset_us;
    char *only_user; /* the one user whose name may be shown; NULL: all */
};

/* Prints errors and notes, and returns the exit status. Always free `ret` with advise_site_done. */
int advise_site_load(const struct session *s, const struct advise_options *o,
                     struct advise_site *ret);
void advise_site_done(struct advise_site *site);

/* ---- layout_files.c ---- */

struct advise_result {
    const struct advise_site *site;
    struct advice advice;
    char *file, *night_file; /* owned; NULL: not written */
};

/* True if the chosen layout differs from the current one. */
bool advise_changes_layout(const struct advise_result *r);
/* For the verdict `perhaps`, returns the one GPU of the chosen layout to try it on; else NULL. */
const struct inventory_gpu *advise_trial_gpu(const struct advise_result *r);

/*
 * Writes the chosen layout, if any, to `path`, and a night layout beside it. If `path` is NULL, it is
 * advice.yaml, and a file is replaced only if this command wrote it (-EEXIST).
 */
int advise_write_layouts(struct advise_result *r, const char *path, struct err *e);

/* ---- requests.c ---- */

struct advise_user {
    const char *name; /* borrowed from the trace */
    size_t jobs;
    double gpu_hours;
};

/* Jobs that should replace --gpus 1 with the same options. */
struct advise_request {
    const struct size_class *size;
    char options[96];
    size_t jobs;
    double gpu_hours;
    struct advise_user *users; /* only those who may be named; most jobs first */
    size_t user_count;
};

struct advise_requests {
    struct advise_request *list; /* most GPU hours first */
    size_t count;
};

/* Empty unless the chosen layout divides GPUs. */
struct advise_requests advise_list_requests(const struct advise_result *r);
void advise_requests_done(struct advise_requests *r);

/* ---- advice_text.c, advice_json.c ---- */

void advise_draw(const struct advise_result *r, const struct screen *s, bool all_users,
                 struct text *ret);
json_t *advise_json(const struct advise_result *r);

#endif
