#include "sim/vgpu/open_gpus.h"

#include <errno.h>
#include <fcntl.h>

#include "base/cleanup.h"
#include "base/text.h"

int open_gpus_begin(const char *dir, bool exclusive)
{
    auto_free char *path = text_fmt("%s/state", dir);
    return open(path, (exclusive ? O_RDWR : O_RDONLY) | O_CLOEXEC | O_NOFOLLOW);
}

void open_gpus_add(int fd, uint32_t gpu)
{
    struct flock byte = { .l_type = F_RDLCK, .l_start = gpu, .l_len = 1 };
    while (fcntl(fd, F_OFD_SETLKW, &byte) < 0 && errno == EINTR)
        ;
}

bool open_gpus_lock_out(int fd, uint32_t gpu)
{
    struct flock byte = { .l_type = F_WRLCK, .l_start = gpu, .l_len = 1 };
    return fcntl(fd, F_OFD_SETLK, &byte) == 0 || (errno != EAGAIN && errno != EACCES);
}

bool open_gpus_has_others(int fd, uint32_t gpu)
{
    struct flock byte = { .l_type = F_WRLCK, .l_start = gpu, .l_len = 1 };
    return fcntl(fd, F_OFD_GETLK, &byte) == 0 && byte.l_type != F_UNLCK;
}
