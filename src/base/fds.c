#include "base/fds.h"

#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#ifndef SYS_close_range
#define SYS_close_range 436 /* on every architecture */
#endif
#define ON_EXEC (1u << 2) /* CLOSE_RANGE_CLOEXEC, since 5.11 */

#define FALLBACK_FD_MAX 65536 /* the fallback loop stops here */

static int highest(int last)
{
    long limit = sysconf(_SC_OPEN_MAX);
    int most = limit > 0 && limit < FALLBACK_FD_MAX ? (int)limit : FALLBACK_FD_MAX;
    return last < most ? last : most;
}

void fds_close(int first, int last)
{
    if (first > last || syscall(SYS_close_range, (unsigned)first, (unsigned)last, 0u) == 0)
        return;
    for (int fd = first; fd <= highest(last); fd++)
        (void)close(fd);
}

void fds_close_on_exec(int first)
{
    if (syscall(SYS_close_range, (unsigned)first, ~0u, ON_EXEC) == 0)
        return;
    for (int fd = first; fd <= highest(FALLBACK_FD_MAX); fd++)
        (void)fcntl(fd, F_SETFD, FD_CLOEXEC); /* most are not open */
}
