/*
 * commit.h - a turn's transaction, and the answers that wait for it.
 *
 * Whoever changes something writes it first, and answers by owing: what is owed leaves
 * after the commit, or as a refusal when the store kept nothing.
 *
 *     if (!turn_write(d))
 *         return turn_refused(d, e);
 *     r = store_set_…(d->store, …);
 *     …
 *     turn_owe(d, &(struct owed){ .request = req, .kind = OWED_OK });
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
bool turn_write(struct daemon *d);
/*
 * The same for what a job's folder tells a divvyd that comes back as well: it is
 * committed with the next write, some milliseconds later at the latest. Until
 * then no hook is run.
 */
bool turn_note(struct daemon *d);
/* After turn_write said no: -ENOSPC, with a sentence for whoever asked. */
int turn_refused(const struct daemon *d, struct err *e);
/*
 * turn_write for a new job or lease, which must not consume the space that is reserved for
 * controlling running work. -ENOSPC, with the cause, also while the disk is full.
 */
int turn_admit(struct daemon *d, struct err *e);
/* Why the store took no write the last time; "". */
const char *turn_trouble(const struct daemon *d);

enum owed_kind { OWED_SUBMITTED, OWED_BATCH, OWED_OK, OWED_JSON, OWED_JOBS, OWED_ERROR };

/* An answer to be given after the commit. */
struct owed {
    struct api_request *request;
    enum owed_kind kind;
    uint64_t id;
    char *note;            /* or NULL */
    json_t *json;          /* OWED_JSON, OWED_BATCH; owned */
    struct api_jobs *jobs; /* OWED_JOBS; owned */
    struct err err;
};

/* Takes over what it owns. */
void turn_owe(struct daemon *d, const struct owed *o);
void turn_owe_error(struct daemon *d, struct api_request *req, const struct err *e);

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

typedef void owed_fn(struct daemon *d, struct owed *o);
size_t owed_count(const struct daemon *d);
/* Gives every answer; with `failed`, what was written was not kept, and all are refusals. */
void owed_give(struct daemon *d, owed_fn *answer, const struct err *failed);

#endif
