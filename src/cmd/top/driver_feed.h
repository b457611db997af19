/*
 * driver_feed.h - GPUs and processes straight from the driver, for when divvyd does not answer.
 *
 * A driver call can hang, so a child process makes them (host/driver/ipc/child.h). If a GPU does
 * not respond, the child is replaced by one that skips it. The GPU is tried again later, but only
 * once the stuck child has died, so that such children cannot accumulate. On a host with MIG, each
 * child takes only one snapshot. A change of MIG mode by Divvy waits for the end of that reading.
 *
 * A GPU counts as unresponsive when a call takes more than 5 seconds.
 */
#ifndef DIVVY_CMD_TOP_DRIVER_FEED_H
#define DIVVY_CMD_TOP_DRIVER_FEED_H

#include "cmd/top/model/server_state.h"
#include "host/driver/ipc/child.h"

#define DRIVER_FEED_CHILD_OPTION "--driver-child" /* main must then call driver_feed_child_main */

struct driver_feed {
    struct driver_child *child; /* may be NULL */
    int64_t request_at_boot_us;
    struct driver_skip *skipped;
    size_t skipped_count, skipped_alloc;
    int64_t skipped_boot_us;
    pid_t *abandoned; /* not reaped yet */
    size_t abandoned_count, abandoned_alloc;
    bool stuck; /* the last child hung outside any GPU */
};

/* A zeroed feed is stopped. Stopping closes the driver, which divvyd needs for MIG changes. */
void driver_feed_stop(struct driver_feed *f);
void driver_feed_done(struct driver_feed *f);

/* Starts the feed if necessary. Returns true if the state has changed. Call it twice a second. */
bool driver_feed_step(struct driver_feed *f, struct server_state *s);
int driver_feed_fd(const struct driver_feed *f); /* -1: none */

int driver_feed_child_main(void);

#endif
