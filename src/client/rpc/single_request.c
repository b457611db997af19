/* The connection to divvyd: connecting, sending a request and reading its response. */
#include "client/rpc/single_request.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#include "base/file.h"
#include "base/location/id_prefix.h"
#include "base/macros.h"
#include "base/net/unix_socket.h"
#include "base/parse/json_writer.h"
#include "base/parse/shell_quote.h"
#include "base/paths.h"
#include "client/rpc/http_response.h"
#include "client/rpc/personal_queue.h"

/* divvyd closes idle connections after 10 s. Reconnect before a request that cannot be retried. */
#define STALE_US (3 * CLOCK_SECOND)
#define RETRY_NS 20000000
#define CROWDED_RETRY_NS 200000000
#define STATUS_TOO_MANY 429

struct client {
    char *root;
    char *path;           /* of the socket */
    int fd;               /* -1: not connected */
    int64_t used_boot_us; /* when it connected, or got its last response */
    struct client_backend backend;
    bool fail_fast;
};

void client_set_fail_fast(struct client *c, bool fail_fast)
{
    c->fail_fast = fail_fast;
}

const char *client_given_root(const char *root)
{
    if (!root || !root[0])
        root = getenv("DIVVY_ROOT");
    return root && root[0] ? root : NULL;
}

char *client_root(const char *root)
{
    const char *given = client_given_root(root);
    char *personal = given || system_is_configured("/") ? NULL : personal_queue_find();
    return personal ? personal : text_dup(given ? given : "/");
}

int client_open_until(const char *root, int64_t until_boot_us, struct client **ret, struct err *e)
{
    const struct timespec pause = { .tv_nsec = RETRY_NS };
    int r;
    while ((r = client_open(root, ret, e)) == -EHOSTDOWN && clock_now().boot_us < until_boot_us)
        (void)nanosleep(&pause, NULL); /* an early wakeup is harmless */
    return r;
}

struct client *client_open_backend(const struct client_backend *backend)
{
    return mem_dup(&(struct client){ .fd = -1, .backend = *backend }, sizeof(struct client));
}

bool client_has_backend(const struct client *c)
{
    return c->backend.request;
}

bool client_is_connected(const struct client *c)
{
    return c->fd >= 0 || client_has_backend(c);
}

static void disconnect(struct client *c)
{
    if (c->fd >= 0)
        (void)close(c->fd); /* no data is pending */
    c->fd = -1;
}

void client_close(struct client *c)
{
    if (!c)
        return;
    disconnect(c);
    if (client_has_backend(c))
        c->backend.free(c->backend.state);
    free(c->root);
    free(c->path);
    free(c);
}

/* Finds a private instance where the manual puts one: a second terminal often lacks DIVVY_ROOT. */
static char *private_root(void)
{
    static const char *const names[] = { "divvy-trial", "divvy" };
    const char *home = getenv("HOME");
    for (size_t i = 0; home && i < ARRAY_LEN(names); i++) {
        auto_free char *root = text_fmt("%s/%s", home[0] == '/' ? home : "", names[i]);
        if (file_exists_under(root, PATH_DAEMON_SOCKET))
            return take_ptr(root);
    }
    return NULL;
}

static int no_daemon_error(const struct client *c, struct err *e)
{
    auto_free char *root = shell_quoted(c->root);
    if (file_exists_under(c->root, PATH_PERSONAL_LOCK)) {
        auto_free char *usual = client_root(NULL);
        auto_free char *option = text_fmt(" --root %s", root);
        return err_set(e, -EHOSTDOWN,
                       "your personal queue is not running: start it with 'divvy start%s'",
                       text_same(usual, c->root) ? "" : option);
    }
    if (!text_same(c->root, "/"))
        return err_set(e, -EHOSTDOWN,
                       "divvyd does not answer at %s: start it with 'divvyd --root %s'", c->path,
                       root);
    auto_free char *own = private_root();
    auto_free char *quoted = own ? shell_quoted(own) : NULL;
    if (own)
        return err_set(
            e, -EHOSTDOWN,
            "divvyd does not answer at %s; for your private instance: export DIVVY_ROOT=%s",
            c->path, quoted);
    bool systemd = access("/run/systemd/system", F_OK) == 0;
    return err_set(e, -EHOSTDOWN,
                   "divvyd does not answer at %s: %s with '%s'; for a private instance, set "
                   "DIVVY_ROOT to its directory",
                   c->path,
                   system_is_configured("/")
                       ? "start it"
                       : "start a personal queue with 'divvy start', or one for all users",
                   systemd ? "sudo systemctl start divvyd" : "sudo divvyd");
}

