/*
 * grpc.h - minimal gRPC server and client on Unix sockets, for kubelet plugins.
 *
 * A server receives complete requests and responds to each, at once or later, with one message or a
 * stream. A client makes one unary call per connection. Messages are opaque bytes. Everything runs
 * in one event loop, and nothing blocks.
 *
 *     static void handle(void *arg, struct grpc_call *c, const char *path, const void *m, size_t n)
 *     {
 *         if (strcmp(path, "/v1beta1.DevicePlugin/Allocate") == 0)
 *             grpc_respond(c, response, len);
 *         else
 *             grpc_fail(c, GRPC_UNIMPLEMENTED, "unknown method");
 *     }
 *     grpc_serve(loop, "/run/x.sock", handle, arg, &server, e);
 *
 * Each call gets one response, or a stream that lasts until the call ends. If the peer cancels a
 * call, its grpc_on_cancel callback runs and the call is freed. A blocked stream keeps only the
 * latest message, not a queue.
 */
#ifndef DIVVY_KUBERNETES_TRANSPORT_GRPC_H
#define DIVVY_KUBERNETES_TRANSPORT_GRPC_H

#include <stddef.h>

#include "kubernetes/transport/loop.h"

#define GRPC_MESSAGE_MAX (4u * 1024u * 1024u) /* bytes; the limit of the kubelet's gRPC library */

enum grpc_status {
    GRPC_OK = 0,
    GRPC_UNKNOWN = 2,
    GRPC_INVALID = 3,
    GRPC_DEADLINE = 4,
    GRPC_UNIMPLEMENTED = 12,
    GRPC_INTERNAL = 13,
    GRPC_UNAVAILABLE = 14,
};

struct grpc_call;
struct grpc_server;
struct grpc_client_call;

/* ---- server ---- */

/* Handles a request. `path` and `message` are valid only during the callback. */
typedef void grpc_handler_fn(void *arg, struct grpc_call *c, const char *path, const void *message,
                             size_t len);

/*
 * Listens at `path`, which must not exist. Fails with -EADDRINUSE, -ENAMETOOLONG or another socket
 * error.
 */
int grpc_serve(struct loop *l, const char *path, grpc_handler_fn *asked, void *arg,
               struct grpc_server **ret, struct err *e);
/* Closes all connections and runs the cancel callbacks. Leaves the socket file. Accepts NULL. */
void grpc_server_close(struct grpc_server *s);
/* True if a client is connected. Accepts NULL. */
bool grpc_server_is_used(const struct grpc_server *s);

/* These send as much as the peer accepts now, and the rest later. The first two end the call. */
void grpc_respond(struct grpc_call *c, const void *message, size_t len);
void grpc_fail(struct grpc_call *c, enum grpc_status status, const char *text);
void grpc_stream(struct grpc_call *c, const void *message, size_t len);

/* Sets the callback for a call that ends before its response. NULL removes it. */
void grpc_on_cancel(struct grpc_call *c, void (*gone)(void *arg), void *arg);

/* ---- client ---- */

/* With GRPC_OK, `message` is the response. Otherwise there is none, and `text` says why. */
typedef void grpc_response_fn(void *arg, enum grpc_status status, const char *text,
                              const void *message, size_t len);

struct grpc_request {
    const char *socket, *path;
    const void *message;
    size_t len;
    int64_t timeout_us;
};

/*
 * Starts a unary call. `callback` is called exactly once from the loop, within `timeout_us`; the
 * call is freed then. If the connection fails, returns a negative errno and never calls `callback`.
 */
int grpc_client_call_start(struct loop *l, const struct grpc_request *r, grpc_response_fn *callback,
                           void *arg, struct grpc_client_call **ret, struct err *e);
/* Cancels a call without a callback. Accepts NULL. */
void grpc_client_call_cancel(struct grpc_client_call *q);

#endif
