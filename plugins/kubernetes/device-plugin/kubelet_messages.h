/*
 * kubelet_messages.h - the device plugin's protobuf messages to the kubelet. No I/O.
 *
 * Responses are built from in-memory state, because the kubelet admits no pod on the node while it
 * waits for one. No device is refused unless the settings require it, since the pod would fail
 * permanently.
 */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_KUBELET_MESSAGES_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_KUBELET_MESSAGES_H

#include <jansson.h>

#include "base/text.h"
#include "kubernetes/device-plugin/kubelet_device_list.h"

/* Each function appends the encoded message to `ret`. */

/* Register. */
void message_registration(const char *endpoint, const char *resource, struct text *ret);
/* GetDevicePluginOptions. */
void message_options(struct text *ret);
/* ListAndWatch: the devices of that resource. */
void message_list(const struct devices *d, const char *resource, struct text *ret);

/*
 * Allocate. Marks the devices as allocated. -EPROTO: the request is malformed. -EINVAL: it violates
 * failRequestsGreaterThanOne, or has MPS replicas of several GPUs. `cdi` is from
 * device_nodes_load, and may be NULL.
 */
int message_allocate(const void *request, size_t len, struct devices *d, const struct settings *s,
                     const json_t *cdi, int64_t now_us, struct text *ret, struct err *e);

/*
 * GetPreferredAllocation. Prefers slices on GPUs that are already in use, so that others stay free
 * (or on the least used GPUs, with `spread`), and whole GPUs on one NUMA node. Among equal slices,
 * it prefers the one that rules out the fewest placements, so that large slices stay possible.
 * -EPROTO.
 */
int message_preferred(const void *request, size_t len, const struct devices *d,
                      const struct settings *s, struct text *ret, struct err *e);

/* Parses the device IDs of a PreStartContainer request. -EPROTO. Free them with strv_free. */
int message_prestart_ids(const void *request, size_t len, char ***ret, struct err *e);

#endif
