/*
 * job_field_table.h - table-driven serialisation of a job's scalar fields.
 *
 * One table gives each field's JSON key, struct offset, limit and visibility. It drives the
 * submission format (also used in the job directory), API responses, the JSON column in the
 * database, and the options of `divvy submit` (client/submit/job_options.c). Its flags also say
 * who can change a field, and whether attached jobs and replicas may have it.
 *
 * To add a field, add a member in core/job/job.h and an entry in job_field_table.c. Compound values
 * (requests, signals, arrays) have their own code in job_json.c and api_views.c.
 *
 *     job_fields_put(json, &spec, JOB_FORM_SPEC);
 *     job_field_parse("nice", "10", "--nice", &spec, e);
 */
#ifndef DIVVY_CORE_JOB_JOB_FIELD_TABLE_H
#define DIVVY_CORE_JOB_JOB_FIELD_TABLE_H

#include "base/parse/json_fields.h"
#include "core/job/job.h"

struct job_view;

/* Selects the set of fields and the type that `job` points to. */
enum job_form {
    JOB_FORM_SPEC,  /* struct job_spec: a submission; strings are owned */
    JOB_FORM_VIEW,  /* struct job_view: public fields; strings are borrowed from the JSON */
    JOB_FORM_OWNER, /* struct job_view: fields for the owner and operators */
    JOB_FORM_ROW,   /* struct job_attrs: fields without a database column of their own */
};

/* Unset fields are null in a view. In other forms they are omitted or written as zero. */
void job_fields_put(json_t *j, const void *job, enum job_form form);
/* Absent fields become 0, "" or NULL. Except in a view, an out-of-range value fails `f`. */
void job_fields_get(struct fields *f, void *job, enum job_form form);
/*
 * Iterates over the extra fields that `divvy show` prints; start with *i = 0. Returns the next key
 * and appends its value to `t`, or returns NULL at the end. Skips unset fields.
 */
const char *job_fields_show(const struct job_view *v, size_t *i, struct text *t);
/* Frees the strings of a spec. */
void job_fields_free(struct job_spec *s);

/* These return false if `key` is NULL or not in the table. */
bool job_field_is_changeable(const char *key);
bool job_field_is_open_to_operators(const char *key); /* they may change it in others' jobs */
bool job_field_is_batch_only(const char *key);
bool job_field_is_stored(const char *key); /* in JOB_FORM_ROW */
/* Copies the attributes that can be changed. Strings are borrowed from `from`. */
void job_fields_copy_changeable(struct job_attrs *to, const struct job_attrs *from);
/* Returns -EINVAL if an attached job sets a field that is only for batch jobs. */
int job_fields_check_batch_only(const struct job_spec *s, struct err *e);
/* Describes the first field of `s` that a replica cannot have ("a time limit"), or returns NULL. */
const char *job_fields_not_for_replicas(const struct job_spec *s);

/*
 * Sets the field `key`, which must exist, from an option value; `words` is "" for a flag. Returns
 * -EINVAL or -ERANGE, with a message that begins with `what` ("--nice").
 */
int job_field_parse(const char *key, const char *words, const char *what, struct job_spec *ret,
                    struct err *e);

#endif
