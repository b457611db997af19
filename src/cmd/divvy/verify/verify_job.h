/*
 * verify_job.h - one job of `divvy verify`: a probe on a part, and what it reports.
 *
 * The probe holds its part until it is let go. It is attached to this process by pipes, so it
 * ends with it, however that ends; and it has a short time limit.
 *
 *     AUTO(verify_job) struct verify_job j = VERIFY_JOB_INIT;
 *     verify_job_submit(&who, &inv, &request, VERIFY_ALL_GPUS, &j, e);
 *     while (!j.report)
 *         verify_job_poll(&who, &j, e);           // returns at once
 *     verify_job_release(&j);
 */
#ifndef DIVVY_CMD_DIVVY_VERIFY_VERIFY_JOB_H
#define DIVVY_CMD_DIVVY_VERIFY_VERIFY_JOB_H

#include "client/command/subcommand.h"
#include "cmd/divvy/verify/verify_targets.h"

struct verify_client {
    const struct session *session;
    struct client *client;
    char *probe; /* path of divvy-probe */
    char *qos;   /* the class that goes last; NULL: the usual one */
    bool cut;    /* an empty card is cut into as many slices as it can have, and cleared again */
};

/* Beside this program in a build tree, else where it is installed. The caller frees it. */
char *verify_probe_path(void);

/* Finds the program and the class. `client` stays the caller's. */
void verify_client_init(struct verify_client *v, const struct session *s, struct client *c);
void verify_client_done(struct verify_client *v);

struct verify_job {
    uint64_t id;          /* 0: none */
    struct job_view view; /* as of the last look */
    int sock, in, out;    /* -1: not attached */
    struct text said;
    json_t *report; /* NULL: not yet */
};
#define VERIFY_JOB_INIT                                                                            \
    {                                                                                              \
        .sock = -1, .in = -1, .out = -1, .said = TEXT_INIT                                         \
    }
/* Whoever still runs is hung up. */
void verify_job_done(struct verify_job *j);

/*
 * `gpu`: a card that is out after maintenance, where it starts at once (-EBUSY: it has no room);
 * VERIFY_ALL_GPUS: it waits for its turn, wherever that is.
 */
int verify_job_submit(struct verify_client *v, const struct inventory *inv, const struct request *r,
                      uint32_t gpu, struct verify_job *ret, struct err *e);
/* Looks how far it is, and reads what it says. Blocks no longer than an answer of divvyd takes. */
int verify_job_poll(struct verify_client *v, struct verify_job *j, struct err *e);
/* The probe ends now, as any program that has done its work. */
void verify_job_release(struct verify_job *j);
/* Takes it out of the queue, or stops it. One that has ended is fine. */
void verify_job_cancel(struct verify_client *v, struct verify_job *j);

#endif
