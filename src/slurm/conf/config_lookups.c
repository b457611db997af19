/* The settings of slurm.conf that are inherited, and the members of partitions. */
#include "slurm/conf/config_lookups.h"

const char *slurm_conf_value(const struct slurm_lines *conf, const char *key)
{
    const struct slurm_line *line = slurm_find(conf, key);
    return line ? slurm_value(line, key) : "";
}

const char *slurm_node_features(const struct slurm_site *s, const struct slurm_line *node)
{
    const char *features = slurm_node_value(s, node, "Features");
    if (!features || slurm_value(node, "Feature"))
        features = slurm_node_value(s, node, "Feature");
    return features ? features : "";
}

const char *slurm_partition_value(const struct slurm_site *s, const struct slurm_line *partition,
                                  const char *key)
{
    const char *value = slurm_value(partition, key);
    for (const struct slurm_line *line = partition; !value && line > s->conf.lines;)
        if (slurm_list_has(slurm_value(--line, "PartitionName"), "DEFAULT"))
            value = slurm_value(line, key);
    return value ? value : "";
}

static bool lists_node(const char *nodes, const char *name)
{
    return nodes && (slurm_list_has(nodes, "ALL") || slurm_hostlist_has(nodes, name));
}

bool slurm_partition_has_node(const struct slurm_site *s, const struct slurm_line *partition,
                              const struct slurm_line *node, const char *name)
{
    const char *members = slurm_partition_value(s, partition, "Nodes");
    for (size_t i = 0; i < s->conf.count; i++) {
        const struct slurm_line *line = &s->conf.lines[i];
        const char *set = slurm_value(line, "NodeSet"), *feature = slurm_value(line, "Feature");
        if (!set || !slurm_list_has(members, set))
            continue;
        if (lists_node(slurm_value(line, "Nodes"), name))
            return true;
        if (feature && slurm_list_has(slurm_node_features(s, node), feature))
            return true;
    }
    return lists_node(members, name);
}
