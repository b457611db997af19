#include "slurm/conf/slurmd_process.h"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/proc.h"
#include "base/slurmd_name.h"

/* NSpid has one number for each PID namespace, from that of /proc down to the process's own. */
static bool is_roots_in_this_namespace(pid_t pid)
{
    auto_free char *status = proc_read(pid, "status", NULL);
    const char *uid = proc_status_value(status, "Uid"), *ids = proc_status_value(status, "NSpid");
    if (!uid || !ids || strtoul(uid, NULL, 10) != 0)
        return false;
    char *end;
    return strtol(ids, &end, 10) == pid && *end == '\n';
}

struct slurmd_process slurmd_process_find(void)
{
    struct proc_stat st;
    struct slurmd_process found = { .absent = proc_stat_of(1, &st) };
    uint64_t oldest_ticks = UINT64_MAX; /* slurmd's children have its name until they execute */
    auto_dir DIR *proc = opendir("/proc");
    for (pid_t pid; proc_next(proc, &pid);) {
        if (!proc_stat_of(pid, &st) || st.exiting || !slurmd_has_name(st.name))
            continue;
        found.absent = false;
        if (st.start_ticks < oldest_ticks && is_roots_in_this_namespace(pid)) {
            oldest_ticks = st.start_ticks;
            found.pid = pid;
        }
    }
    return found;
}
