#include "cmd/endpoint/router/key_opener.h"

#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>

#include "base/net/unix_socket.h"
#include "base/text.h"
#include "host/servicedir/endpoint_routes.h"

static int child = -1; /* the socket to it */

static int open_regular(const char *path)
{
    struct stat st;
    auto_close int fd = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &st) < 0)
        return -errno;
    return S_ISREG(st.st_mode) ? take_fd(fd) : -EINVAL;
}

static bool is_key_file(int dir, const struct endpoint_args *args, const char *path)
{
    AUTO(endpoint_routes) struct endpoint_routes routes = { .json = NULL };
    bool found = text_same(path, args->keys);
    if (!found && endpoint_routes_read(dir, args->listen, &routes, NULL) == 0)
        for (size_t i = 0; i < routes.count; i++)
            found = found || text_same(path, routes.all[i].keys);
    return found;
}

static void serve(int socket, int dir, const struct endpoint_args *args)
{
    char path[PATH_MAX + 1];
    /* The supervisor signals every process, and a stopping endpoint still checks keys. */
    (void)signal(SIGTERM, SIG_IGN);
    (void)signal(SIGINT, SIG_IGN);
    for (ssize_t len; (len = recv(socket, path, PATH_MAX, 0)) > 0;) {
        path[len] = '\0';
        auto_close int fd = is_key_file(dir, args, path) ? open_regular(path) : -EACCES;
        if (unix_socket_send(socket, &fd, sizeof fd, &fd, 1, 0) < 0)
            return;
    }
}

int key_opener_start(int dir, const struct endpoint_args *args, struct err *e)
{
    int ends[2];
    if (geteuid() != 0 || (!args->keys && !args->model))
        return 0;
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) < 0)
        return err_sys(e, "cannot start the process that opens key files");
    auto_close int ours = ends[0], theirs = ends[1];
    pid_t pid = fork();
    if (pid < 0)
        return err_sys(e, "cannot start the process that opens key files");
    if (pid == 0) {
        (void)close(ours);
        serve(theirs, dir, args);
        _exit(EXIT_SUCCESS);
    }
    child = take_fd(ours);
    return 0;
}

int key_opener_open(const char *path)
{
    int result = 0, fd;
    if (child < 0)
        return open_regular(path);
    if (send(child, path, strlen(path), MSG_NOSIGNAL) < 0 ||
        unix_socket_receive(child, &result, sizeof result, 0, &fd, 1) != sizeof result)
        return -ECHILD;
    return result < 0 ? result : fd < 0 ? -EMFILE : fd;
}
