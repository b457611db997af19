/*
 * endpoint.h - the device plugin endpoint of one resource: socket, registration and device list.
 *
 * The kubelet never connects unprompted, and forgets all plugins when it restarts. One rule covers
 * that, a second instance, a broken stream and deleted sockets: whenever the ListAndWatch stream
 * ends, the socket is re-created and the resource registered again, with a back-off from 0.2 s to 5
 * s. A resource that NVIDIA's plugin offers on this node is not registered until that plugin's
 * socket is dead.
 */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_ENDPOINT_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_ENDPOINT_H

#include "base/text.h"
#include "kubernetes/transport/grpc.h"

struct endpoint;

/* Handles all calls except ListAndWatch and GetDevicePluginOptions. Gets the bare method name. */
typedef grpc_handler_fn endpoint_handler_fn;

/*
 * Serves `resource` in `dir`, the kubelet's device plugin directory, and registers at once. `asked`
 * handles the kubelet's requests. -ENAMETOOLONG: the socket's path is too long.
 */
int endpoint_new(struct loop *l, const char *dir, const char *resource, endpoint_handler_fn *asked,
                 void *arg, struct endpoint **ret, struct err *e);
/* Stops serving and removes the socket. Accepts NULL. */
void endpoint_free(struct endpoint *p);

const char *endpoint_resource(const struct endpoint *p);

/* True while the kubelet's ListAndWatch stream is open. */
bool endpoint_is_registered(const struct endpoint *p);

/* True if this endpoint waits because NVIDIA's plugin offers the resource. */
bool endpoint_is_served_by_nvidia(const struct endpoint *p);

/* Sets the encoded device list, and sends it if it has changed. */
void endpoint_set_device_list(struct endpoint *p, const struct text *list);

/* Registers again at once if the socket has vanished or the kubelet has restarted. */
void endpoint_check_registration(struct endpoint *p);

#endif
