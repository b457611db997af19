/* Creates the API's listening socket. */
#include "daemon/api/api.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/net/unix_socket.h"
#include "base/text.h"

/* Removes a stale socket, but no other type of file. */
static int clear_path(const char *path, struct err *e)
{
    struct stat st;
    if (lstat(path, &st) < 0)
        return errno == ENOENT ? 0 : err_sys(e, "cannot stat %s", path);
    if (!S_ISSOCK(st.st_mode))
        return err_set(
            e, -EEXIST,
            "%s is not a socket; move it away so that divvyd can create its socket there", path);
    return unlink(path) < 0 ? err_sys(e, "cannot replace %s", path) : 0;
}

/* Binds to a temporary name, so the socket appears only once it has its mode and is listening. */
int api_listen(const char *path, mode_t mode, struct err *e)
{
    size_t len = strlen(path);
    if (len > UNIX_SOCKET_PATH_MAX)
        return err_set(
            e, -ENAMETOOLONG,
            "the socket path is %zu bytes long, but the limit is %d; choose a shorter root: %s",
            len, UNIX_SOCKET_PATH_MAX, path);
    auto_free char *temporary = text_dup(path);
    temporary[len - 1] = '~'; /* same directory and length */
    int r = clear_path(path, e);
    if (r == 0)
        r = clear_path(temporary, e);
    if (r < 0)
        return r;
    auto_close int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return err_sys(e, "cannot create a socket");
    if (unix_socket_bind(fd, temporary) < 0)
        return err_sys(e, "cannot create the socket %s", path);
    if (chmod(temporary, mode) < 0 || listen(fd, SOMAXCONN) < 0 || rename(temporary, path) < 0)
        return err_sys(e, "cannot listen at %s", path);
    return take_fd(fd);
}
