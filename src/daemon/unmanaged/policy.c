#include "daemon/unmanaged/policy.h"

#include <stdlib.h>
#include <string.h>

#include "base/text.h"

#define PERSONS_FROM 1000
#define NOBODY 65534
/* Those that systemd gives to services with DynamicUser= */
#define DYNAMIC_FROM 61184
#define DYNAMIC_TO 65519

bool is_persons(uid_t uid)
{
    return uid != (uid_t)-1 && uid >= PERSONS_FROM && uid != NOBODY &&
           !(uid >= DYNAMIC_FROM && uid <= DYNAMIC_TO);
}

/* Anybody may give his program the name of a monitor; a display server is often its user's. */
static bool is_service(const struct process_sight *s)
{
    return s->service && (!is_persons(s->uid) || s->graphics);
}

enum process_whose process_whose(const struct process_sight *s)
{
    bool harmless = s->small && (s->graphics || s->mps_server);
    return s->of_job       ? WHOSE_JOB
           : is_service(s) ? WHOSE_SERVICE
           : s->leased     ? WHOSE_LEASE
           : s->scheduled  ? WHOSE_SCHEDULER
           : harmless      ? WHOSE_SERVICE
           : s->expected   ? WHOSE_EXPECTED
                           : WHOSE_STRANGER;
}

enum process_standing process_standing(enum process_whose whose, bool much_memory)
{
    bool beside = whose == WHOSE_SERVICE || (whose == WHOSE_EXPECTED && !much_memory);
    return whose == WHOSE_STRANGER ? STANDING_STRANGER : beside ? STANDING_BESIDE : STANDING_KNOWN;
}

bool lease_admits(const struct lease_order *l, uid_t uid, bool container)
{
    bool for_anybody = l->uid == (uid_t)-1 || l->uid == 0;
    if (for_anybody || uid == l->uid || uid == (uid_t)-1 || uid == 0 || container)
        return true;
    return strcmp(l->kind, LEASE_BY_HAND) != 0 && !is_persons(uid);
}

/* ---- cgroups ---- */

static bool starts_programs_of_persons(const char *unit)
{
    static const char *const units[] = { "cron.service", "crond.service", "atd.service",
                                         "ssh.service", "sshd.service" };
    for (size_t i = 0; i < sizeof units / sizeof *units; i++)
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
            return !starts_programs_of_persons(unit);
        at = unit;
    }
    return false;
}

bool cgroup_is_container(const char *cgroups)
{
    return strstr(cgroups, "docker") || strstr(cgroups, "containerd") ||
           strstr(cgroups, "kubepods");
}

bool cgroup_is_of_pool(const char *cgroups, enum card_pool pool)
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

/* ---- what is due ---- */

enum stranger_action stranger_next(const struct stranger_sight *s)
{
    if (!s->told)
        return s->named ? STRANGER_TELL : STRANGER_STAYS;
    if (!s->may_end)
        return STRANGER_STAYS;
    if (s->warned_us < 0)
        return STRANGER_WARN;
    if (s->warned_us < s->after_us)
        return STRANGER_STAYS;
    if (s->ended_us < 0)
        return STRANGER_TERM;
    return s->ended_us >= s->kill_wait_us && !s->killed ? STRANGER_KILL : STRANGER_STAYS;
}
