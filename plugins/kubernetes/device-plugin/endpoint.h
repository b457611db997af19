/*
 * endpoint.h - one resource at the kubelet: its socket, its registration, its list.
 *
 * The kubelet never connects by itself and forgets all plugins when it restarts. One rule
 * covers that, a second instance, a broken stream and sockets that were wiped: whenever the
 * list's stream ends, the socket is made again and the resource registered, after 0.2 s and
 * then at growing distances up to 5 s. A resource that NVIDIA's plugin offers on this node is
 * left to it, until its socket is dead.
 */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_ENDPOINT_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_ENDPOINT_H

#include "base/text.h"
#include "kubernetes/transport/grpc.h"

struct endpoint;

/* Who answers: all calls but the stream of the list. */
typedef grpc_handler_fn endpoint_handler_fn;

/*
 * Serves `resource` in `folder`, the kubelet's for device plugins, and registers at once. `asked` is
 * called for what the kubelet asks of it. -ENAMETOOLONG: the folder's path.
 */
int endpoint_new(struct loop *l, const char *dir, const char *resource, endpoint_handler_fn *asked,
                 void *arg, struct endpoint **ret, struct err *e);
/* Ends it and removes its socket. NULL is fine. */
void endpoint_free(struct endpoint *p);

const char *endpoint_resource(const struct endpoint *p);

/* Has the kubelet its list? */
bool endpoint_is_registered(const struct endpoint *p);

/* Does NVIDIA's plugin offer it, so that this one waits? */
bool endpoint_is_served_by_nvidia(const struct endpoint *p);

/* The list as the kubelet shall know it from now on. Sent only if it is another one. */
void endpoint_set_device_list(struct endpoint *p, const struct text *list);

/* Registers at once where its socket has vanished, or the kubelet is another one since. */
void endpoint_check_registration(struct endpoint *p);

#endif
