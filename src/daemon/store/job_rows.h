/*
 * job_rows.h - inside store/: reading jobs with their last attempt, for whoever
 * has conditions of his own; and what of their facts has no column.
 *
 *     text_addf(&sql, "%s WHERE j.uid = ? ORDER BY j.id", job_rows_select);
 */
#ifndef DIVVY_DAEMON_STORE_JOB_ROWS_H
#define DIVVY_DAEMON_STORE_JOB_ROWS_H

#include "daemon/store/db.h"
#include "daemon/store/jobs.h"

/* "SELECT … FROM jobs j LEFT JOIN …": the columns that job_rows_walk reads. */
extern const char job_rows_select[];

/* Hands each row of `q` to `fn`, until that returns anything but 0. */
int job_rows_walk(struct query *q, store_job_fn fn, void *arg, struct err *e);

/* " AND j.state IN ('failed', …)" */
void job_rows_add_states(struct text *sql, uint32_t states);

/*
 * A column `facts`: those without a column of their own, and the reason that is kept (`why`, as
 * reason_to_json has it, or NULL); "" is none. The caller frees the text, and decrefs what is read.
 */
char *job_rows_attrs(const struct job_attrs *f, json_t *why);
int job_rows_read_attrs(const char *text, struct job_attrs *ret, json_t **ret_why, struct err *e);

#endif
