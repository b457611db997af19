/* The names of an attempt's output files. */
#include "daemon/daemon.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/text.h"
#include "core/job/default_output.h"
#include "core/job/sweep/param_table.h"
#include "core/job/output/kept_output.h"
#include "daemon/attempts/attempts.h"
#include "daemon/jobs/dependency_counts.h"
#include "daemon/jobs/jobs.h"
#include "daemon/store/history/job_runs.h"

/* ---- the files that a copy would truncate (kept_output.h) ---- */

static const char *file_of(const struct job_command *c, bool errors)
{
    return errors ? c->error : c->output;
}

/* A job and its copy may start in either order, and an added task may repeat earlier values. */
static bool keeps_earlier_files(const struct job *j)
{
    const struct job_array *a = j->waits ? &j->waits->array : NULL;
    bool was_added = a && a->part_count && j->id >= a->parts[0].id;
    if (j->copy_of || was_added)
        return true;
    return store_has_copy(j->daemon->store, j->array_id ? j->array_id : j->id);
}

struct wanted_file {
    struct daemon *daemon;
    const struct job_command *files;
    bool errors;
    uint64_t spec_id; /* the job or array whose spec was read last */
    struct job_spec spec;
    struct param_table params; /* of that spec */
};

static void wanted_file_done(struct wanted_file *f)
{
    job_spec_done(&f->spec);
    param_table_done(&f->params);
}

static bool has_written(const struct output_writer *w, void *wanted)
{
    struct wanted_file *f = wanted;
    uint64_t id = w->array_id ? w->array_id : w->id;
    if (id != f->spec_id) {
        struct job_spec spec = {};
        if (store_job_spec(f->daemon->store, id, &spec, NULL) < 0)
            return false;
        job_spec_done(&f->spec);
        f->spec = spec;
        f->spec_id = id;
        if (param_table_parse(spec.params, &f->params, NULL) < 0)
            param_table_done(&f->params);
    }
    auto_json json_t *values = param_table_values(&f->params, w->array_index);
    AUTO(task_command) struct job_command task = job_params_command(&f->spec.command, values);
    auto_free char *name = job_array_output(file_of(&task, f->errors), id, w->array_index);
    return text_same(name, file_of(f->files, f->errors)) &&
           (name[0] == '/' || text_same(task.cwd, f->files->cwd));
}

/* Its ID is 0 if it is unknown. */
static struct output_writer find_writer(const struct job *j, const struct job_command *files,
                                        bool errors)
{
    struct daemon *d = j->daemon;
    struct output_writer found = { .has_ended = true };
    AUTO(wanted_file) struct wanted_file wanted = { .daemon = d, .files = files, .errors = errors };
    AUTO(job_spec) struct job_spec submitted = {};
    if (store_job_spec(d->store, j->id, &submitted, NULL) < 0)
        return found;
    struct writer_search search = {
        .job = &j->facts,
        .first_id = dependency_origin(d, j->array_id ? j->array_id : j->id),
        .pattern = file_of(&submitted.command, errors),
        .errors = errors,
        .is_revised = submitted.params && strstr(submitted.params, JOB_PARAMS_REVISION),
        .has_written = has_written,
        .arg = &wanted,
    };
    (void)store_find_output_writer(d->store, &search, &found); /* it may stay unknown */
    return found;
}

static void keep_earlier_file(const struct job *j, struct jobdir_spec *s, bool errors)
{
    bool *claims = errors ? &s->claim_error : &s->claim_output;
    uint32_t *number = errors ? &s->job.error_number : &s->job.output_number;
    const char *name = file_of(&s->job.command, errors);
    if (*claims || !name || text_starts(name, "/dev/null"))
        return;
    struct output_writer writer = find_writer(j, &s->job.command, errors);
    uint64_t id = writer.has_ended ? writer.id : j->id;
    *claims = !writer.has_ended;
    *number = id && id <= UINT32_MAX ? (uint32_t)id : kept_output_spare_number(clock_now());
}

static void store_new_name(const struct job *copy, uint64_t writer_id, bool errors, uint32_t number)
{
    struct daemon *d = copy->daemon;
    struct job *writer = jobs_find(d, writer_id);
    struct err e = ERR_INIT;
    if (writer && writer->uid == copy->uid)
        *(errors ? &writer->error_number : &writer->output_number) = number;
    if (commit_begin_lazy_write(d) &&
        store_set_output_number(d->store, writer_id, copy->uid, errors, number, &e) < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", writer_id, e.text);
}

/* Stores the numbers of renamed files with their writers, and removes them from `s`. */
static void take_renamed(const struct job *j, struct jobdir_started *s)
{
    AUTO(jobdir_spec) struct jobdir_spec spec = {};
    auto_close int dir = -1;
    if ((!s->output_number && !s->error_number) || !keeps_earlier_files(j))
        return;
    /* Without the spec, nothing is claimed, and the numbers belong to no job. */
    if (jobdir_open(j->daemon->paths.jobs, j->id, j->attempt->number, &dir, NULL) == 0)
        (void)jobdir_read_spec(dir, &spec, NULL);
    if (s->output_number && !spec.claim_output) {
        store_new_name(j, spec.job.output_number, false, s->output_number);
        s->output_number = 0;
    }
    if (s->error_number && !spec.claim_error) {
        store_new_name(j, spec.job.error_number, true, s->error_number);
        s->error_number = 0;
    }
}

/* ---- the attempt's own files ---- */

void output_names_fill(const struct job *j, struct jobdir_spec *s)
{
    bool has_files = j->has_run || j->retried; /* a failed exec has opened them too */
    s->claim_output = !has_files && default_output_is_exclusive(&s->job);
    s->claim_error = !has_files && default_error_is_exclusive(&s->job);
    s->job.output_number = s->job.error_number = 0;
    if (text_same(s->job.error, s->job.output)) {
        free((char *)s->job.error); /* errors follow the output, whichever name it gets */
        s->job.error = NULL;
    }
    s->job.append |= j->may_have_run;
    bool array = j->waits && j->waits->array.count;
    const char **files[] = { &s->job.output, &s->job.error };
    for (size_t i = 0; i < 2; i++) {
        auto_free char *pattern =
            default_output_numbered(*files[i], i ? j->error_number : j->output_number);
        free((char *)*files[i]);
        *files[i] = job_array_output(pattern, array ? j->waits->id : j->id, j->array_index);
    }
    if (!has_files && !s->job.append && keeps_earlier_files(j)) {
        keep_earlier_file(j, s, false);
        keep_earlier_file(j, s, true);
    }
}

static bool has_new_numbers(const struct job *j, const struct jobdir_started *s)
{
    if (!s->output_number && !s->error_number)
        return false;
    return s->output_number != j->output_number || s->error_number != j->error_number;
}

void output_names_on_start(struct job *j, const struct jobdir_started *s)
{
    struct err e = ERR_INIT;
    struct jobdir_started own = *s; /* borrows its members */
    take_renamed(j, &own);
    bool same_start = j->output_start.output_bytes == s->output_start.output_bytes &&
                      j->output_start.error_bytes == s->output_start.error_bytes;
    if (has_new_numbers(j, &own)) {
        j->output_number = own.output_number;
        j->error_number = own.error_number;
    } else if (same_start) {
        return;
    }
    j->output_start = s->output_start;
    if (commit_begin_lazy_write(j->daemon) &&
        store_set_why(j->daemon->store, &j->facts, j->why, &e) < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
}
