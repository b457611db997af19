/* Long-polls divvyd's events and fetches the inventory after each poll. */
#include "kubernetes/transport/inventory_watch.h"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/log.h"
#include "base/parse/json_fields.h"
#include "base/text.h"
#include "kubernetes/transport/divvyd_client.h"
#include "kubernetes/transport/log_once.h"

#define LISTEN_MS "5000" /* changes without an event are noticed after this long */
#define RESPONSE_US (20 * CLOCK_SECOND)
#define AGAIN_US CLOCK_SECOND

struct inventory_watch {
    struct loop *loop;
    const char *root;
    inventory_watch_fn *seen;
    void *arg;
    struct divvyd_call *asking;
    struct timer again;
    json_int_t after;  /* the ID of the last event */
    char trouble[256]; /* the last error logged */
};

static void poll_events(void *arg);

static void trouble(struct inventory_watch *k, const char *why)
{
    if (log_once_is_new(k->trouble, sizeof k->trouble, why))
        log_line(LOG_WARN, "%s; Kubernetes sees no GPU changes until divvyd responds", why);
    k->after = 0; /* so that the inventory is fetched again */
    loop_after(k->loop, &k->again, AGAIN_US);
}

static void on_inventory(void *arg, int code, const char *text)
{
    struct inventory_watch *k = arg;
    k->asking = NULL;
    if (code < 0) {
        trouble(k, text);
        return;
    }
    if (k->trouble[0])
        log_line(LOG_NOTE, "divvyd is reachable again");
    k->trouble[0] = '\0';
    poll_events(k);
    k->seen(k->arg, text);
}

/* Fetches the inventory after every poll, whether or not there was an event. */
static void on_events(void *arg, int code, const char *text)
{
    struct inventory_watch *k = arg;
    k->asking = NULL;
    auto_json json_t *j = code < 0 ? NULL : json_loads(text, 0, NULL);
    const json_t *last = json_object_get(j, "last");
    if (!json_is_integer(last)) {
        trouble(k, code < 0 ? text : "divvyd's response has no event list");
        return;
    }
    k->after = json_integer_value(last);
    k->asking = divvyd_call_start(k->loop, k->root, "GET", "/v1/inventory", NULL, RESPONSE_US,
                                  on_inventory, k);
}

static void poll_events(void *arg)
{
    struct inventory_watch *k = arg;
    auto_free char *path =
        text_fmt("/v1/events?after=%" JSON_INTEGER_FORMAT "&timeout_ms=" LISTEN_MS, k->after);
    k->asking =
        divvyd_call_start(k->loop, k->root, "GET", path, NULL, 2 * RESPONSE_US, on_events, k);
}

struct inventory_watch *inventory_watch_new(struct loop *l, const char *root,
                                            inventory_watch_fn *seen, void *arg)
{
    struct inventory_watch *k = mem_new(sizeof *k);
    *k = (struct inventory_watch){ .loop = l, .root = root, .seen = seen, .arg = arg };
    k->again = (struct timer){ .due = poll_events, .arg = k };
    poll_events(k);
    return k;
}

void inventory_watch_free(struct inventory_watch *k)
{
    if (!k)
        return;
    loop_cancel_timer(k->loop, &k->again);
    divvyd_call_cancel(k->asking);
    free(k);
}