/* A sandbox's seccomp filter or security module refuses what the socket's mode allows. */
static int denied_error(const struct client *c, struct err *e)
{
    if (access(c->path, W_OK) < 0 && errno == EACCES)
        return err_set(e, -EACCES, "you may not open %s; its owner can use it", c->path);
    return err_set(e, -EACCES,
                   "a sandbox or security policy blocks the connection to %s; allow that Unix "
                   "socket, or run this command outside the sandbox",
                   c->path);
}

static bool is_denial(int number)
{
    return number == EACCES || number == EPERM;
}

/* Connects if there is no connection. -EHOSTDOWN, -EACCES. */
static int client_dial(struct client *c, struct err *e)
{
    if (c->fd >= 0)
        return 0;
    if (strlen(c->path) > UNIX_SOCKET_PATH_MAX)
        return err_set(e, -EHOSTDOWN,
                       "the path of divvyd's socket has %zu bytes, but the maximum is %d; choose "
                       "a shorter root than %.200s",
                       strlen(c->path), UNIX_SOCKET_PATH_MAX, c->root);
    auto_close int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 && is_denial(errno))
        return denied_error(c, e);
    if (fd < 0)
        return err_set(e, -EREMOTEIO, "cannot create a socket: %s", strerror(errno));
    /* If divvyd stops accepting, its listen backlog fills up and connect blocks. */
    const struct timeval timeout = { .tv_sec = CLIENT_TIMEOUT_S };
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout); /* best effort */
    if (unix_socket_connect(fd, c->path) < 0)
        return is_denial(errno) ? denied_error(c, e) : no_daemon_error(c, e);
    int r = personal_queue_check_peer(fd, c->path, e);
    if (r < 0)
        return r;
    c->fd = take_fd(fd);
    c->used_boot_us = clock_now().boot_us;
    return 0;
}

int client_open(const char *root, struct client **ret, struct err *e)
{
    struct client *c = mem_new(sizeof *c);
    *c = (struct client){ .root = client_root(root), .fd = -1 };
    c->path = file_under(c->root, PATH_DAEMON_SOCKET);
    int r = client_dial(c, e);
    if (r < 0) {
        client_close(c);
        return r;
    }
    *ret = c;
    return 0;
}

/* Waits until the socket can be read. */
static int wait_readable(const struct client *c, int64_t until_us, struct err *e)
{
    struct pollfd p = { .fd = c->fd, .events = POLLIN };
    int64_t left_us = until_us - clock_now().boot_us;
    int r = left_us <= 0 ? 0 : poll(&p, 1, (int)((left_us + 999) / 1000));
    if (r > 0)
        return 0;
    if (r == 0)
        return err_set(
            e, -EREMOTEIO,
            "divvyd accepted the request but did not answer in time; check it with 'divvy status'");
    return errno == EINTR ? err_set(e, -EINTR, "interrupted while waiting for divvyd")
                          : err_set(e, -EREMOTEIO, "cannot wait for divvyd: %s", strerror(errno));
}

