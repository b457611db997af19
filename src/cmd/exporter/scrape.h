/*
 * scrape.h - fetches metrics from divvyd, with one request for all concurrent scrapes.
 *
 * A caller that arrives while a request is in flight waits for it and gets the same response. A
 * later caller starts a new request; nothing is cached. Thread-safe.
 */
#ifndef DIVVY_CMD_EXPORTER_SCRAPE_H
#define DIVVY_CMD_EXPORTER_SCRAPE_H

#include <pthread.h>

#include "base/text.h"

#define SCRAPE_TIMEOUT_MS 8000 /* Prometheus times out after 10 s by default */

struct scrape_response;

struct scrape {
    const char *root;     /* passed to client_open */
    pthread_mutex_t lock; /* protects the fields below and the responses */
    pthread_cond_t ended;
    struct scrape_response *open[2]; /* the request in flight, indexed by `dcgm`; NULL: none */
};

void scrape_init(struct scrape *s, const char *root);
void scrape_done(struct scrape *s); /* no thread may be in scrape_fetch */

/*
 * Appends the metrics to `ret`, with dcgm-exporter's names if `dcgm`. Returns the codes of
 * client.h.
 */
int scrape_fetch(struct scrape *s, bool dcgm, struct text *ret, struct err *e);

#endif
