/*
 * job_fields.h - the plain facts of a job: a line in one table for each.
 *
 * A line has the fact's key in JSON, where it lies in the structs, its limit, and who may
 * see it. Whoever writes or reads jobs goes through the table: the job as it is submitted
 * (and in its folder), what the API tells, what the store keeps beside its columns, and the
 * options of `divvy submit` (client/submit/job_options.c), each of which names the fact that it fills. So
 * a new fact is a member in core/job/job.h and a line in job_fields.c. What is more than one
 * number, text or flag (a request, a signal, an array) has readers of its own in job_json.c
 * and api_views.c.
 *
 *     job_fields_put(json, &spec, JOB_FORM_SPEC);
 *     job_field_parse("nice", "10", "--nice", &spec, e);
 */
#ifndef DIVVY_CORE_JOB_JOB_FIELDS_H
#define DIVVY_CORE_JOB_JOB_FIELDS_H

#include "base/parse/json_fields.h"
#include "core/job/job.h"

struct job_view;

/* Who writes or reads, and what `job` is then. */
enum job_form {
    JOB_FORM_SPEC,  /* struct job_spec, as it is submitted; its strings are owned */
    JOB_FORM_VIEW,  /* struct job_view, for everybody; strings are borrowed from the JSON */
    JOB_FORM_OWNER, /* the same, what only owner and operators get to see */
    JOB_FORM_ROW,   /* struct job_attrs: what the store keeps without a column of its own */
};

/* In a view what is not there is null; in the other forms it is left out, or has its zero. */
void job_fields_put(json_t *j, const void *job, enum job_form form);
/* What is absent becomes 0, "" or NULL. Values out of range fail `f`; in a view all are taken. */
void job_fields_get(struct fields *f, void *job, enum job_form form);
/*
 * The next fact from line *i on (0 at first) that `divvy show` tells in a row of its own: its
 * key, and its value appended to `t`. What is 0, false or none is passed over. NULL: no more.
 */
const char *job_fields_show(const struct job_view *v, size_t *i, struct text *t);
/* Frees the strings of a spec. */
void job_fields_free(struct job_spec *s);

/*
 * The fact `key` from what somebody typed; `words` is "" for a flag. -EINVAL or -ERANGE with
 * a sentence that begins with `what` ("--nice"). There is such a line (asserted).
 */
int job_field_parse(const char *key, const char *words, const char *what, struct job_spec *ret,
                    struct err *e);

#endif
