#include "base/disk_space.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/statvfs.h>

#include "base/cleanup.h"
#include "base/text.h"

#define LOW_BYTES (UINT64_C(32) << 20)
#define LOW_INODES 256
#define FULL_BYTES (256 << 10)
#define FULL_INODES 16

struct disk_space disk_space_of(const char *dir)
{
    struct statvfs fs;
    struct disk_space s = { UINT64_MAX, UINT64_MAX, UINT64_MAX };
    if (!dir || statvfs(dir, &fs) < 0)
        return s;
    if (fs.f_blocks) {
        s.total_bytes = (uint64_t)fs.f_blocks * fs.f_frsize;
        s.free_bytes = (uint64_t)fs.f_bavail * fs.f_frsize;
    }
    if (fs.f_files)
        s.free_inodes = fs.f_favail;
    return s;
}

char *disk_shortage(const char *dir)
{
    struct disk_space s = disk_space_of(dir);
    AUTO(text) struct text left = TEXT_INIT;
    if (s.free_bytes < LOW_BYTES)
        text_add_size(&left, s.free_bytes);
    if (s.free_inodes < LOW_INODES)
        text_addf(&left, "%s%" PRIu64 " inodes", left.len ? " and " : "", s.free_inodes);
    return left.len ? text_fmt("the disk of %s has %s left", dir, left.buf) : NULL;
}

bool disk_is_full(const char *dir)
{
    struct disk_space s = disk_space_of(dir);
    if (s.free_inodes < FULL_INODES)
        return true;
    if (s.free_bytes >= FULL_BYTES)
        return false;
    auto_close int fd = open(dir, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
    return fd < 0 || posix_fallocate(fd, 0, FULL_BYTES) != 0;
}

bool disk_is_full_error(int code)
{
    return code == -ENOSPC || code == -EDQUOT;
}
