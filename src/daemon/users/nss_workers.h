/*
 * nss_workers.h - the processes that ask the user directory, so that divvyd need not.
 *
 * Each asks one thing at a time (nss_lookup.h). One is enough while the directory
 * answers; where it takes long, those questions for which somebody waits get
 * processes of their own. A call past its limit is given up: its process is left
 * behind and killed, and the question counts as not answered. Without questions
 * for a minute there is no such process, and the next one reads the machine's
 * settings afresh.
 *
 * Nothing here knows what is asked, or remembers it; nss_cache.h does:
 *
 *     nss_workers_open(&a, event, "/usr/sbin/divvyd", 25 * CLOCK_SECOND, &events, ctx);
 *     nss_workers_run(&a);        whenever there may be something to ask
 *     nss_workers_close(&a);
 */
#ifndef DIVVY_DAEMON_USERS_NSS_WORKERS_H
#define DIVVY_DAEMON_USERS_NSS_WORKERS_H

#include <stdbool.h>
#include <systemd/sd-event.h>

#include "base/err.h"
#include "daemon/users/nss_lookup.h"

#define NSS_WORKERS_MAX 16

struct nss_workers_events {
    /* The next question, if there is one; `urgent`: only one that somebody waits for. */
    bool (*next)(void *ctx, bool urgent, struct nss_lookup *ret);
    /* One of those was answered, or given up (LOOKUP_UNAVAILABLE). */
    void (*answered)(void *ctx, const struct nss_lookup *l);
    /* Several times a second while a question is open, and for as long as it says true. */
    bool (*tick)(void *ctx);
};

struct nss_worker {
    struct nss_workers *owner;
    int sock, pidfd; /* sock -1: it does not run */
    sd_event_source *io;
    bool busy;
    struct nss_lookup asked; /* while busy */
    int64_t since_boot_us;   /* busy, or idle, since then */
};

struct nss_workers {
    sd_event *event;
    sd_event_source *timer;
    const char *program; /* borrowed */
    int64_t limit_us;
    const struct nss_workers_events *events;
    void *ctx;
    struct nss_worker list[NSS_WORKERS_MAX];
    int64_t start_again_boot_us; /* no process could be started: not tried before */
};

/* A call may take `limit_us`. `program` is started as "PROGRAM --child people". */
int nss_workers_open(struct nss_workers *a, sd_event *event, const char *program, int64_t limit_us,
                     const struct nss_workers_events *events, void *ctx, struct err *e);
/* Hands out questions while there are any and somebody is idle. Never blocks. */
void nss_workers_run(struct nss_workers *a);
/* What was open is not answered any more. */
void nss_workers_close(struct nss_workers *a);

#endif
