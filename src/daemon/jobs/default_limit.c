#include "daemon/jobs/default_limit.h"

#include <stdlib.h>

#include "base/macros.h"
#include "daemon/daemon.h"
#include "daemon/jobs/notes/notes.h"
#include "daemon/store/job_update.h"

static uint64_t spec_id(const struct job *j)
{
    return j->array_id ? j->array_id : j->id;
}

/* Another limit in the spec is the --time that the array's other tasks were given later. */
int default_limit_drop_from_spec(const struct job *j, struct job_warn_signal *ret_warning,
                                 struct err *e)
{
    AUTO(job_spec) struct job_spec spec = {};
    int r = store_job_spec(j->daemon->store, j->id, &spec, e);
    if (r == 0 && spec.limit_us && spec.limit_us == j->limit_us) {
        spec.limit_us = 0;
        r = store_set_spec(j->daemon->store, spec_id(j), &spec, e);
    }
    if (r == 0 && ret_warning)
        *ret_warning = spec.warning;
    return r;
}

void lowered_limits_done(struct lowered_limits *l)
{
    struct job_warn_signal *warning;
    for (size_t i = 0; (warning = map_next(&l->warnings, &i));)
        free(warning);
    map_done(&l->warnings);
}

static int prepare_spec(struct lowered_limits *l, const struct job *j, struct err *e)
{
    struct job_warn_signal warning;
    if (map_get(&l->warnings, spec_id(j)))
        return 0;
    int r = default_limit_drop_from_spec(j, &warning, e);
    if (r == 0)
        map_put(&l->warnings, spec_id(j), mem_dup(&warning, sizeof warning));
    return r;
}

static void add_note(const struct job *j)
{
    AUTO(text) struct text t = TEXT_INIT;
    text_add(&t, "this job had no --time, and its maximum was lowered while it waited, so its time "
                 "limit became ");
    text_add_limit(&t, j->limit_us);
    job_add_note(j, (struct job_note){ .text = t.buf, .topic = NOTE_LOWERED_LIMIT });
}

static bool fits_signal(const struct lowered_limits *l, const struct job *j, int64_t length_us)
{
    AUTO(job_spec) struct job_spec own = {};
    bool has_own = j->has_run && store_run_spec(j->daemon->store, j->id, &own, NULL) == 0;
    const struct job_warn_signal *warning =
        has_own ? &own.warning : map_get(&l->warnings, spec_id(j));
    return job_warn_signal_check(warning, length_us, NULL) >= 0;
}

/* Returns 1, or 0 if the job keeps its limit because of its --signal. */
static int replace(struct lowered_limits *l, struct job *j, const struct job_attrs *f,
                   struct err *e)
{
    struct daemon *d = j->daemon;
    int64_t length_us = f->limit_us ? f->limit_us : f->nominal_us;
    if (!commit_begin_write(d))
        return commit_write_error(d, e);
    int r = prepare_spec(l, j, e);
    if (r < 0 || !fits_signal(l, j, length_us))
        return r;
    r = store_set_attrs(d->store, f, j->notify_flags, j->why, e);
    if (r < 0)
        return r;
    job_dequeue(j);
    j->facts = *f;
    job_enqueue(j);
    api_job_changed(d->api, j->id);
    return 1;
}

int default_limit_lower(struct lowered_limits *l, struct job *j, struct err *e)
{
    struct job_attrs f = j->facts;
    struct job_time_default usual = job_default_time(j->daemon, &f);
    job_time_on_default_lowered(&f, &usual, clock_now().wall_us);
    int r = replace(l, j, &f, e);
    if (r <= 0)
        return r;
    add_note(j);
    l->count++;
    return 0;
}

int default_limit_raise(struct lowered_limits *l, struct job *j, struct err *e)
{
    struct job_attrs f = j->facts;
    if (!f.soft_time || !f.limit_us)
        return 0;
    struct job_time_default usual = job_default_time(j->daemon, &f);
    /* A longer nominal length could miss the deadline, which cancels the job. */
    int64_t default_us = f.deadline_wall_us ? 0 : usual.default_us;
    usual.default_us = MAX_OF(default_us, job_nominal_us(&f));
    job_time_on_default(&f, &usual, clock_now().wall_us);
    if (!job_limit_exceeds(&f, j->limit_us))
        return 0;
    int r = replace(l, j, &f, e);
    if (r <= 0)
        return r;
    job_remove_note(j, NOTE_LOWERED_LIMIT);
    return 0;
}
