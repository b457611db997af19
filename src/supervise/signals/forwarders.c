#include "supervise/signals/forwarders.h"

#include <signal.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/map.h"
#include "base/parse/string_table.h"
#include "base/proc.h"
#include "base/subprocess.h"
#include "supervise/descendants.h"
#include "supervise/signals/signal_delivery.h"

bool forwarder_passes_on(const char *name, const char *status, int sig)
{
    static const char *const launchers[] = { "uv", "pixi" };
    return STRING_TABLE_HAS(name, launchers) && signal_is_caught(status, sig);
}

struct group_signal {
    pid_t group;
    int signal;
    struct map spared; /* a set of PIDs */
};

static void find_spared(void *user, pid_t pid)
{
    struct group_signal *s = user;
    struct proc_stat parent_stat;
    pid_t parent = getpgid(pid) == s->group ? signal_target_parent(pid) : 0;
    if (!parent || getpgid(parent) != s->group || !proc_stat_of(parent, &parent_stat))
        return;
    auto_free char *status = signal_target_read_status(parent);
    if (status && forwarder_passes_on(parent_stat.name, status, s->signal))
        map_put(&s->spared, (uint64_t)(s->signal == SIGTERM ? pid : parent), s);
}

static void signal_member(void *user, pid_t pid)
{
    const struct group_signal *s = user;
    if (getpgid(pid) == s->group && !map_get(&s->spared, (uint64_t)pid))
        (void)kill(pid, s->signal); /* it may have exited */
}

void forwarders_signal_group(pid_t group, int sig)
{
    struct group_signal s = { .group = group, .signal = sig, .spared = MAP_INIT };
    (void)descendants_each(getpid(), find_spared, &s, NULL); /* then nobody is spared */
    bool is_sent = s.spared.count && descendants_each(getpid(), signal_member, &s, NULL) >= 0;
    if (!is_sent)
        subprocess_signal_group(group, sig);
    map_done(&s.spared);
}
