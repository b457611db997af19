/*
 * grpc.h - gRPC on unix sockets, as much as a plugin of the kubelet needs.
 *
 * A server gets whole requests and answers each at once or later, with one message or a
 * stream of them. A client asks one question. Messages are bytes: what they mean is
 * elsewhere. Nothing here blocks; all of it runs in one loop.
 *
 *     static void asked(void *arg, struct grpc_call *c, const char *path, const void *m, size_t n)
 *     {
 *         if (strcmp(path, "/v1beta1.DevicePlugin/Allocate") == 0)
 *             grpc_respond(c, answer, len);
 *         else
 *             grpc_fail(c, GRPC_UNIMPLEMENTED, "there is no such call");
 *     }
 *     grpc_serve(loop, "/run/x.sock", asked, arg, &server, e);
 *
 * Invariants. Each call is answered once, or streamed to until its end; a call that the
 * other side gave up is told to whoever keeps it (grpc_on_cancel), and is gone then. A stream
 * that cannot be written to gets the latest message later, not a queue of them.
 */
#ifndef DIVVY_KUBERNETES_TRANSPORT_GRPC_H
#define DIVVY_KUBERNETES_TRANSPORT_GRPC_H

#include <stddef.h>

#include "kubernetes/transport/loop.h"

#define GRPC_MESSAGE_MAX (4u * 1024u * 1024u) /* as the kubelet's own library has it */

enum grpc_status {
    GRPC_OK = 0,
    GRPC_UNKNOWN = 2,
    GRPC_INVALID = 3,
    GRPC_DEADLINE = 4,
    GRPC_EXHAUSTED = 8,
    GRPC_UNIMPLEMENTED = 12,
    GRPC_INTERNAL = 13,
    GRPC_UNAVAILABLE = 14,
};

struct grpc_call;
struct grpc_server;
struct grpc_client_call;

/* ---- server ---- */

/* `path` and the message are there for the time of the call. */
typedef void grpc_handler_fn(void *arg, struct grpc_call *c, const char *path, const void *message,
                             size_t len);

/*
 * Listens at `path`, where nothing may be yet. -EADDRINUSE and others; -ENAMETOOLONG beyond what
 * a socket can have.
 */
int grpc_serve(struct loop *l, const char *path, grpc_handler_fn *asked, void *arg,
               struct grpc_server **ret, struct err *e);
/* Ends all its connections, and tells whoever keeps a call. Leaves the file. NULL is fine. */
void grpc_server_close(struct grpc_server *s);
/* Is anybody connected? NULL: nobody. */
bool grpc_server_is_used(const struct grpc_server *s);

/* All three send at once what the other side takes. The call is gone after the first two. */
void grpc_respond(struct grpc_call *c, const void *message, size_t len);
void grpc_fail(struct grpc_call *c, enum grpc_status status, const char *text);
void grpc_stream(struct grpc_call *c, const void *message, size_t len);

/* `gone` is called when the call ends before it was answered. NULL: nobody is told. */
void grpc_on_cancel(struct grpc_call *c, void (*gone)(void *arg), void *arg);

/* ---- client ---- */

/* `status` GRPC_OK: the message; else `text` says why, and there is none. */
typedef void grpc_response_fn(void *arg, enum grpc_status status, const char *text,
                              const void *message, size_t len);

struct grpc_request {
    const char *socket, *path;
    const void *message;
    size_t len;
    int64_t timeout_us;
};

/*
 * Asks whoever listens at the socket. `told` is called exactly once, later, after `timeout_us` at
 * the latest; the question is gone then. Negative: nobody listens there, and it is not called.
 */
int grpc_client_call_start(struct loop *l, const struct grpc_request *r, grpc_response_fn *told,
                           void *arg, struct grpc_client_call **ret, struct err *e);
/* Gives it up; nobody is told. NULL is fine. */
void grpc_client_call_cancel(struct grpc_client_call *q);

#endif
