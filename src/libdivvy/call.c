#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "base/http_codec.h"
#include "base/paths.h"
#include "libdivvy/divvy.h"

#define AGAIN_MS 5 /* while divvyd has a long line of connections to accept */

struct divvy {
    struct sockaddr_un address;
    char *answer; /* the last one; or NULL */
};

/* What one call needs. */
struct call {
    int fd;
    int64_t until_ms;
    char *why;
    size_t why_size;
};

__attribute__((format(printf, 4, 5))) static int say(char *why, size_t size, int code,
                                                     const char *format, ...)
{
    va_list args;
    va_start(args, format);
    if (why && size)
        (void)vsnprintf(why, size, format, args); /* as much as there is room for */
    va_end(args);
    return code;
}

int divvy_open(const char *root, struct divvy **ret, char *why, size_t why_size)
{
    if (!root || !*root)
        root = secure_getenv("DIVVY_ROOT");
    size_t len = root ? strlen(root) : 0;
    while (len && root[len - 1] == '/')
        len--;
    struct divvy *d = calloc(1, sizeof *d);
    if (!d)
        return say(why, why_size, -ENOMEM, "there is no memory left");
    d->address.sun_family = AF_UNIX;
    if (len + sizeof PATH_DAEMON_SOCKET > sizeof d->address.sun_path) {
        free(d);
        return say(why, why_size, -EINVAL,
                   "the path of Divvy's folder has %zu bytes, and at most %zu work", len,
                   sizeof d->address.sun_path - sizeof PATH_DAEMON_SOCKET);
    }
    (void)snprintf(d->address.sun_path, sizeof d->address.sun_path, "%.*s" PATH_DAEMON_SOCKET,
                   (int)len, root ? root : ""); /* it has room, as was seen */
    *ret = d;
    return 0;
}

void divvy_close(struct divvy *d)
{
    if (d)
        free(d->answer);
    free(d);
}

static int64_t now_ms(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_MONOTONIC, &t); /* cannot fail */
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

static int too_late(const struct call *c)
{
    return say(c->why, c->why_size, -ETIMEDOUT,
               "divvyd did not answer in time; it may still do what it was asked");
}

/* Until something of `events` is possible, whatever signals come meanwhile. */
static int wait_for(const struct call *c, short events)
{
    struct pollfd p = { .fd = c->fd, .events = events };
    for (;;) {
        int64_t left_ms = c->until_ms - now_ms();
        int r = left_ms <= 0 ? 0 : poll(&p, 1, left_ms > INT_MAX ? INT_MAX : (int)left_ms);
        if (r > 0)
            return 0;
        if (r == 0)
            return too_late(c);
        if (errno != EINTR)
            return say(c->why, c->why_size, errno == ENOMEM ? -ENOMEM : -EREMOTEIO,
                       "cannot wait for divvyd: %m");
    }
}

static int dial(const struct call *c, const struct sockaddr_un *address)
{
    while (connect(c->fd, (const struct sockaddr *)address, sizeof *address) < 0) {
        if (errno == EACCES || errno == EPERM)
            return say(c->why, c->why_size, -EACCES, "you may not open %s", address->sun_path);
        if (errno != EAGAIN && errno != EINTR)
            return say(c->why, c->why_size, -EHOSTDOWN, "divvyd does not answer at %s: %m",
                       address->sun_path);
        if (now_ms() >= c->until_ms)
            return say(c->why, c->why_size, -ETIMEDOUT,
                       "divvyd has too many connections waiting; it was not asked");
        (void)poll(NULL, 0, AGAIN_MS); /* shorter is as good */
    }
    return 0;
}

/* Who is turned away gets an answer before the connection closes: that is read all the same. */
static int send_all(const struct call *c, const char *text, size_t len)
{
    while (len) {
        ssize_t n = send(c->fd, text, len, MSG_NOSIGNAL);
        if (n < 0 && errno != EAGAIN && errno != EINTR)
            return 0;
        int r = n < 0 ? wait_for(c, POLLOUT) : 0;
        if (r < 0)
            return r;
        text += n > 0 ? n : 0;
        len -= n > 0 ? (size_t)n : 0;
    }
    return 0;
}

