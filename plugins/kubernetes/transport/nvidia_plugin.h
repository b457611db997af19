/*
 * nvidia_plugin.h - NVIDIA's device plugin on this node: does it offer something here?
 *
 * It has a socket in the kubelet's folder for each resource. Of one that was killed nobody listens. No
 * card may be given out twice, so what it offers is left to it until it has gone.
 */
#ifndef DIVVY_KUBERNETES_TRANSPORT_NVIDIA_PLUGIN_H
#define DIVVY_KUBERNETES_TRANSPORT_NVIDIA_PLUGIN_H

#include <stdbool.h>

/* `folder` is the kubelet's for device plugins; `name` "mig-1g.10gb" without a domain; NULL: anything. */
bool nvidia_plugin_offers(const char *dir, const char *name);

#endif
