/*
 * unix_socket.h - Unix sockets by path, and messages that carry file descriptors (unix(7)).
 *
 *     auto_close int fd = unix_socket_open(path, SOCK_SEQPACKET);
 *     if (fd < 0 || unix_socket_send(fd, "x", 1, &file, 1, 0) < 0)
 *         return err_sys(e, "cannot send to %s", path);
 *
 * On failure each function returns a negative errno and also sets errno. A path that is too long is
 * -ENAMETOOLONG; it is never truncated. All descriptors are close-on-exec. None allocates memory.
 */
#ifndef DIVVY_BASE_NET_UNIX_SOCKET_H
#define DIVVY_BASE_NET_UNIX_SOCKET_H

#include <sys/socket.h>

#define UNIX_SOCKET_PATH_MAX 107 /* bytes, without the NUL */
#define UNIX_SOCKET_FDS_MAX 3    /* in one message */

/* Returns a new socket that is connected to `path`. `type` may include SOCK_NONBLOCK. */
int unix_socket_open(const char *path, int type);
/* For a socket that the caller has created. */
int unix_socket_connect(int sock, const char *path);
int unix_socket_bind(int sock, const char *path);

/*
 * Sends one packet or datagram with `fds`, up to the first that is negative. `flags` are those of
 * send(2). Never raises SIGPIPE, and continues after a signal.
 */
int unix_socket_send(int sock, const void *data, size_t len, const int *fds, size_t fd_count,
                     int flags);

/*
 * Returns the length of the next message, or 0 at the end of a connection. With MSG_TRUNC in `flags`,
 * the length may exceed `size`. The caller owns the `fd_count` descriptors in `ret_fds`, which are -1
 * where none was sent and after a failure. Further ones are closed. Continues after a signal.
 */
ssize_t unix_socket_receive(int sock, void *data, size_t size, int flags, int *ret_fds,
                            size_t fd_count);

#endif
