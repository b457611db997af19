/* Fuzzes gRPC on the kubelet's sockets: 's' followed by calls, or 'c' followed by a response. */
#include <assert.h>
#include <string.h>
#include <sys/socket.h>

#include "base/cleanup.h"
#include "base/strv.h"
#include "fuzz.h"
#include "kubernetes/transport/grpc_internal.h"
#include "kubernetes/device-plugin/kubelet_messages.h"

#define KEPT_MAX 8u

struct far {
    struct loop loop;
    struct grpc_server server;
    struct grpc_call *kept[KEPT_MAX]; /* pending PreStartContainer calls */
    struct devices devices;
    unsigned told; /* number of times the client's callback ran */
};

/* ---- server, responding like the plugin ---- */

static void gone(void *arg)
{
    struct grpc_call **kept = arg;
    assert(*kept);
    *kept = NULL;
}

static void keep(struct far *f, struct grpc_call *c)
{
    size_t i = 0;
    while (i < KEPT_MAX && f->kept[i])
        i++;
    if (i == KEPT_MAX) {
        grpc_fail(c, GRPC_UNAVAILABLE, "100 % of them wait\n");
        return;
    }
    f->kept[i] = c;
    grpc_on_cancel(c, gone, &f->kept[i]);
}

static void asked(void *arg, struct grpc_call *c, const char *path, const void *message, size_t len)
{
    static char prefix[] = "cdi.k8s.io/";
    const struct settings s = { .lists = LIST_CDI_CRI | LIST_ENVVAR, .cdi_prefix = prefix };
    struct far *f = arg;
    struct err e = ERR_INIT;
    AUTO(text) struct text answer = TEXT_INIT;
    char **ids = NULL;
    int r = 0;
    assert(strlen(path) < sizeof c->path && len <= GRPC_MESSAGE_MAX);
    if (strstr(path, "/Allocate")) {
        r = message_allocate(message, len, &f->devices, &s, NULL, 1, &answer, &e);
    } else if (strstr(path, "/GetPreferredAllocation")) {
        r = message_preferred(message, len, &f->devices, &s, &answer, &e);
    } else if (strstr(path, "/PreStartContainer")) {
        r = message_prestart_ids(message, len, &ids, &e);
        strv_free(ids);
        if (r == 0) {
            keep(f, c);
            return;
        }
    } else if (strstr(path, "/ListAndWatch")) {
        grpc_stream(c, "list", 4);
        grpc_stream(c, "newer list", 10);
        return;
    } else { /* let the waiting containers start */
        for (size_t i = 0; i < KEPT_MAX; i++) {
            struct grpc_call *waits = take_ptr(f->kept[i]);
            if (waits)
                grpc_respond(waits, "", 0);
        }
    }
    assert(r == 0 || e.text[0]);
    if (r < 0)
        grpc_fail(c, GRPC_INVALID, e.text);
    else
        grpc_respond(c, answer.buf, answer.len);
}

/* ---- client ---- */

static void told(void *arg, enum grpc_status status, const char *text, const void *message,
                 size_t len)
{
    struct far *f = arg;
    assert(status == GRPC_OK ? message && len <= GRPC_MESSAGE_MAX : text && !message);
    f->told++;
}

/* ---- peer ---- */

static bool is_over(const struct far *f, bool client)
{
    return client ? f->told : !f->server.conns;
}

static void send_all(struct far *f, int fd, bool client, const uint8_t *data, size_t size)
{
    char answer[65536];
    size_t piece = 1 + size % 509;
    for (size_t at = 0; at < size && !is_over(f, client); at += piece) {
        ssize_t n = send(fd, data + at, size - at < piece ? size - at : piece, MSG_NOSIGNAL);
        if (n > 0 || !is_over(f, client))
            loop_iterate(&f->loop); /* data or EOF is ready, so this does not block */
        while (recv(fd, answer, sizeof answer, MSG_DONTWAIT) > 0)
            ;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct grpc_request request = { .path = "/v1.PodResourcesLister/List",
                                          .message = "",
                                          .timeout_us = 3600 * CLOCK_SECOND };
    struct far f = { .server = { .loop = &f.loop, .on_request = asked, .arg = &f } };
    struct device device = { .id = "MIG-0", .resource = "nvidia.com/gpu", .healthy = true };
    int fds[2];
    bool client = size && data[0] == 'c';
    if (!size || loop_open(&f.loop, NULL) < 0 ||
        socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, fds) < 0)
        return 0;
    f.devices = (struct devices){ .list = &device, .count = 1 };
    struct grpc_client_call *question = NULL;
    if (client) {
        question = grpc_client_call_new(&f.loop, fds[0], &request, told, &f);
    } else {
        f.server.conns = conn_new(&f.loop, fds[0], &f.server);
        conn_flush(f.server.conns);
    }
    send_all(&f, fds[1], client, data + 1, size - 1);
    (void)close(fds[1]);
    bool dropped = size % 2 && !is_over(&f, client);
    if (dropped && client)
        grpc_client_call_cancel(question);
    else if (dropped)
        conn_drop(f.server.conns);
    while (!dropped && !is_over(&f, client))
        loop_iterate(&f.loop);
    assert(!client || f.told == !dropped);
    for (size_t i = 0; i < KEPT_MAX; i++)
        assert(!f.kept[i]);
    loop_close(&f.loop);
    return 0;
}
