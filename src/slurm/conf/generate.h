/*
 * generate.h - Slurm's files for a node whose slices Divvy cuts.
 *
 * Each line has its reason beside it, so that whoever merges them into his own files knows
 * which he needs. Pure.
 */
#ifndef DIVVY_SLURM_CONF_GENERATE_H
#define DIVVY_SLURM_CONF_GENERATE_H

#include "slurm/conf/gres_counts.h"

struct slurm_host {
    const char *name; /* or several with the same cards: "node[1-8]" */
    uint32_t cpus;
    uint64_t mem_mib;
    const char *plugin; /* path of slice.so */
    const char *root;   /* of a private Divvy; NULL: the machine's */
    uint32_t release;   /* 2205, 2411; 0: not known */
    bool fixed_slices;  /* some node of the site has a type such as gpu:2g.20gb */
    /* From the files of a site that has these nodes already (adopt.h); else NULL: */
    const char *node_lines, *gres_lines, *gres_types;
};

struct slurm_file {
    const char *name;
    char *text; /* owned */
};

/* Files for this node in slurmd's folder, the last one with name NULL. `ret` has room for 8. */
#define SLURM_FILES_MAX 8u
void slurm_write_files(const struct slurm_host *n, const struct inventory *inv,
                       const struct slurm_counts *c, struct slurm_file *ret);
void slurm_files_done(struct slurm_file *files);

/* The plugin's line for plugstack.conf. Caller frees. */
char *slurm_plugstack_line(const struct slurm_host *n);

/* What slurm.conf itself needs, for a person who puts it there. */
void slurm_add_conf_lines(struct text *t, const struct slurm_host *n, const struct slurm_counts *c);

/*
 * The text with Divvy's counts from `gres` merged into Gres= of this node's line. Everything else
 * stays as it is. NULL: nothing changes, there is no such value, or it spans several lines.
 */
char *slurm_set_gres(const char *text, const char *node, const char *gres);

#endif
