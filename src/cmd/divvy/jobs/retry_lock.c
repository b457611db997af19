#include "cmd/divvy/jobs/retry_lock.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/text.h"

#define PAUSE_MS 10
#define TRIES_MAX 1000

static int lock = -1;

void retry_lock_take(void)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    auto_free char *name = text_fmt("divvy-retry-%u", (unsigned)geteuid());
    text_fit(address.sun_path + 1, sizeof address.sun_path - 1, name);
    lock = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    for (int tries = 0; lock >= 0 && tries < TRIES_MAX; tries++) {
        if (bind(lock, (const struct sockaddr *)&address, sizeof address) == 0 ||
            errno != EADDRINUSE)
            return;
        (void)poll(NULL, 0, PAUSE_MS); /* an interruption only shortens the pause */
    }
}

void retry_lock_release(void)
{
    if (lock >= 0)
        (void)close(take_fd(lock)); /* nothing is buffered */
}
