/* Lists the processes outside jobs and leases that maintenance waits for. */
#include <string.h>

#include "base/proc.h"
#include "daemon/daemon.h"
#include "daemon/unmanaged/internal.h"

#define PROGRAM_NAME_MAX 15 /* the kernel keeps no more */

bool unmanaged_is_listed_service(const struct daemon *d, const char *name, const char *cgroups)
{
    const struct field_strings *services = &d->config.maintenance.services;
    for (size_t i = 0; i < services->count; i++)
        if (strncmp(services->words[i], name, PROGRAM_NAME_MAX) == 0 ||
            cgroup_is_of_unit(cgroups, services->words[i]))
            return true;
    return false;
}

static bool is_awaited_kind(const struct tracked_process *v)
{
    if (v->stopped_by_maintenance || tracked_process_is_tolerated(v))
        return false;
    return v->whose == PROCESS_CLASS_UNMANAGED || v->whose == PROCESS_CLASS_EXPECTED;
}

/* A lost GPU or driver, which is a reason for maintenance, never reports that a process is gone. */
static bool is_current(const struct tracked_process *v)
{
    struct proc_stat st;
    if (clock_now().boot_us - v->seen_us < QUIET_TIME_US)
        return true;
    return !v->left_us && proc_stat_of(v->pid, &st) && st.start_ticks == v->start_ticks;
}

bool unmanaged_next_awaited(const struct daemon *d, const char *gpu_uuid, size_t *at,
                            struct holder *ret)
{
    const struct unmanaged_state *s = d->unmanaged;
    while (s && *at < s->visitors.count + s->quiet.count) {
        size_t i = (*at)++;
        bool tracked = i < s->visitors.count;
        const struct tracked_process *v =
            tracked ? s->visitors.list[i] : &s->quiet.ended[i - s->visitors.count];
        if (tracked && v->left_us)
            continue;
        if (text_same(v->part.gpu_uuid, gpu_uuid) && is_awaited_kind(v) && is_current(v)) {
            *ret = unmanaged_holder(v);
            return true;
        }
    }
    return false;
}
