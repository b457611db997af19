/* The lock that shows whether a driver child can still change a GPU (ipc/child.h). */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "host/driver/ipc/child.h"

#define POLL_MS 2

static int open_lock_file(const char *path, struct err *e)
{
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    return fd < 0 ? err_sys(e, "cannot open %s", path) : fd;
}

int driver_child_lock(const char *path, struct err *e)
{
    int fd = open_lock_file(path, e);
    if (fd < 0)
        return fd;
    if (flock(fd, LOCK_SH) == 0)
        return fd;
    int code = err_sys(e, "cannot lock %s", path);
    (void)close(fd); /* nothing was written */
    return code;
}

int driver_child_wait_unlocked(const char *path, int timeout_ms, struct err *e)
{
    auto_close int fd = open_lock_file(path, e);
    if (fd < 0)
        return fd;
    while (flock(fd, LOCK_EX | LOCK_NB) < 0) {
        if (errno != EWOULDBLOCK && errno != EINTR)
            return err_sys(e, "cannot lock %s", path);
        if (timeout_ms <= 0)
            return err_set(e, -EBUSY,
                           "a worker process of an earlier divvyd is still in a driver call");
        (void)poll(NULL, 0, POLL_MS); /* sleep */
        timeout_ms -= POLL_MS;
    }
    return 0;
}
