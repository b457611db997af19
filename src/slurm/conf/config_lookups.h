/* config_lookups.h - queries shared by the rules of check.h and by add_divvy_to_site.h. */
#ifndef DIVVY_SLURM_CONF_CONFIG_LOOKUPS_H
#define DIVVY_SLURM_CONF_CONFIG_LOOKUPS_H

#include "slurm/conf/check.h"
#include "slurm/conf/gres_list.h"

/* The site, and values that most rules need. */
struct slurm_rule_context {
    const struct slurm_site *site;
    const struct slurm_line *node;       /* this node's line in slurm.conf */
    const char *has;                     /* its Gres= value, or "" */
    const struct slurm_line *autodetect; /* see slurm_autodetect_line */
    bool plugin;                         /* Divvy's plugin is in plugstack.conf */
    struct findings *ret;
};

typedef void slurm_rule(const struct slurm_rule_context *l);

extern slurm_rule *const slurm_device_rules[]; /* NULL-terminated */
extern slurm_rule *const slurm_job_rules[];
extern slurm_rule *const slurm_plain_gpu_rules[];
extern slurm_rule *const slurm_policy_rules[]; /* only for a node that has slices on demand */
slurm_rule slurm_check_slurmd;

/*
 * Adds a finding for the line `at`, or for `file` if `at` is NULL (a missing setting). `take_wrong`
 * describes the problem; `take_write` is the correct lines or a command. Frees both.
 */
void slurm_add_finding(const struct slurm_rule_context *l, enum severity severity, const char *id,
                       const char *file, const struct slurm_line *at, char *take_wrong,
                       char *take_write);

/* The next Name= line of gres.conf for this node, starting at index *i; NULL: no more. */
const struct slurm_line *slurm_gres_line(const struct slurm_rule_context *l, size_t *i);

/* The GPU whose device file is `path` (/dev/nvidiaN); NULL: none. */
const struct inventory_gpu *slurm_gpu_of(const struct slurm_rule_context *l, const char *path);

/* Appends gres.conf lines for the GPU or its current slices; nothing if its devices are unknown. */
void slurm_add_gres_lines(const struct slurm_rule_context *l, const struct inventory_gpu *c,
                          struct text *t);

/* Is this the path of Divvy's plugin? */
bool slurm_is_plugin(const char *path);

/* Is `path` in the site's list of missing files? */
bool slurm_is_missing(const struct slurm_rule_context *l, const char *path);

/* Can Divvy partition this GPU, for any scheduler? */
bool slurm_is_partitioned(const struct inventory_gpu *c);

/* Does Divvy allocate this GPU, so that it must not be in gres.conf? */
bool slurm_is_divvy_managed(const struct slurm_site *s, const struct inventory_gpu *c);

/* A line other than slurm_node_line that defines this node; NULL: none. */
const struct slurm_line *slurm_duplicate_line(const struct slurm_site *s);

/* A setting of a node line, or of the NodeName=DEFAULT lines before it; NULL: none. */
const char *slurm_node_value(const struct slurm_site *s, const struct slurm_line *node,
                             const char *key);

/* Gres= of a line of slurm.conf, or of the NodeName=DEFAULT before it; "" if there is none. */
const char *slurm_node_gres(const struct slurm_site *s, const struct slurm_line *node);

/* Likewise, its features. */
const char *slurm_node_features(const struct slurm_site *s, const struct slurm_line *node);

/* A setting of the whole site; "" if there is none. */
const char *slurm_conf_value(const struct slurm_lines *conf, const char *key);

/* A setting of a partition, or of the PartitionName=DEFAULT lines before it; "" if there is none. */
const char *slurm_partition_value(const struct slurm_site *s, const struct slurm_line *partition,
                                  const char *key);

/* Is the node `name`, of the line `node`, in the partition, perhaps through a NodeSet? */
bool slurm_partition_has_node(const struct slurm_site *s, const struct slurm_line *partition,
                              const struct slurm_line *node, const char *name);

/* Does a line of slurm.conf count this GRES, with this type unless it is NULL? */
bool slurm_any_node_has(const struct slurm_lines *conf, const char *name, const char *type);

/*
 * The features of a node line whose Gres= is `gres`, with the one that tells divvy submit the GiB of
 * the smallest plain GPU: "ib,divvy_gpumem80". NULL: they need no change. Caller frees.
 */
char *slurm_new_features(const struct slurm_site *s, const struct slurm_line *node,
                         const char *gres);

enum slurm_detection {
    SLURM_DETECT_OFF,
    SLURM_DETECT_SLICES, /* nvml, full: whole GPUs and MIG slices */
    SLURM_DETECT_GPUS,   /* nvidia: one device per GPU, even in MIG mode */
    SLURM_DETECT_OTHER,  /* another vendor's devices, which Divvy cannot count */
};
enum slurm_detection slurm_detection(const struct slurm_site *s);

/* GPUs that gres.conf lists for this node with device files. slurmd ignores those without. */
uint64_t slurm_listed_gpus(const struct slurm_site *s);

/* Is it a GRES that divides GPUs (mps, shard), and has no devices of its own? */
bool slurm_is_sharing_gres(const char *name);

/* Is a boolean setting true? NULL is not. */
bool slurm_is_true(const char *value);

/* The line of gres.conf that makes slurmd detect this node's NVIDIA GPUs; NULL: none. */
const struct slurm_line *slurm_autodetect_line(const struct slurm_site *s);

/* AutoDetect's type for a GPU, or for its slice of `profile` if that is not NULL. Caller frees. */
char *slurm_detected_name(const struct gpu *c, const char *profile);

/* The device files of a line of gres.conf ("" if none), and the number of devices. */
const char *slurm_line_files(const struct slurm_line *line);
uint64_t slurm_line_devices(const struct slurm_line *line);

#endif
