/*
 * step.h - the client's end of a step: processes of `srun` inside a job.
 *
 * Each process is a connection of its own to the job's supervisor, which
 * starts it in the task of a slice; its streams are handed over, and what
 * comes back is how it ended. A connection that closes hangs its process up.
 *
 *     step_start(path, &ask, &sock, e);      // -EAGAIN: not now
 *     … poll sock; step_read_exit(sock, &end, e) until it is 1 …
 *
 * The wire format stands in core/proto/attach_protocol.h.
 */
#ifndef DIVVY_CLIENT_RPC_STEP_H
#define DIVVY_CLIENT_RPC_STEP_H

#include <stdbool.h>

#include "core/proto/attach_protocol.h"
#include "core/job/job.h"

/* All borrowed. */
struct step_request {
    unsigned task;      /* where it would like to be */
    bool here;          /* and nowhere else: it shares what its caller has */
    bool alone;         /* only where no step is yet */
    bool goes_on;       /* more processes of this step follow */
    const char *cwd;    /* absolute */
    char *const *argv;  /* at least one */
    char *const *env;   /* whole */
    const int *streams; /* three */
    struct attach_gpus gpus;
};

/* Which number the caller's next step has. 0 where the supervisor does not tell. May block. */
uint32_t step_next_id(const char *path);

/*
 * Connects, asks, and waits for the answer. -EAGAIN: it may work later, with
 * the reason; -E2BIG; -EPROTO: refused, with the reason; -EPIPE. Caller closes.
 */
int step_start(const char *path, const struct step_request *ask, int *ret_sock, struct err *e);

/* When `sock` is readable: 1 with its end in `ret`; 0: go on; -EPIPE: the job ends. */
int step_read_exit(int sock, struct job_exit *ret, struct err *e);

void step_signal(int sock, int signal);

/* Who started it; 0: not known. What it sends, it has sent to the step, too. */
pid_t step_supervisor_pid(int sock);

#endif
