#include "supervise/signals/termination.h"

#include <signal.h>
#include <sys/wait.h>

#define HANGUP_GRACE_US (2 * CLOCK_SECOND)
#define KILL_AGAIN_US (CLOCK_SECOND / 10)

void termination_begin(struct termination *n, int first, int64_t now_us)
{
    n->signal = first;
    n->due_us = now_us;
}

static int take_notice(struct termination *n, int64_t now_us, int64_t limit_us)
{
    int sig = n->notice.signal;
    int64_t end_us = now_us + n->notice.grace_us;
    n->notice.signal = 0;
    n->in_grace = true;
    n->signal = SIGTERM;
    n->due_us = limit_us && limit_us < end_us ? limit_us : end_us;
    return sig;
}

int termination_next_signal(struct termination *n, int64_t now_us, int64_t limit_us)
{
    int sig = n->signal;
    if (n->notice.signal)
        return take_notice(n, now_us, limit_us);
    n->in_grace = false;
    if (sig == SIGKILL && !n->killed_us)
        n->killed_us = now_us;
    n->signal = sig == SIGHUP ? SIGTERM : SIGKILL;
    n->due_us = now_us + (sig == SIGHUP    ? HANGUP_GRACE_US
                          : sig == SIGKILL ? KILL_AGAIN_US
                                           : n->kill_grace_us);
    return sig;
}

bool termination_spares_orphans(const struct termination *n)
{
    return n->signal && !n->killed_us;
}

bool termination_after_forwarded_signal(struct termination *n, const struct forwarded_signal *p,
                                        int status)
{
    if (!p->signal || !WIFSIGNALED(status) || WTERMSIG(status) != p->signal)
        return false;
    termination_begin(n, p->signal == SIGTERM ? SIGKILL : SIGTERM, p->until_us);
    n->in_grace = p->signal != SIGTERM;
    return true;
}
