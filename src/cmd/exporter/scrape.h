/*
 * scrape.h - asks divvyd for its metrics, once for all who want them at that moment.
 *
 * Whoever comes while a question is open waits for its answer and gets the same; whoever
 * comes later has divvyd asked anew. Nothing is kept. Called from many threads.
 */
#ifndef DIVVY_CMD_EXPORTER_SCRAPE_H
#define DIVVY_CMD_EXPORTER_SCRAPE_H

#include <pthread.h>

#include "base/text.h"

#define SCRAPE_TIMEOUT_MS 8000 /* Prometheus gives up after 10 s if not told otherwise */

struct scrape_response;

struct scrape {
    const char *root;     /* as client_open takes it */
    pthread_mutex_t lock; /* of all below, and of the answers */
    pthread_cond_t ended;
    struct scrape_response *open[2]; /* being asked for, by `dcgm`; NULL: nobody asks */
};

void scrape_init(struct scrape *s, const char *root);
void scrape_done(struct scrape *s); /* no thread may be in it */

/* Adds the page to `ret`; `dcgm`: with the names of dcgm-exporter. Codes of client.h. */
int scrape_fetch(struct scrape *s, bool dcgm, struct text *ret, struct err *e);

#endif