/* -EPIPE: the connection was closed before the first byte of the response. */
static int read_response(struct client *c, int64_t until_us, struct http_response *a, struct err *e)
{
    char buf[8192]; /* small: the build zeroes it, which costs a page fault per page */
    bool began = false;
    int r = HTTP_MORE;
    while (r == HTTP_MORE) {
        r = wait_readable(c, until_us, e);
        if (r < 0)
            return r;
        ssize_t n = recv(c->fd, buf, sizeof buf, 0);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0 && !began)
            return err_set(e, -EPIPE, "divvyd closed the connection without an answer");
        r = n > 0 ? http_feed(a, buf, (size_t)n, e) : http_end(a, e);
        began = true;
    }
    return r < 0 ? err_wrap(e, -EREMOTEIO, "divvyd at %s", c->path) : 0;
}

static int send_request(struct client *c, const char *request)
{
    size_t sent = 0, len = strlen(request);
    while (sent < len) {
        ssize_t n = send(c->fd, request + sent, len - sent, MSG_NOSIGNAL);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return -errno;
        sent += (size_t)n;
    }
    return 0;
}

/* One attempt. -EPIPE: the connection was closed without a response. */
static int exchange(struct client *c, const char *request, int timeout_ms, struct http_response *a,
                    struct err *e)
{
    int64_t until_us = clock_now().boot_us + (int64_t)timeout_ms * 1000;
    int r = client_dial(c, e);
    if (r < 0)
        return r;
    /* divvyd may send a refusal and close early, so read the response even if sending fails. */
    (void)send_request(c, request);
    r = read_response(c, until_us, a, e);
    c->used_boot_us = clock_now().boot_us;
    if (r < 0 || a->head.closes)
        disconnect(c);
    return r;
}

/*
 * divvyd has done nothing for a connection that it refused, and short requests soon make room. The
 * callers of long polls repeat them themselves, with the time that is left.
 */
static int exchange_when_admitted(struct client *c, const char *request, bool is_long_poll,
                                  int timeout_ms, struct http_response *a, struct err *e)
{
    const struct timespec pause = { .tv_nsec = CROWDED_RETRY_NS };
    int64_t until_us = clock_now().boot_us + (int64_t)timeout_ms * 1000;
    for (;;) {
        int r = exchange(c, request, timeout_ms, a, e);
        bool is_refused = r == 0 && a->head.status == STATUS_TOO_MANY && a->head.closes;
        if (!is_refused || is_long_poll || clock_now().boot_us >= until_us)
            return r;
        http_response_done(a);
        *a = (struct http_response)HTTP_RESPONSE_INIT(CLIENT_RESPONSE_MAX);
        if (nanosleep(&pause, NULL) < 0)
            return err_set(e, -EINTR, "interrupted while waiting for divvyd");
    }
}

/* Converts an error response to an errno code, keeping divvyd's message. */
static int refused(unsigned status, json_t *json, struct err *e)
{
    json_t *error = json_object_get(json, "error");
    const char *message = json_string_value(json_object_get(error, "message"));
    const char *word = json_string_value(json_object_get(error, "code"));
    int code = http_status_errno(status);
    if (code == -EBUSY && text_same(word, "already"))
        code = -EALREADY;
    if (!message)
        return err_set(e, code, "divvyd answered with HTTP status %u and without a reason", status);
    return err_set(e, code, "%s", message);
}

int client_parse_response(const struct http_response *a, json_t **ret, struct err *e)
{
    auto_json json_t *json = NULL;
    int r = json_parse(a->body.buf, a->body.len, "divvyd's response", &json, e);
    if (a->head.status >= 300)
        return refused(a->head.status, json, e);
    if (r < 0)
        return err_wrap(e, -EREMOTEIO, "divvyd and divvy have incompatible versions");
    if (ret)
        *ret = take_ptr(json);
    return 0;
}

