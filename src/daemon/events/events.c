#include "daemon/events/events.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/log.h"
#include "daemon/commit/commit.h"
#include "daemon/daemon.h"
#include "daemon/events/feed.h"

#define META "events"  /* the highest number that was put aside */
#define ASIDE 1000000u /* so many for one life; after them another begins */

struct events {
    struct feed *feed; /* NULL: nobody has listened yet */
    uint64_t highest;  /* the last number that is put aside for it */
    bool wanted;       /* somebody listens, and there is no feed */
    uint64_t begins;   /* its first number, put aside in a transaction that is open; 0: none */
    json_t *told;      /* in this turn */
};

static const char *const words[] = {
    [EVENT_GPU] = "card",           [EVENT_SLICES] = "slices", [EVENT_LEASE] = "lease",
    [EVENT_FAULT] = "fault",        [EVENT_HEALTH] = "health", [EVENT_LAYOUT] = "layout",
    [EVENT_UNMANAGED] = "stranger",
};

void events_open(struct daemon *d)
{
    d->events = mem_new(sizeof *d->events);
    d->events->told = json_array();
}

void events_close(struct daemon *d)
{
    if (!d->events)
        return;
    feed_free(d->events->feed);
    json_decref(d->events->told);
    free(take_ptr(d->events));
}

bool events_has_listeners(const struct daemon *d)
{
    return d->events && (d->events->feed || d->events->begins);
}

void events_emit(struct daemon *d, enum event_kind kind, json_t *take_facts)
{
    auto_json json_t *facts = take_facts;
    if (!events_has_listeners(d))
        return;
    json_put_text(facts, "kind", words[kind]);
    json_put_i64(facts, "wall_us", clock_now().wall_us);
    json_add(d->events->told, take_ptr(facts));
}

/* ---- numbers ---- */

/* The highest that any life has put aside. The time in µs is above all of them, should it be lost. */
static int read_highest(struct daemon *d, uint64_t *ret, struct err *e)
{
    auto_free char *text = NULL;
    int r = store_meta(d->store, META, &text, e);
    if (r < 0 || !text)
        return r;
    if (text_parse_u64(text, 0, INT64_MAX / 2, META, ret, NULL) < 0)
        *ret = (uint64_t)clock_now().wall_us;
    return 0;
}

void events_tick(struct daemon *d)
{
    struct events *ev = d->events;
    struct err e = ERR_INIT;
    uint64_t highest = 0;
    if (!ev->wanted || ev->begins || !commit_begin_write(d))
        return;
    int r = read_highest(d, &highest, &e);
    auto_free char *text = text_fmt("%" PRIu64, highest + ASIDE);
    if (r >= 0)
        r = store_set_meta(d->store, META, text, &e);
    if (r < 0) {
        log_line(LOG_ERROR, "events cannot be numbered: %s", e.text);
        commit_stall(d, &e); /* whoever listens is told so, and it is not tried without a pause */
        return;
    }
    ev->begins = highest + 1;
    ev->highest = highest + ASIDE;
}

/* ---- listeners ---- */

/* The first number is nobody's event: whoever knows an older one has missed something. */
static void begin(struct events *ev)
{
    ev->feed = feed_new(ev->begins);
    ev->begins = 0;
    ev->wanted = false;
}

static void forget(struct events *ev)
{
    feed_free(take_ptr(ev->feed));
    ev->begins = 0;
    (void)json_array_clear(ev->told); /* a list */
}

bool events_publish(struct daemon *d)
{
    struct events *ev = d->events;
    if (store_in_transaction(d->store) || !events_has_listeners(d))
        return false;
    bool news = ev->begins || json_array_size(ev->told);
    if (ev->begins)
        begin(ev);
    for (size_t i = 0; i < json_array_size(ev->told); i++)
        feed_add(ev->feed, json_incref(json_array_get(ev->told, i)));
    (void)json_array_clear(ev->told); /* a list */
    if (feed_last(ev->feed) >= ev->highest)
        forget(ev);
    return news;
}

void events_on_commit_failed(struct daemon *d)
{
    forget(d->events);
}

int events_op(void *ctx, uint64_t after, bool over, char **ret, size_t *ret_len, struct err *e)
{
    struct daemon *d = ctx;
    struct events *ev = d->events;
    if (!ev->feed) {
        ev->wanted = true;
        return commit_stalled_us(d) ? commit_write_error(d, e) : 0;
    }
    if (!over && !feed_has(ev->feed, after))
        return 0;
    *ret = feed_text(ev->feed, after, ret_len);
    return 1;
}
