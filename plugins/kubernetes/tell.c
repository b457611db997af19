/*
 * divvyd is told what the kubelet may give to a pod at any moment: that is not cut away, and what has
 * to go is asked for first.
 */
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/log.h"
#include "kubernetes/shares.h"
#include "kubernetes/once.h"
#include "kubernetes/state.h"
#include "model/fields.h"

#define COUNTS_MS "30000" /* without another word from here */
#define AGAIN_US (10 * CLOCK_SECOND)
#define ANSWER_US (20 * CLOCK_SECOND)

/* What leaves is offered until the kubelet and the scheduler know. */
static bool is_offered(const struct plugin *p, const struct device *x)
{
    return x->resource[0] && !x->gone &&
           (x->healthy || x->given_us || (p->numbers.busy && x->leaves) ||
            pods_find(&p->pods, x->id));
}

static void add_warning(struct text *t, const struct plugin *p)
{
    const char *why = p->api ? p->numbers.trouble : "no access to the API server";
    if (!why[0] || p->telling.no_warnings)
        return;
    auto_json json_t *warning =
        json_sprintf("divvy-device-plugin cannot inform the Kubernetes scheduler (%s). Pods that "
                     "are scheduled during the change can fail with UnexpectedAdmissionError. "
                     "Check the plugin's --kubeconfig and --node, or cordon the node first",
                     why);
    auto_free char *json = json_dumps(warning, JSON_ENCODE_ANY);
    if (json)
        text_addf(t, ",\"warning\":%s", json);
}

static char *offer(const struct plugin *p)
{
    char id[DEVICE_ID_SIZE];
    AUTO(text) struct text t = TEXT_INIT;
    text_add(&t, "{\"kind\":\"kubernetes\",\"for_ms\":" COUNTS_MS ",\"parts\":[");
    size_t begin = t.len;
    for (size_t i = 0; i < p->devices.count; i++) {
        shares_card(p->devices.list[i].id, id); /* a UUID of divvyd: nothing to escape */
        if (!is_offered(p, &p->devices.list[i]) || strstr(t.buf, id)) /* a card has many shares */
            continue;
        text_addf(&t, "%s\"%s\"", t.len > begin ? "," : "", id);
        if (p->devices.list[i].share)
            text_addf(&t, ",\"%s" SHARES_NUMBER "\"", id);
    }
    text_add(&t, "]");
    add_warning(&t, p);
    text_add(&t, "}");
    return text_take(&t);
}

static void told(void *arg, int code, const char *text)
{
    struct plugin *p = arg;
    struct telling *t = &p->telling;
    t->asking = NULL;
    if (code == 0) {
        t->trouble[0] = '\0';
        tell_divvyd(p); /* it may be another one by now */
        return;
    }
    if (code == -EREMOTEIO && !t->no_warnings && strstr(text, "warning")) {
        t->no_warnings = true;
        tell_divvyd(p);
        return;
    }
    if (once_new(t->trouble, sizeof t->trouble, text))
        log_line(LOG_WARN, "divvyd is not told what Kubernetes may give out: %s", text);
    free(take_ptr(t->offer)); /* with the next look at the cards */
}

void tell_divvyd(struct plugin *p)
{
    struct telling *t = &p->telling;
    int64_t now_us = clock_now().boot_us;
    auto_free char *now = offer(p);
    if (t->asking || !p->devices.taken_us ||
        (t->offer && strcmp(t->offer, now) == 0 && now_us - t->since_us < AGAIN_US))
        return;
    free(t->offer);
    t->offer = take_ptr(now);
    t->since_us = now_us;
    t->asking =
        ask_divvyd(p->loop, p->settings.root, "POST", "/v1/offers", t->offer, ANSWER_US, told, p);
}

void tell_end(struct plugin *p)
{
    ask_drop(p->telling.asking);
    free(p->telling.offer);
}
