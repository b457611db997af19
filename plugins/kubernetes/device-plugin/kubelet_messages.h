/*
 * kubelet_messages.h - what the plugin says to the kubelet, as bytes. Pure.
 *
 * Answers come from what is in memory: the kubelet holds up every pod of the node until it has
 * them. None refuses a device unless the settings say so: the pod would fail for good.
 */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_KUBELET_MESSAGES_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_KUBELET_MESSAGES_H

#include <jansson.h>

#include "base/text.h"
#include "kubernetes/device-plugin/devices.h"

/* All add the message to `ret`. */

/* Register. */
void message_registration(const char *endpoint, const char *resource, struct text *ret);
/* GetDevicePluginOptions. */
void message_options(struct text *ret);
/* ListAndWatch: the devices of that resource. */
void message_list(const struct devices *d, const char *resource, struct text *ret);

/*
 * Allocate. Marks the devices as given. -EPROTO: the request cannot be read. -EINVAL: it
 * violates failRequestsGreaterThanOne. `cdi` is from device_nodes_load, and may be NULL.
 */
int message_allocate(const void *request, size_t len, struct devices *d, const struct settings *s,
                     const json_t *cdi, int64_t now_us, struct text *ret, struct err *e);

/*
 * GetPreferredAllocation. Slices of cards that are in use already, so that others stay whole for
 * what comes, or of the least used, if the settings say so; whole cards of one NUMA node. -EPROTO.
 */
int message_preferred(const void *request, size_t len, const struct devices *d,
                      const struct settings *s, struct text *ret, struct err *e);

/* PreStartContainer asks for these. -EPROTO. Caller ends the list with device_ids_free. */
int message_prestart_ids(const void *request, size_t len, char ***ret, struct err *e);
void device_ids_free(char **ids); /* NULL is fine */

#endif
