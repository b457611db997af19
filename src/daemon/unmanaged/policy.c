/* Classifies GPU processes, and decides what to do about unmanaged ones. */
#include "daemon/unmanaged/policy.h"

#include <stdlib.h>
#include <string.h>

#include "base/macros.h"
#include "base/text.h"

#define REGULAR_UID_MIN 1000
#define NOBODY 65534
/* The UID range that systemd assigns to services with DynamicUser=. */
#define DYNAMIC_FROM 61184
#define DYNAMIC_TO 65519

bool uid_is_regular_user(uid_t uid)
{
    return uid != (uid_t)-1 && uid >= REGULAR_UID_MIN && uid != NOBODY;
}

bool uid_is_dynamic_user(uid_t uid, const char *cgroups)
{
    return uid >= DYNAMIC_FROM && uid <= DYNAMIC_TO && cgroup_is_service(cgroups);
}

/* Any user can name a program after a monitor. Only display servers may run as regular users. */
static bool is_service(const struct process_observation *s)
{
    return s->service && (!uid_is_regular_user(s->uid) || s->dynamic_user || s->graphics);
}

enum process_class process_class(const struct process_observation *s)
{
    bool harmless = s->small && (s->graphics || s->mps_server);
    return s->of_job       ? PROCESS_CLASS_JOB
           : is_service(s) ? PROCESS_CLASS_SERVICE
           : s->leased     ? PROCESS_CLASS_LEASE
           : s->scheduled  ? PROCESS_CLASS_SCHEDULER
           : harmless      ? PROCESS_CLASS_SERVICE
           : s->expected   ? PROCESS_CLASS_EXPECTED
                           : PROCESS_CLASS_UNMANAGED;
}

enum process_ownership process_standing(enum process_class whose, bool much_memory)
{
    bool beside =
        whose == PROCESS_CLASS_SERVICE || (whose == PROCESS_CLASS_EXPECTED && !much_memory);
    return whose == PROCESS_CLASS_UNMANAGED ? OWNERSHIP_UNMANAGED
           : beside                         ? OWNERSHIP_EXEMPT
                                            : OWNERSHIP_MANAGED;
}

bool lease_admits(const struct lease_request *l, uid_t uid, bool container)
{
    bool for_anybody = l->uid == (uid_t)-1 || l->uid == 0;
    if (for_anybody || uid == l->uid || uid == (uid_t)-1 || uid == 0 || container)
        return true;
    return strcmp(l->kind, LEASE_KIND_MANUAL) != 0 && !uid_is_regular_user(uid);
}

/* ---- cgroups ---- */

static bool runs_user_programs(const char *unit)
{
    static const char *const units[] = { "cron.service", "crond.service", "atd.service",
                                         "ssh.service", "sshd.service" };
    for (size_t i = 0; i < ARRAY_LEN(units); i++)
        if (text_starts(unit, units[i]))
            return true;
    return false;
}

bool cgroup_is_service(const char *cgroups)
{
    const char *at = cgroups;
    while ((at = strstr(at, "/system.slice/"))) {
        const char *unit = at + strlen("/system.slice/");
        size_t len = strcspn(unit, "/\n");
        while (unit[len] == '/' && len > 6 && strncmp(unit + len - 6, ".slice", 6) == 0) {
            unit += len + 1; /* as system-foo.slice/foo@1.service */
            len = strcspn(unit, "/\n");
        }
        if (len > 8 && strncmp(unit + len - 8, ".service", 8) == 0)
            return !runs_user_programs(unit);
        at = unit;
    }
    return false;
}

bool cgroup_is_of_unit(const char *cgroups, const char *unit)
{
    const char *suffix = strstr(unit, ".service");
    int len = (int)(suffix ? (size_t)(suffix - unit) : strlen(unit));
    auto_free char *own = text_fmt("/%.*s.service", len, unit);
    auto_free char *scope = text_fmt("/%.*s-", len, unit);
    auto_free char *parent = text_fmt("/%.*s/", len, unit);
    if (strstr(cgroups, own))
        return true;
    return cgroup_is_container(cgroups) && (strstr(cgroups, scope) || strstr(cgroups, parent));
}

bool cgroup_is_container(const char *cgroups)
{
    return strstr(cgroups, "docker") || strstr(cgroups, "containerd") ||
           strstr(cgroups, "kubepods");
}

bool cgroup_is_of_pool(const char *cgroups, enum gpu_pool pool)
{
    return (pool == POOL_SLURM && strstr(cgroups, "slurm")) ||
           (pool == POOL_KUBERNETES && strstr(cgroups, "kubepods"));
}

uint32_t cgroup_slurm_job(const char *cgroups)
{
    const char *slurm = strstr(cgroups, "slurm");
    const char *job = slurm ? strstr(slurm, "/job_") : NULL;
    char *end = NULL;
    if (!job)
        return 0;
    unsigned long long id = strtoull(job + strlen("/job_"), &end, 10);
    return id <= UINT32_MAX && strchr("/\n", *end) ? (uint32_t)id : 0;
}

/* ---- actions ---- */

enum unmanaged_action unmanaged_next_action(const struct unmanaged_observation *s)
{
    if (!s->reported)
        return s->named ? UNMANAGED_NOTIFY : UNMANAGED_KEEP;
    if (!s->may_end)
        return UNMANAGED_KEEP;
    if (s->warned_us < 0)
        return UNMANAGED_WARN;
    if (s->warned_us < s->after_us)
        return UNMANAGED_KEEP;
    if (s->ended_us < 0)
        return UNMANAGED_TERM;
    return s->ended_us >= s->kill_wait_us && !s->killed ? UNMANAGED_KILL : UNMANAGED_KEEP;
}
