#include "kubernetes/transport/inventory_watch.h"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/log.h"
#include "base/text.h"
#include "kubernetes/transport/divvyd_client.h"
#include "kubernetes/transport/log_once.h"
#include "libdivvy/divvy.h"

#define LISTEN_MS "5000" /* what brings no event is seen after so long */
#define ANSWER_US (20 * CLOCK_SECOND)
#define AGAIN_US CLOCK_SECOND

struct inventory_watch {
    struct loop *loop;
    const char *root;
    inventory_watch_fn *seen;
    void *arg;
    struct divvyd_call *asking;
    struct timer again;
    char after[24];    /* the last event */
    char trouble[256]; /* told already */
};

static void listen(void *arg);

static void trouble(struct inventory_watch *k, const char *why)
{
    if (log_once_is_new(k->trouble, sizeof k->trouble, why))
        log_line(LOG_WARN, "%s; until it answers, Kubernetes sees no changes", why);
    text_fit(k->after, sizeof k->after, "0"); /* it is looked at again */
    loop_after(k->loop, &k->again, AGAIN_US);
}

static void looked(void *arg, int code, const char *text)
{
    struct inventory_watch *k = arg;
    k->asking = NULL;
    if (code < 0) {
        trouble(k, text);
        return;
    }
    if (k->trouble[0])
        log_line(LOG_NOTE, "divvyd answers again");
    k->trouble[0] = '\0';
    listen(k);
    k->seen(k->arg, text);
}

/* After each answer the cards are looked at, whether there was an event or not. */
static void heard(void *arg, int code, const char *text)
{
    struct inventory_watch *k = arg;
    k->asking = NULL;
    if (code < 0 || divvy_value(text, "last", k->after, sizeof k->after) < 0)
        trouble(k, code < 0 ? text : "divvyd's answer has no events");
    else
        k->asking =
            divvyd_call_start(k->loop, k->root, "GET", "/v1/inventory", NULL, ANSWER_US, looked, k);
}

static void listen(void *arg)
{
    struct inventory_watch *k = arg;
    auto_free char *path = text_fmt("/v1/events?after=%s&timeout_ms=" LISTEN_MS, k->after);
    k->asking = divvyd_call_start(k->loop, k->root, "GET", path, NULL, 2 * ANSWER_US, heard, k);
}

struct inventory_watch *inventory_watch_new(struct loop *l, const char *root,
                                            inventory_watch_fn *seen, void *arg)
{
    struct inventory_watch *k = mem_new(sizeof *k);
    *k = (struct inventory_watch){ .loop = l, .root = root, .seen = seen, .arg = arg };
    k->again = (struct timer){ .due = listen, .arg = k };
    text_fit(k->after, sizeof k->after, "0");
    listen(k);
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
