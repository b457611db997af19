#include "host/filter/logins.h"

#include <string.h>

#include "base/file.h"
#include "base/proc.h"
#include "host/filter/discover.h"

#define PAM_DIR "/etc/pam.d"
#define PAM_FILE_MAX 65536
#define ANY_USER ((uid_t)-1)

static bool pam_file_adopts(int dir, const char *name)
{
    auto_free char *text = NULL;
    if (file_read(dir, name, PAM_FILE_MAX, &text, NULL, NULL) < 0)
        return false;
    for (char *rest = text, *line; (line = strsep(&rest, "\n"));) {
        line[strcspn(line, "#")] = '\0';
        if (strstr(line, "pam_slurm_adopt"))
            return true;
    }
    return false;
}

/* Reads every file, because that of sshd may include any other. */
static bool pam_adopts_logins(const char *root)
{
    auto_free char *path = file_under(root, PAM_DIR);
    auto_dir DIR *dir = opendir(path);
    for (const struct dirent *entry; dir && (entry = readdir(dir));)
        if (entry->d_name[0] != '.' && pam_file_adopts(dirfd(dir), entry->d_name))
            return true;
    return false;
}

static bool starts_slurm_jobs(pid_t pid)
{
    auto_free char *name = proc_read(pid, "comm", NULL);
    return text_same(name, "slurmd\n") || text_same(name, "slurmstepd\n");
}

static bool closes_slurm_gpus(const struct filter_policy *p, const struct filter_rules *r,
                              const char *cgroup)
{
    if (!filter_cgroup_within(cgroup, p->scope))
        return false;
    for (const struct filter_gpu *g = p->gpus; g < p->gpus + p->gpu_count; g++)
        if (g->logins_only && !filter_rules_allow(r, g->major, g->minor, ANY_USER, cgroup))
            return true;
    return false;
}

/* Only root's processes count, because any user can give a program Slurm's name. */
static bool slurm_runs_in_login(const struct filter_policy *p, const struct filter_rules *r)
{
    auto_dir DIR *proc = opendir("/proc");
    struct filter_process process;
    pid_t pid;
    while (proc_next(proc, &pid)) {
        if (!starts_slurm_jobs(pid) || !filter_process_read(pid, &process))
            continue;
        auto_free char *cgroup = process.cgroup;
        if (process.uid == 0 && closes_slurm_gpus(p, r, cgroup))
            return true;
    }
    return false;
}

static const char *find_obstacle(const struct filter_policy *p, const char *root)
{
    AUTO(filter_rules) struct filter_rules rules = FILTER_RULES_INIT;
    if (pam_adopts_logins(root))
        return "pam_slurm_adopt decides which GPUs a login gets";
    filter_discover_rules(p, &rules);
    if (rules.slurm_gpu_count && !rules.login_count)
        return "logins have no cgroup of their own, which needs systemd";
    if (slurm_runs_in_login(p, &rules))
        return "slurmd or one of its jobs runs in a login; start slurmd with systemctl";
    return NULL;
}

void filter_logins_spare_slurm(struct filter_policy *p, const char *root)
{
    const char *why = filter_policy_has_slurm_gpus(p) ? find_obstacle(p, root) : NULL;
    text_fit(p->slurm_open_why, sizeof p->slurm_open_why, why ? why : "");
    if (!why)
        return;
    size_t kept = 0;
    for (size_t i = 0; i < p->gpu_count; i++)
        if (!p->gpus[i].logins_only)
            p->gpus[kept++] = p->gpus[i];
    p->gpu_count = kept;
}
