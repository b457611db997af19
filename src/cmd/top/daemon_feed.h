/*
 * daemon_feed.h - keeps the model up to date with divvyd, without ever blocking.
 *
 * One long poll of /v1/events says which resources changed, at most once a second. They are then
 * fetched one after another. If divvyd goes away or stops answering, the model keeps its last
 * contents and records since when; the feed reconnects by itself.
 */
#ifndef DIVVY_CMD_TOP_DAEMON_FEED_H
#define DIVVY_CMD_TOP_DAEMON_FEED_H

#include "client/rpc/api_call.h"
#include "cmd/top/model/model.h"

/* How soon the screen should follow a change of the model. */
enum urgency { URGENCY_NONE, URGENCY_ROUTINE, URGENCY_NOW };

struct daemon_feed {
    char *socket_path;
    struct api_call events, data;
    bool connected;    /* the last poll of the events succeeded */
    uint64_t last;     /* its change counter */
    unsigned failures; /* consecutive */
    int64_t poll_at_boot_us, refreshed_boot_us;
    enum resource fetching;
    char *paths[RESOURCES]; /* of the last request for each */
    bool outdated[RESOURCES];
    enum urgency fetched; /* of the responses since the last complete round */
};

void daemon_feed_init(struct daemon_feed *f, const char *root);
void daemon_feed_done(struct daemon_feed *f);

/* Makes whatever progress is possible. Call it after every poll, and after every key. */
enum urgency daemon_feed_step(struct daemon_feed *f, struct model *m);
/* When daemon_feed_step must run again even if neither call is ready. */
int64_t daemon_feed_deadline(const struct daemon_feed *f, const struct model *m);
/* Fetches everything again, as after an action. */
void daemon_feed_refresh(struct daemon_feed *f);
/* Abandons the open requests and begins again. Call it after this program was suspended. */
void daemon_feed_reconnect(struct daemon_feed *f);

#endif
