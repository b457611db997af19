#include "supervise/signals/held_pipes.h"

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/proc.h"
#include "base/text.h"

static void release(struct held_pipes *h, size_t index)
{
    close(h->all[index].fd);
    h->all[index] = h->all[--h->count];
}

void held_pipes_done(struct held_pipes *h)
{
    while (h->count)
        release(h, 0);
}

/* The process can replace its descriptor with a device, which O_PATH does not open. */
static int pin_descriptor(pid_t pid, int fd)
{
    auto_free char *link = text_fmt("/proc/%d/fd/%d", (int)pid, fd);
    AUTO(proc_access) struct proc_access as_owner = proc_access_begin(pid);
    return open(link, O_PATH | O_CLOEXEC);
}

static int open_read_end(pid_t pid, int fd, uint64_t inode)
{
    struct stat st;
    auto_close int pinned = pin_descriptor(pid, fd);
    if (pinned < 0 || fstat(pinned, &st) < 0)
        return -1;
    if (!S_ISFIFO(st.st_mode) || st.st_ino != inode)
        return -1;
    auto_free char *link = text_fmt("/proc/self/fd/%d", pinned);
    return open(link, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
}

void held_pipes_add(struct held_pipes *h, pid_t pid, int fd, uint64_t inode)
{
    for (size_t i = 0; i < h->count; i++)
        if (h->all[i].inode == inode)
            return;
    int read_end = h->count < HELD_PIPES_MAX ? open_read_end(pid, fd, inode) : -1;
    if (read_end < 0)
        return;
    h->all[h->count].fd = read_end;
    h->all[h->count++].inode = inode;
}

/* Writes that do not fill their pages can block from about half of the capacity on. */
static bool is_half_full(int fd)
{
    int bytes = 0;
    return ioctl(fd, FIONREAD, &bytes) < 0 || bytes >= fcntl(fd, F_GETPIPE_SZ) / 2;
}

void held_pipes_poll(struct held_pipes *h)
{
    for (size_t i = h->count; i > 0; i--)
        if (is_half_full(h->all[i - 1].fd))
            release(h, i - 1);
}
