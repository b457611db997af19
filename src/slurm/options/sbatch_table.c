#include "slurm/options/sbatch_table.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "base/parse/suggest.h"

static const struct known known[] = {
    { "job-name", 'J', "--name", TAKE },
    { "output", 'o', "--output", OUTPUT },
    { "time", 't', "--time", TIME },
    { "account", 'A', "--account", TAKE },
    { "array", 'a', "--array", TAKE },
    { "dependency", 'd', "--dependency", DEPENDS },
    { "begin", 'b', "--begin", BEGIN },
    { "deadline", 0, "--deadline", BEGIN },
    { "qos", 'q', "--qos", TAKE },
    { "chdir", 'D', "--chdir", TAKE },
    { "export", 0, "--env", EXPORT },
    { "cpus-per-task", 'c', "--cpus", CPUS },
    { "mem", 0, "--mem", MEM },
    { "gpus", 'G', "--gpus", GPUS },
    { "gpus-per-node", 0, "--gpus", GPUS },
    { "gres", 0, "--gpus", GRES },
    { "signal", 0, "--signal", SIGNAL },
    { "hold", 'H', "--hold", FLAG },
    { "requeue", 0, "--requeue-on-fault", REQUEUE },
    { "no-requeue", 0, "--no-requeue", REQUEUE },
    { "nodes", 'N', NULL, ONE },
    { "ntasks", 'n', "--tasks", TASKS },
    { "ntasks-per-node", 0, NULL, TASKS },
    { "partition", 'p', NULL, LEFT_OUT },
    { "error", 'e', "--error", OUTPUT },
    { "mail-type", 0, "--mail-type", MAIL_TYPE },
    { "mail-user", 0, "--mail-user", MAIL_USER },
    { "constraint", 'C', NULL, LEFT_OUT },
    { "prefer", 0, NULL, LEFT_OUT },
    { "comment", 0, NULL, LEFT_OUT },
    { "open-mode", 0, "--append", OPEN_MODE },
    { "kill-on-invalid-dep", 0, "--keep-invalid", INVALID_DEPENDENCY },
    { "nice", 0, "--nice", NICE },
    { "mem-per-cpu", 0, "--mem", CPU_MEM },
    { "mem-per-gpu", 0, "--mem", GPU_MEM },
    { "cpus-per-gpu", 0, "--cpus", GPU_CPUS },
    { "gpus-per-task", 0, "--gpus", TASK_GPUS },
    { "tres-per-task", 0, "--gpus", TASK_GRES },
    { "tres-per-node", 0, "--gpus", GRES },
    { "tres-per-job", 0, "--gpus", GRES },
    { "ntasks-per-gpu", 0, NULL, GPU_TASKS },
    { "gpus-per-socket", 0, "--gpus", SOCKET_GPUS },
    { "tres-per-socket", 0, "--gpus", SOCKET_GRES },
    { "gpu-bind", 0, NULL, LEFT_OUT },
    { "gpu-freq", 0, NULL, LEFT_OUT },
    { "gres-flags", 0, NULL, LEFT_OUT },
    { "tres-bind", 0, NULL, LEFT_OUT },
    { "exclude", 'x', NULL, LEFT_OUT },
    { "nodelist", 'w', NULL, LEFT_OUT },
    { "reservation", 0, NULL, LEFT_OUT },
    { "licenses", 'L', NULL, LEFT_OUT },
    { "exclusive", 0, NULL, LEFT_OUT_FLAG },
    { "verbose", 'v', NULL, LEFT_OUT_FLAG },
    { "quiet", 'Q', NULL, SUBMITS },
    { "parsable", 0, "--quiet", SUBMITS },
    { "tasks-per-node", 0, NULL, TASKS },
    { "wckey", 0, NULL, LEFT_OUT },
    { "get-user-env", 0, NULL, LEFT_OUT_FLAG },
    { "acctg-freq", 0, NULL, LEFT_OUT },
    { "batch", 0, NULL, LEFT_OUT },
    { "bb", 0, NULL, LEFT_OUT },
    { "bbf", 0, NULL, LEFT_OUT },
    { "cluster-constraint", 0, NULL, LEFT_OUT },
    { "clusters", 'M', NULL, LEFT_OUT },
    { "contiguous", 0, NULL, LEFT_OUT_FLAG },
    { "core-spec", 'S', NULL, LEFT_OUT },
    { "cores-per-socket", 0, NULL, LEFT_OUT },
    { "cpu-freq", 0, NULL, LEFT_OUT },
    { "delay-boot", 0, NULL, LEFT_OUT },
    { "distribution", 'm', NULL, LEFT_OUT },
    { "extra-node-info", 'B', NULL, SOCKETS },
    { "gid", 0, NULL, LEFT_OUT },
    { "hint", 0, NULL, LEFT_OUT },
    { "ignore-pbs", 0, NULL, LEFT_OUT_FLAG },
    { "input", 'i', NULL, LEFT_OUT },
    { "mem-bind", 0, NULL, LEFT_OUT },
    { "mincpus", 0, NULL, LEFT_OUT },
    { "network", 0, NULL, LEFT_OUT },
    { "no-kill", 'k', NULL, LEFT_OUT_FLAG },
    { "nodefile", 'F', NULL, LEFT_OUT },
    { "ntasks-per-core", 0, NULL, LEFT_OUT },
    { "ntasks-per-socket", 0, NULL, LEFT_OUT },
    { "overcommit", 'O', NULL, LEFT_OUT_FLAG },
    { "oversubscribe", 's', NULL, LEFT_OUT_FLAG },
    { "power", 0, NULL, LEFT_OUT },
    { "priority", 0, NULL, LEFT_OUT },
    { "profile", 0, NULL, LEFT_OUT },
    { "propagate", 0, NULL, LEFT_OUT_FLAG },
    { "reboot", 0, NULL, LEFT_OUT_FLAG },
    { "sockets-per-node", 0, NULL, SOCKETS },
    { "spread-job", 0, NULL, LEFT_OUT_FLAG },
    { "switches", 0, NULL, LEFT_OUT },
    { "thread-spec", 0, NULL, LEFT_OUT },
    { "threads-per-core", 0, NULL, LEFT_OUT },
    { "time-min", 0, NULL, LEFT_OUT },
    { "tmp", 0, NULL, LEFT_OUT },
    { "uid", 0, NULL, LEFT_OUT },
    { "use-min-nodes", 0, NULL, LEFT_OUT_FLAG },
    { "wait-all-nodes", 0, NULL, LEFT_OUT },
    { "wait", 'W', NULL, SUBMITS },
    { "test-only", 0, NULL, SUBMITS },
};
#define KNOWN (sizeof known / sizeof *known)

