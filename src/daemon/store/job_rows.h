/*
 * job_rows.h - building blocks for queries that read jobs with their last attempt, and the encoding
 * of the JSON column `facts`. Internal to store.
 *
 *     text_addf(&sql, "%s WHERE j.uid = ? ORDER BY j.id", job_rows_select);
 */
#ifndef DIVVY_DAEMON_STORE_JOB_ROWS_H
#define DIVVY_DAEMON_STORE_JOB_ROWS_H

#include "daemon/store/db.h"
#include "daemon/store/jobs.h"

/* "SELECT … FROM jobs j LEFT JOIN …": the columns that job_rows_walk reads. */
extern const char job_rows_select[];

/* Calls `fn` for each row of `q` until it returns non-zero. */
int job_rows_walk(struct query *q, store_job_fn fn, void *arg, struct err *e);

/*
 * Adds the job's ID to the error of a row that cannot be decoded. The code -EPROTO stands for an
 * unknown field, which a newer release has written, and is returned. Any other becomes -EILSEQ.
 */
int job_rows_unreadable(int code, uint64_t id, struct err *e);

/* The value of a column for a verdict or an outcome: NULL for JOB_PENDING. */
const char *job_rows_state_or_null(enum job_state state);

/* Appends " AND j.state IN ('failed', …)". */
void job_rows_add_states(struct text *sql, uint32_t states);

/*
 * Encode and decode the column `facts`. It holds the job attributes that have no column of their
 * own, and the structured reason `why` (from reason_to_json, or NULL); "" if there are none. The
 * caller frees the text and decrefs `*ret_why`. -EPROTO: it has an unknown field.
 */
char *job_rows_attrs(const struct job_attrs *f, json_t *why);
int job_rows_read_attrs(const char *text, struct job_attrs *ret, json_t **ret_why, struct err *e);

/* Decodes the column `request`. -EPROTO: it has an unknown field. -EILSEQ: it is damaged. */
int job_rows_read_request(const char *text, struct request *ret, struct err *e);

/* Inserts the spec of a new job or array. `environment` comes from environment_intern, or is 0. */
int job_rows_insert_spec(struct store *s, uint64_t id, const struct job_submitter *who,
                         const struct job_spec *spec, int64_t environment, struct err *e);

#endif
