/* Runs the requests of client/rpc/api_call.h in the event loop. */
#include "kubernetes/transport/divvyd_client.h"

#include <errno.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/net/unix_socket.h"
#include "base/parse/json_fields.h"
#include "base/paths.h"
#include "client/rpc/api_call.h"
#include "kubernetes/transport/apiserver.h"

struct divvyd_call {
    struct loop *loop;
    struct watch watch;
    struct timer timer;
    struct api_call call;
    divvyd_response_fn *callback;
    void *arg;
    struct err err; /* why the request could not be sent */
};

int divvyd_check_socket_path(const char *root, struct err *e)
{
    if (strlen(root) + strlen(PATH_DAEMON_SOCKET) <= UNIX_SOCKET_PATH_MAX)
        return 0;
    return err_set(e, -ENAMETOOLONG, "the root directory %.200s is too long for a socket path",
                   root);
}

void divvyd_call_cancel(struct divvyd_call *a)
{
    if (!a)
        return;
    loop_cancel_timer(a->loop, &a->timer);
    loop_unwatch(a->loop, &a->watch);
    api_call_done(&a->call);
    free(a);
}

static void finish(struct divvyd_call *a, int code, const char *text)
{
    loop_cancel_timer(a->loop, &a->timer);
    loop_unwatch(a->loop, &a->watch);
    a->callback(a->arg, code, text);
    divvyd_call_cancel(a);
}

static void on_timeout(void *arg)
{
    struct divvyd_call *a = arg;
    finish(a, a->err.code ? -EHOSTDOWN : -ETIMEDOUT,
           a->err.code ? a->err.text : "divvyd did not respond in time");
}

static int code_of(unsigned status)
{
    bool later = status == 503 || status == 429; /* 429: too many connections */
    return later ? -EAGAIN : status == 409 ? -EBUSY : -EREMOTEIO;
}

static void on_response(struct divvyd_call *a)
{
    if (a->call.response.head.status < 300) {
        finish(a, 0, a->call.response.body.buf);
        return;
    }
    auto_json json_t *j = json_loads(a->call.response.body.buf, 0, NULL);
    const char *why = apiserver_text(j, "error.message");
    finish(a, code_of(a->call.response.head.status),
           why[0] ? why : "divvyd rejected the request without a reason");
}

static void ready(void *arg, uint32_t events)
{
    struct divvyd_call *a = arg;
    struct err e = ERR_INIT;
    int r = api_call_exchange(&a->call, &e);
    if (r == HTTP_DONE)
        on_response(a);
    else if (r < 0)
        finish(a, -EHOSTDOWN, e.text);
    else if (events & EPOLLOUT && !(api_call_pollfd(&a->call).events & POLLOUT))
        loop_watch(a->loop, &a->watch, EPOLLIN);
}

struct divvyd_call *divvyd_call_start(struct loop *l, const char *root, const char *method,
                                      const char *path, const char *json, int64_t timeout_us,
                                      divvyd_response_fn *callback, void *arg)
{
    struct divvyd_call *a = mem_new(sizeof *a);
    *a = (struct divvyd_call){ .loop = l,
                               .watch = { .fd = -1, .ready = ready, .arg = a },
                               .timer = { .due = on_timeout, .arg = a },
                               .call = API_CALL_INIT,
                               .callback = callback,
                               .arg = arg };
    auto_free char *socket_path = text_fmt("%s" PATH_DAEMON_SOCKET, root);
    if (api_call_start(&a->call, socket_path, method, path, json, &a->err) < 0) {
        loop_after(l, &a->timer, 0); /* the callback always runs from the loop */
        return a;
    }
    a->watch.fd = a->call.fd;
    loop_watch(l, &a->watch, EPOLLIN | EPOLLOUT);
    loop_after(l, &a->timer, timeout_us);
    return a;
}