/* These are known by their whole names alone, so that abbreviations of the others stay clear. */
static const struct known rare[] = {
    { "cluster", 0, NULL, LEFT_OUT },
    { "consolidate-segments", 0, NULL, LEFT_OUT_FLAG },
    { "container", 0, NULL, LEFT_OUT },
    { "container-id", 0, NULL, LEFT_OUT },
    { "context", 0, NULL, LEFT_OUT },
    { "export-file", 0, NULL, LEFT_OUT },
    { "external", 0, NULL, LEFT_OUT_FLAG },
    { "extra", 0, NULL, LEFT_OUT },
    { "mcs-label", 0, NULL, LEFT_OUT },
    { "mem-update", 0, NULL, LEFT_OUT },
    { "ntasks-per-tres", 0, NULL, LEFT_OUT },
    { "oom-kill-step", 0, NULL, LEFT_OUT_FLAG },
    { "resources", 0, NULL, LEFT_OUT },
    { "resv-ports", 0, NULL, LEFT_OUT_FLAG },
    { "runtime", 0, NULL, LEFT_OUT },
    { "segment", 0, NULL, LEFT_OUT },
    { "spread-segments", 0, NULL, LEFT_OUT_FLAG },
    { "stepmgr", 0, NULL, LEFT_OUT_FLAG },
};
#define RARE (sizeof rare / sizeof *rare)

bool sbatch_takes_value(const struct known *k)
{
    return k->how != FLAG && k->how != REQUEUE && k->how != NICE && k->how != LEFT_OUT_FLAG &&
           k->how != SUBMITS;
}

/* The only one that begins so, as getopt takes it. */
static const struct known *find_short(const char *name, size_t len)
{
    const struct known *found = NULL;
    for (size_t i = 0; i < KNOWN; i++)
        if (len && strncmp(known[i].name, name, len) == 0) {
            if (found)
                return NULL;
            found = &known[i];
        }
    return found;
}

static const struct known *find_rare(const char *name, size_t len)
{
    for (size_t i = 0; i < RARE; i++)
        if (strlen(rare[i].name) == len && strncmp(rare[i].name, name, len) == 0)
            return &rare[i];
    return NULL;
}

const char *sbatch_near(const char *word)
{
    const char *names[KNOWN];
    word += strspn(word, "-");
    auto_free char *name = text_fmt("%.*s", (int)strcspn(word, "="), word);
    for (size_t i = 0; i < KNOWN; i++)
        names[i] = known[i].name;
    return nearest_name(name, names, KNOWN);
}

const struct known *sbatch_find(const char *word, const char **ret_value)
{
    size_t len = strcspn(word + 1 + (word[1] == '-'), "=");
    *ret_value = NULL;
    for (size_t i = 0; i < KNOWN; i++) {
        const struct known *k = &known[i];
        if (word[1] == '-' && strlen(k->name) == len && strncmp(word + 2, k->name, len) == 0) {
            *ret_value = word[2 + len] ? word + 3 + len : NULL;
            return k;
        }
        if (word[1] != '-' && k->letter && word[1] == k->letter) {
            *ret_value = word[2] ? word + 2 + (word[2] == '=') : NULL;
            return k;
        }
    }
    const struct known *k = word[1] == '-' ? find_rare(word + 2, len) : NULL;
    if (!k && word[1] == '-')
        k = find_short(word + 2, len);
    *ret_value = k && word[2 + len] ? word + 3 + len : NULL;
    return k;
}

/* The first of all options that say the same. */
static enum how matter_of(enum how how)
{
    switch (how) {
    case GRES:
    case TASK_GPUS:
    case TASK_GRES:
    case SOCKET_GPUS:
    case SOCKET_GRES:
        return GPUS;
    case CPU_MEM:
    case GPU_MEM:
        return MEM;
    case GPU_CPUS:
        return CPUS;
    default:
        return how;
    }
}

bool sbatch_same_matter(const struct known *a, const struct known *b)
{
    enum how matter = matter_of(a->how);
    bool shared =
        matter == GPUS || matter == MEM || matter == CPUS || matter == TASKS || matter == REQUEUE;
    return a == b || (shared && matter == matter_of(b->how));
}
