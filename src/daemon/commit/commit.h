/*
 * commit.h - a turn's transaction, and the answers that wait for it.
 *
 * Whoever changes something writes it first, and answers by owing: what is owed leaves
 * after the commit, or as a refusal when the store kept nothing.
 *
 *     if (!commit_begin_write(d))
 *         return commit_write_error(d, e);
 *     r = store_set_…(d->store, …);
 *     …
 *     commit_defer_reply(d, &(struct deferred_reply){ .request = req, .kind = DEFERRED_OK });
 *
 * When the store takes no write, nothing is tried for a second.
 */
#ifndef DIVVY_DAEMON_COMMIT_COMMIT_H
#define DIVVY_DAEMON_COMMIT_COMMIT_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

struct api_jobs;
struct api_request;
struct commit;
struct daemon;

void commit_open(struct daemon *d);
void commit_close(struct daemon *d);

/*
 * Begins the turn's transaction unless it is open. False: the store takes no write now. Who has
 * seen something that comes once need not keep it: then the turn fails, and all is read again.
 */
bool commit_begin_write(struct daemon *d);
/*
 * The same for what a job's folder tells a divvyd that comes back as well: it is
 * committed with the next write, some milliseconds later at the latest. Until
 * then no hook is run.
 */
bool commit_begin_lazy_write(struct daemon *d);
/* After commit_begin_write said no: -ENOSPC, with a sentence for whoever asked. */
int commit_write_error(const struct daemon *d, struct err *e);
/*
 * commit_begin_write for a new job or lease, which must not consume the space that is reserved for
 * controlling running work. -ENOSPC, with the cause, also while the disk is full.
 */
int commit_begin_admission(struct daemon *d, struct err *e);
/* Why the store took no write the last time; "". */
const char *commit_last_error(const struct daemon *d);

enum deferred_reply_kind {
    DEFERRED_SUBMITTED,
    DEFERRED_BATCH,
    DEFERRED_OK,
    DEFERRED_JSON,
    DEFERRED_JOBS,
    DEFERRED_ERROR
};

/* An answer to be given after the commit. */
struct deferred_reply {
    struct api_request *request;
    enum deferred_reply_kind kind;
    uint64_t id;
    char *note;            /* or NULL */
    json_t *json;          /* DEFERRED_JSON, DEFERRED_BATCH; owned */
    struct api_jobs *jobs; /* DEFERRED_JOBS; owned */
    struct err err;
};

/* Takes over what it owns. */
void commit_defer_reply(struct daemon *d, const struct deferred_reply *o);
void commit_defer_error(struct daemon *d, struct api_request *req, const struct err *e);

/* ---- for loop.c ---- */

/* Is anything written that must be on disk before the turn goes on? */
bool commit_due(const struct daemon *d);
/* When that is so (boot time); INT64_MAX: nothing is written. */
int64_t commit_due_us(const struct daemon *d);
/* Before commit_stall: says it in the log, and not again each second. */
void commit_log(struct daemon *d, const char *what, const struct err *why);
/* The store took no write: nothing is tried for a while. */
void commit_stall(struct daemon *d, const struct err *why);
/* Until then (boot time); 0: it takes them. */
int64_t commit_stalled_us(const struct daemon *d);

typedef void deferred_reply_fn(struct daemon *d, struct deferred_reply *o);
size_t deferred_reply_count(const struct daemon *d);
/* Gives every answer; with `failed`, what was written was not kept, and all are refusals. */
void deferred_replies_send(struct daemon *d, deferred_reply_fn *answer, const struct err *failed);

#endif
