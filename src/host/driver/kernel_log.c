#include "host/driver/kernel_log.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "host/driver/kernel_log_parse.h"

/* Makes room for a whole record, and reads some. False: there is nothing new. */
static bool fill(struct kernel_log *k)
{
    ssize_t n;
    if (k->len > KERNEL_LOG_RECORD)
        k->len = 0; /* no line is so long */
    do
        n = read(k->fd, k->buf + k->len, sizeof k->buf - k->len);
    while (n < 0 &&
           (errno == EINTR || errno == EPIPE)); /* EPIPE: some were overwritten meanwhile */
    k->len += n > 0 ? (size_t)n : 0;
    return n > 0;
}

/* The next whole line, moved out of the buffer; false: there is none now. */
static bool take_line(struct kernel_log *k, char line[sizeof k->buf])
{
    char *end;
    while (!(end = memchr(k->buf, '\n', k->len)))
        if (!fill(k))
            return false;
    size_t len = (size_t)(end - k->buf);
    memcpy(line, k->buf, len);
    line[len] = '\0';
    k->len -= len + 1;
    memmove(k->buf, end + 1, k->len);
    return true;
}

/* Another file may stand in its place, as when a simulated machine is made anew. */
static bool is_replaced(const struct kernel_log *k)
{
    struct stat st;
    return fstat(k->fd, &st) == 0 && st.st_nlink == 0;
}

bool kernel_log_next(struct kernel_log *k, struct driver_event *ret)
{
    char line[sizeof k->buf];
    while (k->fd >= 0 && take_line(k, line)) {
        uint64_t number;
        if (!kernel_line_sequence(line, &number))
            continue;
        k->there = number + 1;
        if (number < k->read)
            continue;
        k->read = number + 1;
        if (kernel_line_fault(line, ret))
            return true;
    }
    if (k->read > 1 && k->there < k->read) /* a simulated machine was made anew, and counts anew */
        k->read = k->there ? k->there : 1;
    if (k->fd >= 0 && is_replaced(k)) {
        kernel_log_close(k);
        k->read = 0; /* the other one has numbers of its own */
    }
    return false;
}

int kernel_log_open(struct kernel_log *k, const char *driver_root, uint64_t read, struct err *e)
{
    auto_free char *path = file_under(driver_root, "/dev/kmsg");
    struct driver_event old;
    k->len = 0;
    k->there = 0;
    k->fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (k->fd < 0)
        return err_sys(e, "cannot read the kernel's log (%s)", path);
    k->read = read;
    while (!read && kernel_log_next(k, &old))
        ;
    if (!k->read)
        k->read = 1;
    return 0;
}

void kernel_log_close(struct kernel_log *k)
{
    if (k->fd >= 0)
        (void)close(k->fd); /* it was only read */
    k->fd = -1;
}
