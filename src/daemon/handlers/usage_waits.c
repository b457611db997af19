/* The summary of a period, and the waiting times of a usage report. The history worker computes them. */
#include "daemon/handlers/internal.h"

#include <errno.h>
#include <stdlib.h>

#include "core/efficiency/job_summary.h"
#include "daemon/handlers/history_worker.h"

struct waiting_report {
    struct daemon *daemon;
    struct api_request *request;
    struct ledger ledger;
};

static json_t *report_with_waits(struct ledger *l, json_t *summary)
{
    const char *key;
    json_t *line,
        *lines = json_object_get(summary, l->by == LEDGER_BY_ACCOUNT ? "accounts" : "users");
    json_object_foreach(lines, key, line)
    {
        struct wait_times waits = job_summary_waits(line);
        if (!waits.jobs)
            continue;
        /* Jobs without a GPU have waited, but are not in the ledger. */
        ledger_add_usage(l, key, &(struct usage_totals){ .parts = 0 });
        ((struct ledger_line *)map_get_name(&l->by_key, key))->waits = waits;
    }
    ledger_sort(l);
    return ledger_to_json(l);
}

static void on_summary(void *arg, json_t *reply, const struct err *e)
{
    struct waiting_report *w = arg;
    struct deferred_reply o = { .request = w->request, .kind = DEFERRED_JSON };
    if (reply) {
        json_t *summary = json_object_get(reply, "page");
        o.json = w->ledger.waits ? report_with_waits(&w->ledger, summary) : json_incref(summary);
        commit_defer_reply(w->daemon, &o);
    } else if (e->code == -ESHUTDOWN) {
        api_respond_error(w->request, e); /* there is no further loop iteration */
    } else {
        commit_defer_error(w->daemon, w->request, e);
    }
    ledger_done(&w->ledger);
    free(w);
}

void usage_waits_op(void *ctx, struct api_request *req, struct ledger *take)
{
    struct waiting_report *w = mem_new(sizeof *w);
    *w = (struct waiting_report){ .daemon = ctx, .request = req, .ledger = *take };
    *take = (struct ledger)LEDGER_INIT;
    history_worker_send(ctx, history_request_summary(&w->ledger, NULL, INT64_MAX), on_summary, w);
}

void usage_summary_op(void *ctx, struct api_request *req, const struct ledger *period)
{
    struct waiting_report *w = mem_new(sizeof *w);
    *w = (struct waiting_report){ .daemon = ctx, .request = req };
    history_worker_send(
        ctx, history_request_summary(period, gpus_current_inventory(ctx), clock_now().wall_us),
        on_summary, w);
}
