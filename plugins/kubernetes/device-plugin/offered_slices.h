/*
 * offered_slices.h - what this node would offer a slice as, before it is created. No I/O.
 *
 * The settings give a slice its resource name and its replicas. If a pod requests another name, no
 * slice is created for it, and it gets an event instead:
 *
 *     auto_free char *message = offered_slices_explain(&settings, "n1", &demand);
 *     if (message)
 *         event = offered_slices_event("n1", "ml/train", uid, message, &path);
 */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_OFFERED_SLICES_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_OFFERED_SLICES_H

#include <jansson.h>

#include "kubernetes/device-plugin/pod_mig_plan.h"
#include "kubernetes/device-plugin/settings.h"

/* Converts a demand to slices. With time-slicing, pods request replicas, and one slice has several. */
struct demand offered_slices_needed(const struct settings *s, struct demand d);

/*
 * Explains the first profile that is not offered under the requested name. NULL: all are. The
 * caller frees.
 */
char *offered_slices_explain(const struct settings *s, const char *node, const struct demand *d);

/*
 * Returns the event with that message, and the path to which it is posted; the caller frees both.
 * Its name is fixed, so all nodes together create one. `pod_name` is "NAMESPACE/NAME".
 */
json_t *offered_slices_event(const char *node, const char *pod_name, const char *pod_uid,
                             const char *message, char **ret_path);

#endif
