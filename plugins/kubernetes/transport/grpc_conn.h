/*
 * grpc_conn.h - a connection and its calls. Inside grpc: grpc.c speaks HTTP/2 on it, and
 * grpc_socket.c makes it, as a server or to ask one question.
 *
 * What runs on a connection (`busy`) may end it: then whoever runs frees it.
 */
#ifndef DIVVY_KUBERNETES_TRANSPORT_GRPC_CONN_H
#define DIVVY_KUBERNETES_TRANSPORT_GRPC_CONN_H

#include <nghttp2/nghttp2.h>

#include "base/text.h"
#include "kubernetes/transport/grpc.h"

struct grpc_call {
    struct grpc_conn *conn;
    struct grpc_call *next;
    int32_t stream;
    char path[96];
    bool post, grpc; /* a request has to be both */
    struct text in;
    struct text out, later; /* being sent; the message after it */
    size_t sent;
    bool begun, answered;
    void (*gone)(void *arg);
    void *arg;
    int status; /* a client's: what the other side said; -1: nothing yet */
    struct text said;
};

struct grpc_conn {
    struct loop *loop;
    struct watch watch;
    nghttp2_session *session;
    struct grpc_server *server;        /* NULL: a client's, or nobody is to be told any more */
    struct grpc_client_call *question; /* a client's */
    struct grpc_call *calls;
    struct grpc_conn *next;
    struct text out;
    size_t sent;
    unsigned busy; /* its callbacks run */
    bool client, over;
};

struct grpc_server {
    struct loop *loop;
    struct watch watch;
    grpc_handler_fn *asked;
    void *arg;
    struct grpc_conn *conns;
};

struct grpc_client_call {
    struct loop *loop;
    struct grpc_conn *conn;
    struct timer timer;
    grpc_response_fn *told;
    void *arg;
};

/* A header for nghttp2. */
#define PAIR(name_, value_, len_)                                                                  \
    {                                                                                              \
        .name = (uint8_t *)(uintptr_t)(name_), .value = (uint8_t *)(uintptr_t)(value_),            \
        .namelen = strlen(name_), .valuelen = (len_)                                               \
    }

/* Takes the file. `server` NULL: a client's. Waits for nothing before conn_flush. */
struct grpc_conn *conn_new(struct loop *l, int fd, struct grpc_server *server);
/* Writes what there is. One that cannot be written to ends with its next event. */
void conn_flush(struct grpc_conn *conn);
/* Ends it; whoever keeps a call is told. */
void conn_drop(struct grpc_conn *conn);

struct grpc_call *call_new(struct grpc_conn *conn, int32_t stream);
/* The message with its prefix, in place of what `t` has. */
void call_set_message(struct text *t, const void *message, size_t len);
/* Gives a call's messages to nghttp2. */
ssize_t call_read(nghttp2_session *s, int32_t stream, uint8_t *buf, size_t room, uint32_t *flags,
                  nghttp2_data_source *source, void *user);

/* Sends the question on a connection that is there. Takes the file. */
struct grpc_client_call *grpc_client_call_new(struct loop *l, int fd, const struct grpc_request *r,
                                              grpc_response_fn *told, void *arg);
/* Tells who asked, once; the question is gone then, and its connection ends. */
void grpc_client_call_finish(struct grpc_client_call *q, enum grpc_status status, const char *text,
                             const void *message, size_t len);

#endif
