#include "slurm/client/job_query.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/random.h>

#include "base/macros.h"
#include "base/strv.h"
#include "slurm/client/program.h"

#define ENDED_US (7 * CLOCK_DAY)
#define EARLIEST_US (1000000 * CLOCK_SECOND) /* sacct accepts no earlier time */
#define ENDED_STATES "--state=CD,F,CA,DL,TO,OOM,PR,NF,BF,RQ"

/* Runs squeue or sacct with `take_options` and reads its rows. */
static int query(enum slurm_source source, char **take_options, struct slurm_jobs *jobs,
                 struct err *e)
{
    static char *const programs[][5] = {
        [SLURM_SQUEUE] = { (char *)"squeue", (char *)"--noheader", (char *)"--all" },
        [SLURM_SACCT] = { (char *)"sacct", (char *)"--noheader", (char *)"--allocations",
                          (char *)"--parsable" },
    };
    AUTO(slurm_output) struct slurm_output output = { NULL };
    uint64_t secret = (uint64_t)clock_now().boot_us;
    (void)!getrandom(&secret, sizeof secret, GRND_NONBLOCK); /* otherwise the time must do */
    auto_free char *separator = text_fmt("|%08" PRIx32 "|", (uint32_t)secret);
    auto_free char *format = slurm_rows_format(source, separator);
    char **argv = strv_copy(programs[source]);
    strv_add_take(&argv, text_fmt(source == SLURM_SQUEUE ? "--Format=%s" : "--format=%s", format));
    if (source == SLURM_SACCT)
        strv_add_take(&argv, text_fmt("--delimiter=%s", separator));
    for (char **option = take_options; option && *option; option++)
        strv_add(&argv, *option);
    int r = slurm_program_run(argv, NULL, NULL, &output, e);
    strv_free(argv);
    strv_free(take_options);
    return r < 0 ? r : slurm_rows_parse(source, take_ptr(output.out), separator, jobs, e);
}

/* slurmdbd lags, so it is believed only about jobs that have ended. */
static void keep_ended(struct slurm_jobs *jobs, size_t first)
{
    size_t kept = first;
    for (size_t i = first; i < jobs->count; i++)
        if (job_state_ended(jobs->items[i].view.state))
            jobs->items[kept++] = jobs->items[i];
    jobs->count = kept;
}

int slurm_jobs_get(enum slurm_source source, uint32_t id, struct slurm_jobs *jobs, struct err *e)
{
    char **options = NULL;
    strv_add(&options, source == SLURM_SQUEUE ? "--states=all" : "--allusers");
    if (source == SLURM_SQUEUE) /* or it merges pending tasks, even held ones with others */
        strv_add(&options, "--array");
    if (id)
        strv_add_take(&options, text_fmt("--jobs=%" PRIu32, id));
    size_t known = jobs->count;
    int r = query(source, options, jobs, e);
    if (source == SLURM_SACCT && known)
        keep_ended(jobs, known);
    slurm_jobs_unfold(jobs);
    slurm_jobs_sort(jobs);
    return r == -ENOENT || r == -ENOTSUP ? 0 : r;
}

/* `more` is a further option, or NULL. */
static int query_period(const struct history_filter *f, const char *more, bool all_attempts,
                        struct slurm_jobs *jobs, struct err *e)
{
    char **options = NULL;
    int64_t now_us = clock_now().wall_us;
    int64_t from_us = MAX_OF(f->from_wall_us, EARLIEST_US);
    int64_t to_us = MIN_OF(f->to_wall_us, now_us) + CLOCK_SECOND;
    if (from_us >= to_us)
        return 0;
    strv_add_take(&options, text_fmt("--starttime=uts%" PRId64, from_us / CLOCK_SECOND));
    strv_add_take(&options, text_fmt("--endtime=uts%" PRId64, to_us / CLOCK_SECOND));
    strv_add_take(&options, f->user[0] ? text_fmt("--user=%s", f->user) : text_dup("--allusers"));
    if (f->account[0])
        strv_add_take(&options, text_fmt("--accounts=%s", f->account));
    if (all_attempts)
        strv_add(&options, "--duplicates");
    if (more)
        strv_add(&options, more);
    return query(SLURM_SACCT, options, jobs, e);
}

int slurm_jobs_during(const struct history_filter *f, struct slurm_jobs *jobs, struct err *e)
{
    return query_period(f, NULL, true, jobs, e);
}

