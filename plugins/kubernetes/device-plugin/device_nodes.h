/* device_nodes.h - the device nodes of a container, for --pass-device-specs without CDI. */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_DEVICE_NODES_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_DEVICE_NODES_H

#include <jansson.h>

#include "kubernetes/device-plugin/settings.h"

#define CDI_FILE "/run/cdi/divvy.json"

/* divvyd's CDI specification; NULL: the settings do not need it, or (logged) it is unreadable. */
json_t *device_nodes_load(const struct settings *s);

/*
 * Adds the control nodes and those of one device to the object `ret`: container path to host path.
 */
void device_nodes_add(const json_t *cdi, const char *uuid, json_t *ret);

#endif
