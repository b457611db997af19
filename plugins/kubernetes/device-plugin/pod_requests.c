/* Sums a pod's resource requests. */
#include "kubernetes/device-plugin/pod_requests.h"

#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "kubernetes/transport/apiserver.h"
#include "base/parse/json_fields.h"

#define ROUNDING 1e-4 /* less than a millicore */

/* "2", "500m", "1k", "16Gi", "1e3" */
static double quantity(const json_t *value)
{
    static const char prefixes[] = "KMGTPE";
    char *unit;
    if (!json_is_string(value))
        return json_number_value(value);
    double n = strtod(json_string_value(value), &unit);
    if (!unit[0])
        return n;
    const char *prefix = strchr(prefixes, unit[0] == 'k' ? 'K' : unit[0]);
    if (!prefix)
        return unit[0] == 'm' ? n / 1000 : 0;
    for (const char *p = prefixes; p <= prefix; p++)
        n *= unit[1] == 'i' ? 1024 : 1000;
    return n;
}

static void add(json_t *sum, json_t *amounts)
{
    const char *name;
    json_t *amount;
    json_object_foreach(amounts, name, amount)
    {
        double total = quantity(json_object_get(sum, name)) + quantity(amount);
        (void)json_object_set_new(sum, name, json_real(total)); /* fails only if not finite */
    }
}

/* A missing request defaults to the limit. */
static void add_container(json_t *sum, const json_t *container)
{
    auto_json json_t *amounts = json_object();
    (void)json_object_update(amounts, apiserver_value(container, "resources.limits"));
    (void)json_object_update(amounts, apiserver_value(container, "resources.requests"));
    add(sum, amounts);
}

static void raise_to(json_t *peak, json_t *amounts)
{
    const char *name;
    json_t *amount;
    json_object_foreach(amounts, name, amount)
    {
        if (quantity(amount) > quantity(json_object_get(peak, name)))
            json_put(peak, name, json_incref(amount));
    }
}

json_t *pod_requests_of(const json_t *spec)
{
    auto_json json_t *running = json_object(), *own = json_object();
    json_t *peak = json_object(), *container;
    size_t i;
    json_array_foreach(json_object_get(spec, "initContainers"), i, container)
    {
        bool sidecar = text_same(apiserver_text(container, "restartPolicy"), "Always");
        auto_json json_t *sum = sidecar ? json_incref(running) : json_copy(running);
        add_container(sum, container);
        raise_to(peak, sum);
    }
    json_array_foreach(json_object_get(spec, "containers"), i, container)
    {
        add_container(running, container);
    }
    raise_to(peak, running);
    add(own, apiserver_value(spec, "resources.requests"));
    raise_to(peak, own); /* never less than the containers' sum */
    add(peak, json_object_get(spec, "overhead"));
    return peak;
}

bool pod_requests_fit(const json_t *requests, const json_t *node)
{
    const char *name;
    json_t *amount;
    json_object_foreach(apiserver_value(node, "status.allocatable"), name, amount)
    {
        if (!text_starts(name, "nvidia.com/") &&
            quantity(json_object_get(requests, name)) > quantity(amount) + ROUNDING)
            return false;
    }
    return true;
}

bool pod_is_unschedulable(const json_t *pod)
{
    json_t *condition;
    size_t i;
    if (json_array_size(apiserver_value(pod, "spec.schedulingGates")) ||
        apiserver_text(pod, "metadata.deletionTimestamp")[0] ||
        apiserver_text(pod, "status.nominatedNodeName")[0]) /* it has preempted other pods */
        return false;
    json_array_foreach(apiserver_value(pod, "status.conditions"), i, condition)
    {
        const char *reason = apiserver_text(condition, "reason"); /* optional */
        if (text_same(apiserver_text(condition, "type"), "PodScheduled"))
            return text_same(apiserver_text(condition, "status"), "False") &&
                   (!reason[0] || text_same(reason, "Unschedulable"));
    }
    return false;
}
