/*
 * board.h - the wall board: one document, /board.json, that anyone who reaches its port may read.
 *
 * The document is rebuilt at most every BOARD_REFRESH_US, so visitors cannot add load to divvyd.
 * board_filter.h decides what is in it.
 *
 * The page (ui/board.js) reloads itself at 04:00 and after an upgrade.
 */
#ifndef DIVVY_CMD_WEB_BOARD_H
#define DIVVY_CMD_WEB_BOARD_H

#include <pthread.h>

#include "cmd/web/http_server.h"
#include "config/divvyd_config.h"

#define BOARD_REFRESH_US (2 * CLOCK_SECOND)

struct board {
    const char *root; /* of the Divvy instance; may be NULL */
    const char *host; /* this machine's name */
    const struct divvyd_config *config;
    /* private */
    pthread_mutex_t lock;
    char *document; /* NULL: divvyd did not answer */
    int64_t expires_boot_us;
};

#define BOARD_INIT .lock = PTHREAD_MUTEX_INITIALIZER

void board_done(struct board *b);

/* The handler of struct http_site; `ctx` is a struct board. */
void board_handle(void *ctx, struct http_call *c);

#endif
