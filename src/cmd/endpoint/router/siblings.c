#include "cmd/endpoint/router/siblings.h"

#include <poll.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/net/unix_socket.h"
#include "host/servicedir/endpoint_files.h"

#define SOCKET_PATH ENDPOINT_DIR "/siblings.sock"
#define DATAGRAM_MAX ((size_t)32768)
#define ASK_TIMEOUT_MS 1000

enum { ASK_FOR_LISTENER = 'L', REQUEST_INLINE = 'R', REQUEST_IN_FILE = 'F' };

int siblings_open(struct err *e)
{
    auto_close int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    (void)unlink(SOCKET_PATH); /* the previous endpoint's */
    /* The file gets the socket's mode, so it is never open to others. */
    if (fd < 0 || fchmod(fd, 0600) < 0 || unix_socket_bind(fd, SOCKET_PATH) < 0)
        return err_sys(e, "cannot create %s", SOCKET_PATH);
    return take_fd(fd);
}

static int connect_to(const char *service)
{
    auto_free char *path = text_fmt("../%s/" SOCKET_PATH, service);
    struct stat st;
    if (lstat(path, &st) < 0)
        return -errno;
    if (st.st_uid != geteuid()) /* the service was removed, and another user took its name */
        return -EPERM;
    return unix_socket_open(path, SOCK_DGRAM | SOCK_NONBLOCK);
}

int siblings_ask_for_listener(const char *service, const char *listen)
{
    auto_free char *message = text_fmt("%c%s", ASK_FOR_LISTENER, listen);
    int ends[2], fd;
    char byte;
    auto_close int sibling = connect_to(service);
    if (sibling < 0)
        return sibling;
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) < 0)
        return -errno;
    auto_close int ours = ends[0];
    int r = unix_socket_send(sibling, message, strlen(message), &ends[1], 1, 0);
    (void)close(ends[1]);
    if (r < 0)
        return r;
    if (poll(&(struct pollfd){ .fd = ours, .events = POLLIN }, 1, ASK_TIMEOUT_MS) <= 0)
        return -ETIMEDOUT;
    return unix_socket_receive(ours, &byte, 1, 0, &fd, 1) == 1 && fd >= 0 ? fd : -ECONNREFUSED;
}

static int send_request(int socket, int client, struct text *request)
{
    request->buf[0] = request->len <= DATAGRAM_MAX ? REQUEST_INLINE : REQUEST_IN_FILE;
    if (request->len <= DATAGRAM_MAX)
        return unix_socket_send(socket, request->buf, request->len, &client, 1, 0);
    if (poll(&(struct pollfd){ .fd = socket, .events = POLLOUT }, 1, 0) <= 0)
        return -EAGAIN; /* before copying it */
    auto_close int file = memfd_create("divvy-request", MFD_CLOEXEC);
    int r = file < 0 ? -errno : file_write_all(file, request->buf, request->len, NULL);
    return r < 0 ? r : unix_socket_send(socket, request->buf, 1, (int[]){ client, file }, 2, 0);
}

int siblings_hand_over(const char *service, int *socket, int client, struct text *request)
{
    int r = *socket < 0 ? -ENOTCONN : send_request(*socket, client, request);
    if (r == 0 || r == -EAGAIN)
        return r;
    cleanup_close(socket); /* the service may have a new endpoint */
    *socket = connect_to(service);
    return *socket < 0 ? *socket : send_request(*socket, client, request);
}

static void read_file(int file, struct text *request)
{
    static char data[2 * DATAGRAM_MAX];
    for (ssize_t n; (n = pread(file, data, sizeof data, (off_t)request->len)) > 0;)
        text_addn(request, data, (size_t)n);
}

int siblings_receive(int socket, int listener, const char *listen, int *ret_client,
                     struct text *request)
{
    static char data[DATAGRAM_MAX + 1]; /* the build would fill one on the stack for each call */
    int fds[2];
    ssize_t len = unix_socket_receive(socket, data, DATAGRAM_MAX, 0, fds, 2);
    auto_close int first = fds[0], second = fds[1];
    if (len <= 0)
        return -EAGAIN;
    data[len] = '\0';
    if (first >= 0 && data[0] == ASK_FOR_LISTENER && text_same(data + 1, listen))
        (void)unix_socket_send(first, data, 1, &listener, 1, 0); /* or it asks again */
    if (first < 0 || (data[0] != REQUEST_INLINE && data[0] != REQUEST_IN_FILE))
        return 0;
    if (data[0] == REQUEST_INLINE)
        text_addn(request, data, (size_t)len);
    else
        read_file(second, request);
    *ret_client = take_fd(first);
    return 1;
}
