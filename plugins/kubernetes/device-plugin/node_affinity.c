/* Evaluates node selectors, node affinity and tolerations as the scheduler does. */
#include "kubernetes/device-plugin/node_affinity.h"

#include <stdlib.h>
#include <string.h>

#include "base/macros.h"
#include "base/text.h"
#include "kubernetes/transport/apiserver.h"
#include "base/parse/json_fields.h"

#define REQUIRED "requiredDuringSchedulingIgnoredDuringExecution"

/* ---- labels ---- */

/* `value` is NULL if the node lacks the label. */
static bool expression_matches(const json_t *expression, const char *value)
{
    const char *how = apiserver_text(expression, "operator");
    const json_t *values = json_object_get(expression, "values");
    const char *limit = json_string_value(json_array_get(values, 0));
    if (strcmp(how, "NotIn") == 0)
        return !value || !json_list_has_text(values, value);
    if (strcmp(how, "DoesNotExist") == 0)
        return !value;
    if (!value)
        return false;
    if (strcmp(how, "Gt") == 0)
        return limit && strtoll(value, NULL, 10) > strtoll(limit, NULL, 10);
    if (strcmp(how, "Lt") == 0)
        return limit && strtoll(value, NULL, 10) < strtoll(limit, NULL, 10);
    return strcmp(how, "Exists") == 0 || json_list_has_text(values, value);
}

static bool term_matches(const json_t *term, const json_t *labels, const json_t *node)
{
    const json_t *of_labels = json_object_get(term, "matchExpressions");
    /* metadata.name is the only field */
    const json_t *of_fields = json_object_get(term, "matchFields");
    json_t *one;
    size_t i;
    json_array_foreach(of_labels, i, one)
    {
        const json_t *label = json_object_get(labels, apiserver_text(one, "key"));
        if (!expression_matches(one, json_string_value(label)))
            return false;
    }
    json_array_foreach(of_fields, i, one)
    {
        if (!expression_matches(one, apiserver_text(node, "metadata.name")))
            return false;
    }
    return json_array_size(of_labels) || json_array_size(of_fields);
}

static bool is_selected(const json_t *spec, const json_t *node)
{
    const json_t *labels = apiserver_value(node, "metadata.labels");
    const json_t *terms =
        apiserver_value(spec, "affinity.nodeAffinity." REQUIRED ".nodeSelectorTerms");
    const char *key;
    json_t *value;
    json_object_foreach(json_object_get(spec, "nodeSelector"), key, value)
    {
        if (!json_equal(value, json_object_get(labels, key)))
            return false;
    }
    for (size_t i = 0; i < json_array_size(terms); i++)
        if (term_matches(json_array_get(terms, i), labels, node))
            return true;
    return !terms;
}

/* ---- taints ---- */

static bool covers(const json_t *toleration, const char *key, const char *value, const char *effect)
{
    const char *own = apiserver_text(toleration, "key");
    const char *only = apiserver_text(toleration, "effect");
    if ((own[0] && strcmp(own, key) != 0) || (only[0] && strcmp(only, effect) != 0))
        return false;
    return strcmp(apiserver_text(toleration, "operator"), "Exists") == 0 ||
           (own[0] && strcmp(apiserver_text(toleration, "value"), value) == 0);
}

static bool tolerates(const json_t *spec, const char *key, const char *value, const char *effect)
{
    const json_t *all = json_object_get(spec, "tolerations");
    for (size_t i = 0; i < json_array_size(all); i++)
        if (covers(json_array_get(all, i), key, value, effect))
            return true;
    return false;
}

bool node_affinity_matches(const json_t *spec, const json_t *node)
{
    json_t *taint;
    size_t i;
    json_array_foreach(apiserver_value(node, "spec.taints"), i, taint)
    {
        const char *effect = apiserver_text(taint, "effect");
        if (strcmp(effect, "PreferNoSchedule") != 0 &&
            !tolerates(spec, apiserver_text(taint, "key"), apiserver_text(taint, "value"), effect))
            return false;
    }
    if (json_is_true(apiserver_value(node, "spec.unschedulable")) && /* its taint is added later */
        !tolerates(spec, "node.kubernetes.io/unschedulable", "", "NoSchedule"))
        return false;
    return is_selected(spec, node);
}

json_t *node_affinity_extract(const json_t *spec)
{
    static const char *const parts[] = { "nodeSelector", "affinity", "tolerations" };
    json_t *kept = json_object();
    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        json_t *part = json_object_get(spec, parts[i]);
        if (part)
            json_put(kept, parts[i], json_incref(part));
    }
    return kept;
}
