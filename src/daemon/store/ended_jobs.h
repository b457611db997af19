/*
 * ended_jobs.h - jobs that ended, looked through by a reader of its own.
 *
 * There may be millions, and a question about one user's may have to look at
 * all of them. So the process that writes never asks: another one opens the
 * same file for reading only, takes as long as it needs, and holds up nobody.
 *
 *     store_open_reader("/var/lib/divvy", &s, e);
 *     store_ended_jobs_floor(s, &q, 10000, &floor, e);   // the newest 10,000 are above it
 *     q.after_id = floor > after ? floor : after;
 *     store_each_ended_job(s, &q, add, page, e);
 *
 * A reader sees what was committed when its question began.
 */
#ifndef DIVVY_DAEMON_STORE_ENDED_JOBS_H
#define DIVVY_DAEMON_STORE_ENDED_JOBS_H

#include "daemon/store/jobs.h"

/* Which jobs that ended. Zeroed but for `states` means all. */
struct ended_jobs_query {
    bool by_uid;
    uid_t uid;
    const char *user, *account; /* NULL: any */
    uint32_t states;            /* bits 1u << enum job_state, of ended states */
    uint64_t after_id;          /* only larger ids */
    uint32_t limit;             /* rows */
};

/*
 * Opens the store that another process has open. Only functions that read may
 * be called with it, from store_close on as with any other. -EACCES where there
 * is none, -EPROTO when it is of another version.
 */
int store_open_reader(const char *dir, struct store **ret, struct err *e);

/* The id below which all matching jobs are older than the newest `count`; 0: there are no more. */
int store_ended_jobs_floor(struct store *s, const struct ended_jobs_query *q, uint32_t count,
                           uint64_t *ret, struct err *e);

/* By ascending id. */
int store_each_ended_job(struct store *s, const struct ended_jobs_query *q, store_job_fn fn,
                         void *arg, struct err *e);

/*
 * What was submitted as job `id`, or as the array that begins with it: JSON without script
 * and environment, the caller's. -ENOENT.
 */
int store_submitted_spec_json(struct store *s, uint64_t id, json_t **ret, struct err *e);

/* Reads the whole file. -EILSEQ: it is damaged, and how. */
int store_check(struct store *s, struct err *e);

#endif
