#include "host/jobdir/fsync_policy.h"

#include <linux/magic.h>
#include <stdint.h>
#include <sys/ioctl.h>
#include <sys/vfs.h>

/* Reads an inode's state flags (Linux 5.4). Older kernel headers do not define it. */
#define EXT4_IOC_GETSTATE _IOW('f', 41, uint32_t)

bool fsync_covers_parent_dirs(int fd)
{
    struct statfs fs;
    uint32_t flags = 0;
    if (fstatfs(fd, &fs) < 0)
        return false;
    if (fs.f_type != EXT4_SUPER_MAGIC)
        return fs.f_type == XFS_SUPER_MAGIC;
    return ioctl(fd, EXT4_IOC_GETSTATE, &flags) == 0;
}
