#include "slurm/conf/site_policy.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define GPU_WEIGHT "gres/gpu"

static const char *setting(const struct slurm_lines *conf, const char *key)
{
    const struct slurm_line *line = slurm_find(conf, key);
    return line ? slurm_value(line, key) : "";
}

bool slurm_policy_has_database(const struct slurm_lines *conf)
{
    return strcasestr(setting(conf, "AccountingStorageType"), "slurmdbd");
}

/* Contain and X11 imply Alloc (slurm.conf(5)). */
bool slurm_policy_prolog_at_allocation(const struct slurm_lines *conf)
{
    const char *flags = setting(conf, "PrologFlags");
    return slurm_list_has(flags, "Alloc") || slurm_list_has(flags, "Contain") ||
           slurm_list_has(flags, "X11");
}

/* A site that bills GPUs only by type gets the weight of the first type. */
char *slurm_policy_billing_weights(const struct slurm_line *line, uint32_t gpu_units)
{
    const char *weights = slurm_value(line, "TRESBillingWeights");
    if (!weights || strcasestr(weights, "gres/unit") || strcasestr(weights, "gres/mig"))
        return NULL;
    const char *gpu = strcasestr(weights, GPU_WEIGHT "=");
    gpu = gpu ? gpu : strcasestr(weights, GPU_WEIGHT ":");
    const char *value = gpu ? strchr(gpu, '=') : NULL;
    double weight = value ? strtod(value + 1, NULL) : 0;
    return weight > 0 && gpu_units ? text_fmt("%s,GRES/unit=%g", weights, weight / gpu_units)
                                   : NULL;
}

struct gpu_defaults {
    unsigned long mem_mib, cpus; /* 0: not set */
};

static struct gpu_defaults defaults_of(const struct slurm_line *line, struct gpu_defaults inherited)
{
    const char *mem = slurm_value(line, "DefMemPerGPU"), *cpus = slurm_value(line, "DefCpuPerGPU");
    return (struct gpu_defaults){ mem ? strtoul(mem, NULL, 10) : inherited.mem_mib,
                                  cpus ? strtoul(cpus, NULL, 10) : inherited.cpus };
}

static void add_defaults(struct text *t, const char *partition, struct gpu_defaults d)
{
    if ((!d.mem_mib && !d.cpus) || strpbrk(partition, "'\\"))
        return;
    text_addf(t, " ['%s'] = {", partition);
    if (d.mem_mib)
        text_addf(t, " mem = %lu,", d.mem_mib);
    if (d.cpus)
        text_addf(t, " cpus = %lu,", d.cpus);
    text_add(t, " },");
}

void slurm_policy_add_gpu_defaults(struct text *t, const struct slurm_lines *conf)
{
    struct gpu_defaults site = { 0 }, partitions = { 0 };
    text_add(t, "local per_gpu = {");
    for (size_t i = 0; conf && i < conf->count; i++) {
        const struct slurm_line *line = &conf->lines[i];
        const char *partition = slurm_value(line, "PartitionName");
        if (!partition)
            site = defaults_of(line, site);
        else if (strcasecmp(partition, "DEFAULT") == 0)
            partitions = defaults_of(line, partitions);
        else
            add_defaults(t, partition, defaults_of(line, partitions));
    }
    add_defaults(t, "", site);
    text_add(t, " }\n");
}
