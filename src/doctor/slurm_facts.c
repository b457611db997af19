#include "doctor/slurm_facts.h"

#include "base/strv.h"
#include "core/job/job.h"
#include "slurm/conf/rules.h"

static bool add_file(const char *name, void *arg)
{
    if (strv_count(*(char ***)arg) == SLURM_DEVICES_MAX)
        return true;
    strv_add(arg, name);
    return false;
}

void slurm_facts_read(const struct slurm_lines *conf, const struct slurm_lines *gres,
                      const char *host, struct slurm_facts *ret)
{
    const struct slurm_site site = { .node = (char *)host, .conf = *conf, .gres = *gres };
    const struct slurm_line *node = slurm_node_line(&site), *line = slurm_find(conf, "GresTypes");
    if (line)
        (void)slurm_hostlist_for_each(slurm_value(line, "GresTypes"), add_file,
                                      &ret->gres_types); /* visits every entry */
    ret->known = node != NULL;
    ret->autodetect = slurm_autodetect_line(&site) != NULL;
    ret->listed = (uint32_t)slurm_listed_gpus(&site);
    ret->gpus = node ? (uint32_t)slurm_gres_sum(slurm_node_gres(&site, node), "gpu", NULL) : 0;
    if (slurm_detection(&site) == SLURM_DETECT_OTHER && ret->gpus > ret->listed)
        ret->gpus = ret->listed; /* the rest are another vendor's GPUs */
    for (size_t i = 0; (line = slurm_gres_line(&(struct slurm_rule_context){ .site = &site }, &i));)
        if (slurm_list_has(slurm_value(line, "Name"), "gpu"))
            (void)slurm_hostlist_for_each(slurm_line_files(line), add_file,
                                          &ret->files); /* visits every entry */
}
