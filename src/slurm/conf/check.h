/*
 * check.h - what is wrong with Slurm's files on a node with GPUs?
 *
 * Pure: the files, the cards and what else was seen go in, findings come out, those that do
 * most harm first. A finding names file and line (0: the file lacks it), what happens, and the
 * lines to write. What is not known is no finding.
 *
 *     AUTO(findings) struct findings found = FINDINGS_INIT;
 *     slurm_check(&site, &found);
 *
 * A new rule is a function in check_devices.c or check_jobs.c, its line in the list there, and
 * a site in tests/unit/slurm/conf/test_check.c on which it speaks.
 */
#ifndef DIVVY_SLURM_CONF_CHECK_H
#define DIVVY_SLURM_CONF_CHECK_H

#include "core/proto/doctor_finding.h"
#include "host/grant/grant.h"
#include "core/gpu/inventory.h"
#include "slurm/conf/parser.h"

/* What was seen of a site from one of its nodes. */
struct slurm_site {
    char *node; /* this machine, as Slurm calls it */
    struct slurm_lines conf, gres, cgroup, plugstack;
    char *conf_name, *gres_name, *cgroup_name, *plugstack_name; /* paths, for people */
    struct inventory inv;
    struct device_numbers numbers;
    /* Files that gres.conf and plugstack.conf name and that are not there; of a list the first. */
    char **missing;
    bool no_nvml_link; /* libnvidia-ml.so is not there without its version, and .so.1 is */
    bool hybrid;       /* control groups of both versions are mounted */
};

#define SLURM_SITE_INIT                                                                            \
    {                                                                                              \
        .node = NULL                                                                               \
    }
void slurm_site_done(struct slurm_site *s);

/* The line of slurm.conf that has this node and its Gres=; NULL: none. */
const struct slurm_line *slurm_node_line(const struct slurm_site *s);

/* Is the file one that a configless slurmd fetched from its controller? */
bool slurm_is_cached_copy(const char *path);

/* The line of plugstack.conf that loads Divvy's plugin; NULL: none. */
const struct slurm_line *slurm_plugin_line(const struct slurm_site *s);

/* Does Divvy's plugin have busy=wait in plugstack.conf? */
bool slurm_plugin_has_busy_wait(const struct slurm_site *s);

/* Is there a placeholder node that is always down and lists the possible slices? */
bool slurm_has_placeholder_node(const struct slurm_site *s);

/* -ENOENT: slurm.conf has no line for this node, so nothing can be said of it. */
int slurm_check(const struct slurm_site *s, struct findings *ret, struct err *e);

#endif
