#include "core/metrics/service_metrics.h"

#include <math.h>

#include "base/cleanup.h"
#include "base/macros.h"
#include "core/metrics/prometheus.h"

/* ---- one value for each service; NAN omits the series ---- */

static double wanted(const struct service_view *v)
{
    return v->wanted;
}

static double ready(const struct service_view *v)
{
    return v->ready;
}

static double failing(const struct service_view *v)
{
    return v->endpoint.listening ? (double)service_view_count_failing(v) : NAN;
}

static double ready_gpus(const struct service_view *v)
{
    uint64_t gpus = 0;
    for (const struct replica_view *r = v->replicas; r < v->replicas + v->count; r++)
        for (size_t i = 0; r->state == REPLICA_READY && i < r->placement.count; i++)
            gpus |= UINT64_C(1) << r->placement.items[i].ordinal % 64;
    return __builtin_popcountll(gpus);
}

static double consecutive_failures(const struct service_view *v)
{
    uint32_t most = 0;
    for (size_t i = 0; i < v->count; i++)
        most = v->replicas[i].failures > most ? v->replicas[i].failures : most;
    return most;
}

static double restarts(const struct service_view *v)
{
    return (double)v->restarts;
}

static double load_seconds(const struct service_view *v)
{
    int64_t most_us = 0;
    for (size_t i = 0; i < v->count; i++)
        most_us = v->replicas[i].load_us > most_us ? v->replicas[i].load_us : most_us;
    return most_us ? (double)most_us / CLOCK_SECOND : NAN;
}

static double update_stalled(const struct service_view *v)
{
    return v->update_stalled;
}

static double endpoint_up(const struct service_view *v)
{
    bool expected = v->state != SERVICE_STOPPED && v->state != SERVICE_REMOVING;
    return v->endpoint.port && expected ? (double)v->endpoint.listening : NAN;
}

static double held_requests(const struct service_view *v)
{
    return v->endpoint.listening ? (double)v->endpoint.held : NAN;
}

static double open_requests(const struct service_view *v)
{
    double open = 0;
    for (size_t i = 0; i < v->count; i++)
        open += v->replicas[i].open;
    return v->endpoint.listening ? v->endpoint.open : open;
}

static const struct family {
    const char *name, *help;
    double (*value)(const struct service_view *v);
    enum metrics_type type;
} families[] = {
    { "divvy_service_replicas_wanted", "Replicas that the service should have when it is awake.",
      wanted },
    { "divvy_service_replicas_ready", "Replicas that get requests.", ready },
    { "divvy_service_replicas_failing",
      "Ready replicas whose last requests at the endpoint failed.", failing },
    { "divvy_service_ready_gpus", "Physical GPUs on which the service has a ready replica.",
      ready_gpus },
    { "divvy_service_consecutive_failures", "The most failures in a row of any one replica.",
      consecutive_failures },
    { "divvy_service_restarts_total", "Replicas that failed since the service was created.",
      restarts, METRICS_COUNTER },
    { "divvy_service_load_seconds", "The longest time that a current replica took to become ready.",
      load_seconds },
    { "divvy_service_update_stalled",
      "1 if a rolling update has stopped because the new version failed, otherwise 0.",
      update_stalled },
    { "divvy_service_endpoint_up", "1 if the built-in endpoint is listening, otherwise 0.",
      endpoint_up },
    { "divvy_service_open_requests", "Requests that replicas are serving.", open_requests },
    { "divvy_service_held_requests",
      "Requests that the endpoint holds until a replica is ready or has room.", held_requests },
};

static void add_family(struct metrics *m, const struct family *f,
                       const struct service_view *services, size_t count)
{
    metrics_family(m, f->name, f->type, f->help);
    for (const struct service_view *v = services; v < services + count; v++) {
        AUTO(text) struct text labels = TEXT_INIT;
        double value = f->value(v);
        metrics_label(&labels, "service", v->name);
        if (!isnan(value))
            metrics_row(m, labels.buf, value);
    }
}

/* ---- series with further labels ---- */

static void add_info(struct metrics *m, const struct service_view *v)
{
    AUTO(text) struct text labels = TEXT_INIT;
    metrics_label(&labels, "service", v->name);
    metrics_label(&labels, "user", v->user);
    metrics_label(&labels, "account", v->account);
    metrics_label_u64(&labels, "version", v->version);
    metrics_row_u64(m, labels.buf, 1);
}

static void add_state_row(struct metrics *m, const struct service_view *v, const char *state,
                          uint64_t value)
{
    AUTO(text) struct text labels = TEXT_INIT;
    metrics_label(&labels, "service", v->name);
    metrics_label(&labels, "state", state);
    metrics_row_u64(m, labels.buf, value);
}

static void add_service_states(struct metrics *m, const struct service_view *v)
{
    for (enum service_state s = 0; s < SERVICE_UNKNOWN; s++)
        add_state_row(m, v, service_state_name(s), v->state == s);
}

static void add_replica_states(struct metrics *m, const struct service_view *v)
{
    for (enum replica_state s = 0; s < REPLICA_UNKNOWN; s++) {
        uint64_t n = 0;
        for (size_t i = 0; i < v->count; i++)
            n += v->replicas[i].state == s;
        add_state_row(m, v, replica_state_name(s), n);
    }
}

void service_metrics(const struct service_view *services, size_t count, struct text *page)
{
    struct metrics m = { .page = page };
    if (!count)
        return;
    metrics_family(&m, "divvy_service_info", METRICS_GAUGE, "One series for each service.");
    for (size_t i = 0; i < count; i++)
        add_info(&m, &services[i]);
    metrics_family(&m, "divvy_service_state", METRICS_GAUGE,
                   "1 for the state that the service is in, and 0 for the others.");
    for (size_t i = 0; i < count; i++)
        add_service_states(&m, &services[i]);
    metrics_family(&m, "divvy_service_replicas", METRICS_GAUGE, "Replicas in each state.");
    for (size_t i = 0; i < count; i++)
        add_replica_states(&m, &services[i]);
    for (size_t i = 0; i < ARRAY_LEN(families); i++)
        add_family(&m, &families[i], services, count);
}
