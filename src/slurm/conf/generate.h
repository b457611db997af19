/*
 * generate.h - generates the Slurm configuration for a node whose GPUs Divvy partitions.
 *
 * Generated settings come with a comment that gives their purpose, for administrators who merge
 * them into existing files. No I/O.
 */
#ifndef DIVVY_SLURM_CONF_GENERATE_H
#define DIVVY_SLURM_CONF_GENERATE_H

#include "slurm/conf/allocatable_gres_counts.h"
#include "slurm/conf/parser.h"

struct slurm_host {
    const char *name; /* or a host list of identical nodes: "node[1-8]" */
    uint32_t cpus;
    uint64_t mem_mib;
    const char *plugin;             /* path of slice.so */
    const char *plugin_include;     /* the path to include (plugstack.h); NULL: unknown */
    const char *root;               /* DIVVY_ROOT of a private instance, or NULL */
    uint32_t release;               /* Slurm release: 2205, 2411; 0: unknown */
    bool fixed_slices;              /* some node of the site has a type such as gpu:2g.20gb */
    bool plain_gpus;                /* some node of the site has the GRES gpu */
    bool all_requests;              /* the plugin gets requests=all (room_gres.h) */
    const struct slurm_lines *conf; /* the site's slurm.conf; may be NULL */
    const struct slurm_static_types *types; /* static_types.h; may be NULL */
    /* Set if the site already defines these nodes (add_divvy_to_site.h); otherwise NULL. */
    const char *node_lines, *gres_lines, *gres_types;
};

struct slurm_file {
    const char *name;
    char *text; /* owned */
};

/*
 * Generates the files for Slurm's configuration directory. `ret` must hold SLURM_FILES_MAX entries,
 * and is terminated by one whose name is NULL. Release it with slurm_files_done.
 */
#define SLURM_FILES_MAX 8u
void slurm_write_files(const struct slurm_host *n, const struct inventory *inv,
                       const struct slurm_counts *c, struct slurm_file *ret);
void slurm_files_done(struct slurm_file *files);

/* The GresTypes that a node with these counts needs. */
const char *slurm_gres_types(const struct slurm_counts *c);

/* The plugin's line for plugstack.conf. Caller frees. */
char *slurm_plugstack_line(const struct slurm_host *n);

/* Appends the lines that the administrator must add to slurm.conf. */
void slurm_add_conf_lines(struct text *t, const struct slurm_host *n, const struct slurm_counts *c);

/*
 * The text with Divvy's counts from `gres` merged into Gres= of this node's line. Everything else
 * stays as it is. NULL: nothing changes, there is no such value, or it spans several lines.
 */
char *slurm_set_gres(const char *text, const char *node, const char *gres);

#endif