/* Sends a request and stores the response in `a`, whatever its status. */
static int perform_request(struct client *c, const char *method, const char *path, const char *body,
                           int timeout_ms, struct http_response *a, struct err *e)
{
    auto_free char *request = NULL;
    if (client_has_backend(c))
        return err_set(e, -ENOTSUP, "only divvyd answers %s", path);
    AUTO(text) struct text headers = TEXT_INIT;
    if (c->fail_fast)
        text_add(&headers, "Prefer: fail-fast\r\n");
    if (id_prefix_server())
        text_addf(&headers, ID_PREFIX_HEADER ": %s\r\n", id_prefix_server());
    if (http_format_request_with(method, path, body, headers.buf, &request) < 0)
        return err_set(e, -ENOMEM, "there is no memory for the request");
    bool reading = text_same(method, "GET");
    bool reused = c->fd >= 0;
    if (reused && !reading && clock_now().boot_us - c->used_boot_us > STALE_US)
        disconnect(c);
    bool is_long_poll = strstr(path, "timeout_ms=");
    int r = exchange_when_admitted(c, request, is_long_poll, timeout_ms, a, e);
    if (r == -EPIPE && reading && reused)
        r = exchange_when_admitted(c, request, is_long_poll, timeout_ms, a, e);
    if (r == -EPIPE)
        return err_set(e, -EREMOTEIO, "divvyd closed the connection without an answer; %s",
                       reading ? "try again" : "check with 'divvy queue' whether it was done");
    return r;
}

int client_explain_refusal(struct client *c, int code, int timeout_ms, struct err *e)
{
    AUTO(http_response) struct http_response a = HTTP_RESPONSE_INIT(CLIENT_RESPONSE_MAX);
    auto_json json_t *status = NULL;
    if (!e || (code != -EINVAL && code != -ENOENT))
        return code;
    if (perform_request(c, "GET", "/v1/status", NULL, timeout_ms, &a, NULL) < 0 ||
        client_parse_response(&a, &status, NULL) < 0)
        return code;
    const char *version = json_string_value(json_object_get(status, "version"));
    if (!version || text_same(version, DIVVY_VERSION))
        return code;
    auto_free char *refusal = text_dup(e->text);
    return err_set(e, code,
                   "%s (divvyd is version %.20s and this command " DIVVY_VERSION
                   "; after an upgrade, restart the queue)",
                   refusal, version);
}

int client_request(struct client *c, const char *method, const char *path, json_t *body,
                   int timeout_ms, json_t **ret, struct err *e)
{
    AUTO(http_response) struct http_response a = HTTP_RESPONSE_INIT(CLIENT_RESPONSE_MAX);
    auto_json json_t *unused = NULL;
    if (client_has_backend(c))
        return c->backend.request(c->backend.state, method, path, body, ret ? ret : &unused, e);
    auto_free char *text = body ? json_write_compact(body) : NULL;
    if (body && !text)
        return err_set(e, -EINVAL,
                       "the request has text that is not UTF-8; divvyd takes only UTF-8");
    int r = perform_request(c, method, path, text, timeout_ms, &a, e);
    return r < 0 ? r : client_explain_refusal(c, client_parse_response(&a, ret, e), timeout_ms, e);
}

int client_get_text(struct client *c, const char *path, int timeout_ms, struct text *ret,
                    struct err *e)
{
    AUTO(http_response) struct http_response a = HTTP_RESPONSE_INIT(CLIENT_RESPONSE_MAX);
    int r = perform_request(c, "GET", path, NULL, timeout_ms, &a, e);
    if (r == 0 && a.head.status >= 300)
        return client_explain_refusal(c, client_parse_response(&a, NULL, e), timeout_ms, e);
    if (r == 0)
        text_addn(ret, a.body.buf, a.body.len);
    return r;
}

int client_forward(struct client *c, const char *method, const char *path, const char *json,
                   int timeout_ms, struct text *ret, struct err *e)
{
    AUTO(http_response) struct http_response a = HTTP_RESPONSE_INIT(CLIENT_RESPONSE_MAX);
    int r = perform_request(c, method, path, json, timeout_ms, &a, e);
    if (r < 0)
        return r;
    text_addn(ret, a.body.buf, a.body.len);
    return (int)a.head.status;
}