/* ---- the queue ---- */

/* Running jobs come first, and pending ones without an estimate last. */
static int by_start(const void *a, const void *b)
{
    const struct job_view *x = a, *y = b;
    uint64_t of_x = x->state == JOB_PENDING ? (uint64_t)x->expected_start_wall_us - 1 : 0;
    uint64_t of_y = y->state == JOB_PENDING ? (uint64_t)y->expected_start_wall_us - 1 : 0;
    if (of_x != of_y)
        return of_x < of_y ? -1 : 1;
    return (x->id > y->id) - (x->id < y->id);
}

static int query_ended(const struct job_filter *f, struct slurm_jobs *jobs, struct err *e)
{
    struct history_filter period = { .from_wall_us = clock_now().wall_us - ENDED_US,
                                     .to_wall_us = INT64_MAX };
    auto_free char *user = f->has_uid ? text_fmt("%u", (unsigned)f->uid) : text_dup(f->user);
    size_t known = jobs->count;
    text_fit(period.user, sizeof period.user, user);
    int r = query_period(&period, ENDED_STATES, false, jobs, e);
    keep_ended(jobs, known);
    return r == -ENOTSUP ? 0 : r;
}

int slurm_jobs_list(const struct job_filter *f, struct slurm_jobs *jobs, struct err *e)
{
    char **options = NULL;
    size_t kept = 0;
    if (f->states & JOB_STATES_ENDED)
        strv_add(&options, "--states=all");
    if (!f->fold)
        strv_add(&options, "--array");
    if (f->has_uid) /* slurmctld then sends only these jobs */
        strv_add_take(&options, text_fmt("--user=%u", (unsigned)f->uid));
    int r = query(SLURM_SQUEUE, options, jobs, e);
    if (r == 0 && f->states & JOB_STATES_ENDED)
        r = query_ended(f, jobs, e);
    if (!f->fold)
        slurm_jobs_unfold(jobs);
    slurm_jobs_sort(jobs);
    for (size_t i = 0; i < jobs->count; i++) {
        const struct job_view *v = &jobs->items[i].view;
        if (job_filter_matches(f, v->state, v->uid, v->user, v->account))
            jobs->items[kept++] = jobs->items[i];
    }
    jobs->count = kept;
    if (f->by_start && kept)
        qsort(jobs->items, kept, sizeof *jobs->items, by_start);
    return r;
}

/* ---- history ---- */

static int by_end(const void *a, const void *b, void *newest_first)
{
    const struct job_view *x = *(bool *)newest_first ? b : a, *y = *(bool *)newest_first ? a : b;
    if (x->end_wall_us != y->end_wall_us)
        return x->end_wall_us < y->end_wall_us ? -1 : 1;
    return (x->id > y->id) - (x->id < y->id);
}

static int query_finished(const struct history_filter *f, struct slurm_jobs *jobs, struct err *e)
{
    size_t kept = jobs->count;
    int r = query_period(f, ENDED_STATES, true, jobs, e);
    for (size_t i = kept; i < jobs->count; i++) {
        const struct job_view *v = &jobs->items[i].view;
        if (v->start_wall_us && v->end_wall_us && v->end_wall_us >= f->from_wall_us &&
            v->end_wall_us < f->to_wall_us)
            jobs->items[kept++] = jobs->items[i];
    }
    jobs->count = kept;
    return r;
}

int slurm_jobs_history(const struct history_filter *f, struct slurm_jobs *jobs, struct err *e)
{
    struct history_filter part = *f;
    int64_t now_us = clock_now().wall_us;
    /* sacct has no limit on rows, so the search for the last few widens backwards. */
    int64_t span_us = f->newest_first ? CLOCK_DAY : INT64_MAX;
    int r;
    do {
        int64_t to_us = MIN_OF(part.to_wall_us, now_us);
        bool last = to_us - f->from_wall_us <= span_us;
        part.from_wall_us = last ? f->from_wall_us : to_us - span_us;
        r = query_finished(&part, jobs, e);
        part.to_wall_us = part.from_wall_us;
        span_us = last ? 0 : span_us * 8;
    } while (r == 0 && span_us && jobs->count < f->limit);
    if (jobs->count)
        qsort_r(jobs->items, jobs->count, sizeof *jobs->items, by_end, &part.newest_first);
    if (f->newest_first && jobs->count > f->limit)
        jobs->count = f->limit;
    return r;
}
