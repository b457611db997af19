#include "host/driver/kernel_log.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "host/driver/kernel_log_parse.h"

/* Reads more data, with space for at least one record. Returns false if there is none. */
static bool fill(struct kernel_log *k)
{
    ssize_t n;
    if (k->len > KERNEL_LOG_RECORD)
        k->len = 0; /* discard an overlong line */
    do
        n = read(k->fd, k->buf + k->len, sizeof k->buf - k->len);
    while (n < 0 && (errno == EINTR || errno == EPIPE)); /* EPIPE: records were overwritten */
    k->len += n > 0 ? (size_t)n : 0;
    return n > 0;
}

/* Moves the next complete line out of the buffer. Returns false if there is none yet. */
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

/* The file can be replaced, as when a simulated machine is recreated. */
static bool is_replaced(const struct kernel_log *k)
{
    struct stat st;
    return fstat(k->fd, &st) == 0 && st.st_nlink == 0;
}

bool kernel_log_next(struct kernel_log *k, struct driver_event *ret)
{
    char line[sizeof k->buf];
    if (k->fd < 0)
        return false;
    while (take_line(k, line)) {
        uint64_t number;
        if (!kernel_line_sequence(line, &number))
            continue;
        k->seen = number + 1;
        if (number < k->read)
            continue;
        k->read = number + 1;
        if (kernel_line_fault(line, ret))
            return true;
    }
    if (k->read > 1 && k->seen < k->read) /* a recreated simulator restarted the sequence */
        k->read = k->seen ? k->seen : 1;
    if (is_replaced(k)) {
        kernel_log_close(k);
        k->read = 0; /* the new file has its own sequence */
    }
    return false;
}

int kernel_log_open(struct kernel_log *k, const char *driver_root, uint64_t read, struct err *e)
{
    auto_free char *path = file_under(driver_root, "/dev/kmsg");
    struct driver_event old;
    k->len = 0;
    k->seen = 0;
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
        (void)close(k->fd); /* read-only */
    k->fd = -1;
}