/* At least one byte; their number. */
static ssize_t receive(const struct call *c, char *buf, size_t size)
{
    for (;;) {
        ssize_t n = recv(c->fd, buf, size, 0);
        if (n > 0)
            return n;
        if (n == 0 || (errno != EAGAIN && errno != EINTR))
            return say(c->why, c->why_size, -EREMOTEIO,
                       "divvyd ended the connection without a whole answer; it may have done what "
                       "it was asked");
        int r = wait_for(c, POLLIN);
        if (r < 0)
            return r;
    }
}

/* The body, which the caller frees, and its status. */
static int read_answer(const struct call *c, unsigned *ret_status, char **ret)
{
    char head[HTTP_HEAD_MAX];
    struct http_head h;
    size_t len = 0;
    int r;
    while ((r = http_parse_head(head, len, DIVVY_ANSWER_MAX, &h)) == 0) {
        ssize_t n = receive(c, head + len, sizeof head - len);
        if (n < 0)
            return (int)n;
        len += (size_t)n;
    }
    if (r < 0 || len - h.size > h.body_length)
        return say(c->why, c->why_size, -EREMOTEIO, "divvyd's answer %s",
                   r == -EFBIG ? "is too large for libdivvy" : "is not HTTP as libdivvy knows it");
    char *body = malloc(h.body_length + 1);
    if (!body)
        return say(c->why, c->why_size, -ENOMEM, "there is no memory for divvyd's answer");
    len -= h.size;
    memcpy(body, head + h.size, len);
    while (len < h.body_length) {
        ssize_t n = receive(c, body + len, h.body_length - len);
        if (n < 0) {
            free(body);
            return (int)n;
        }
        len += (size_t)n;
    }
    body[len] = '\0';
    *ret_status = h.status;
    *ret = body;
    return 0;
}

/* divvyd's own sentence, with a code for it. */
static int refused(const struct call *c, unsigned status, const char *body)
{
    int code = http_status_errno(status);
    char word[16];
    if (divvy_value(body, "error.code", word, sizeof word) > 0 && strcmp(word, "already") == 0)
        code = -EALREADY;
    int r = divvy_value(body, "error.message", c->why, c->why_size);
    if (r < 0 && r != -ENOSPC)
        return say(c->why, c->why_size, code, "divvyd refused with HTTP status %u", status);
    return code;
}

static bool is_word(const char *text, char first, char last)
{
    for (const char *p = text; *p; p++)
        if (*p < first || *p > last)
            return false;
    return *text;
}

static int ask(const struct call *c, const struct sockaddr_un *address, const char *request,
               size_t len, char **ret)
{
    unsigned status;
    char *body = NULL;
    int r = dial(c, address);
    if (r == 0)
        r = send_all(c, request, len);
    if (r == 0)
        r = read_answer(c, &status, &body);
    if (r < 0)
        return r;
    if (status < 300) {
        *ret = body;
        return 0;
    }
    r = refused(c, status, body);
    free(body);
    return r;
}

int divvy_call(struct divvy *d, const char *method, const char *path, const char *json,
               int timeout_ms, const char **ret_json, char *why, size_t why_size)
{
    char *request;
    struct call c = { .why = why, .why_size = why_size };
    c.until_ms = now_ms() + (timeout_ms > 0 ? timeout_ms : DIVVY_TIMEOUT_MS);
    free(d->answer);
    d->answer = NULL;
    if (!is_word(method, 'A', 'Z') || *path != '/' || !is_word(path, '!', '~'))
        return say(why, why_size, -EINVAL,
                   "the method has to be one like GET, and the path one like /v1/jobs");
    int len = http_format_request(method, path, json, false, &request);
    if (len < 0)
        return say(why, why_size, -ENOMEM, "there is no memory for the request");
    c.fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    int r = c.fd < 0 ? say(why, why_size, errno == ENOMEM ? -ENOMEM : -EREMOTEIO,
                           "cannot make a socket: %m")
                     : ask(&c, &d->address, request, (size_t)len, &d->answer);
    if (c.fd >= 0)
        (void)close(c.fd); /* all that was to come is read */
    free(request);
    if (r == 0)
        *ret_json = d->answer;
    return r;
}
