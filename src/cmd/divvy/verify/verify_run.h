/*
 * verify_run.h - one time that `divvy verify` tries what is idle.
 *
 * Each idle part gets a job that takes it, looks around and holds it; one more job has to wait
 * for one of them; then all are let go, and the parts have to be free again.
 *
 * Nobody is kept waiting: nothing begins while somebody waits for a card, and all is let go as
 * soon as somebody does.
 */
#ifndef DIVVY_CMD_DIVVY_VERIFY_VERIFY_RUN_H
#define DIVVY_CMD_DIVVY_VERIFY_VERIFY_RUN_H

#include "cmd/divvy/verify/verify_job.h"
#include "cmd/divvy/verify/verify_checks.h"

/* Exit statuses beside those of subcommand.h; divvy(1) lists them. */
enum { VERIFY_STATUS_BROKEN = 16, VERIFY_STATUS_NOT_PROVED = 17 };

enum verify_end {
    VERIFY_DONE = 0,    /* all was tried that can be */
    VERIFY_LATER,       /* others need the cards, or have all of them: it may work later */
    VERIFY_INTERRUPTED, /* *stop became true */
};

/*
 * Tries all cards that take jobs (VERIFY_ALL_GPUS), or one that is out after maintenance, where nobody
 * else waits. Adds to `all` what was seen. `stop` is looked at several times a second. Negative: divvyd does
 * not answer, or refuses; nothing of it runs then.
 */
int verify_run(struct verify_client *v, uint32_t gpu, const volatile int *stop,
               struct verify_finding all[VERIFY_CHECK_COUNT], struct err *e);

/* 1: somebody waits for a card now; 0: nobody does. */
int verify_other_jobs_pending(struct verify_client *v, struct err *e);

#endif
