#include "base/location/local_path.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "base/cleanup.h"

#ifndef SYS_openat2
#define SYS_openat2 437 /* on every architecture */
#endif
#ifndef RESOLVE_CACHED
#define RESOLVE_CACHED 0x20 /* Linux 5.12 */
#endif

/* Fails instead of entering another mount. */
static int open_in_mount(int dir, const char *path, unsigned flags, unsigned resolve)
{
    struct open_how how = { .flags = O_PATH | O_CLOEXEC | flags,
                            .resolve = RESOLVE_NO_XDEV | resolve };
    return (int)syscall(SYS_openat2, dir, path, &how, sizeof how);
}

int local_path_open_directory(const char *absolute_path)
{
    return open_in_mount(AT_FDCWD, absolute_path, O_DIRECTORY, RESOLVE_CACHED);
}

enum local_entry local_path_find(int dir, const char *name)
{
    auto_close int file = open_in_mount(dir, name, O_NOFOLLOW, 0);
    return file >= 0 ? LOCAL_PRESENT : errno == ENOENT ? LOCAL_ABSENT : LOCAL_UNKNOWN;
}

bool local_path_lacks_upward(const char *absolute_path, const char *name)
{
    auto_close int dir = local_path_open_directory(absolute_path);
    struct stat here, below = {};
    while (dir >= 0 && fstat(dir, &here) == 0 && local_path_find(dir, name) == LOCAL_ABSENT) {
        if (here.st_dev == below.st_dev && here.st_ino == below.st_ino)
            return true; /* the root is its own parent */
        below = here;
        int parent = open_in_mount(dir, "..", O_DIRECTORY, 0);
        cleanup_close(&dir);
        dir = parent;
    }
    return false;
}
