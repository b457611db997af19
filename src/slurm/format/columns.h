/*
 * columns.h - what squeue, sacct and sinfo can show of a job or of this machine.
 *
 * Tables for output_format.h. What has no meaning on one machine has Slurm's word for nothing, so that
 * a program that asks for it finds its column.
 *
 *     struct slurm_job row = { .v = &view, .host = "node1", .now_wall_us = now };
 *     slurm_format_row(&form, &row, &t);
 *
 * Pure, but for the time zone.
 */
#ifndef DIVVY_SLURM_FORMAT_COLUMNS_H
#define DIVVY_SLURM_FORMAT_COLUMNS_H

#include "core/gpu/inventory.h"
#include "core/job/api_views.h"
#include "slurm/format/output_format.h"

/* A row of squeue or sacct. All borrowed. */
struct slurm_job {
    const struct job_view *v;
    const char *host;
    const char *(*group)(gid_t gid); /* its name; only called where that is told */
    int64_t now_wall_us;
    bool batch; /* its script as a step of its own, as sacct has it: "41.batch" */
};

extern const struct slurm_field slurm_squeue_fields[];
extern const struct slurm_field slurm_sacct_fields[];
/* They go on in these. */
extern const struct slurm_field slurm_squeue_rare_fields[];
extern const struct slurm_field slurm_sacct_rare_fields[];

/* "41", "41_7" or "41_[8-95%4]", with ".batch" for that step. */
void slurm_add_job_id(struct text *t, const struct slurm_job *j);

/* This machine as Slurm's node, in its one partition. */
struct slurm_node {
    const char *host;
    uint64_t cpu_milli, cpu_used_milli;
    uint64_t mem_bytes, mem_used_bytes;
    uint32_t gpus, gpus_used;    /* cards that jobs may have, and how many have anybody on them */
    struct text gres, gres_used; /* "gpu:a100:2" */
    int64_t now_wall_us;
};

#define SLURM_NODE_INIT                                                                            \
    {                                                                                              \
        .gres = TEXT_INIT, .gres_used = TEXT_INIT                                                  \
    }

void slurm_node_done(struct slurm_node *n);
void slurm_node_read(const struct inventory *inv, const struct daemon_view *d,
                     struct slurm_node *ret);
/*
 * "cpu=64,mem=515000M,billing=64,gres/gpu=4": what it has, or what jobs have of it. `nodes` is "", or
 * "node=1,", which a partition has behind its memory.
 */
void slurm_add_node_tres(struct text *t, const struct slurm_node *n, bool used, const char *nodes);
/* "idle", "mixed", "allocated", "drained" where no card is for jobs; short: "mix", "alloc", "drain" */
const char *slurm_node_state(const struct slurm_node *n, bool brief);

extern const struct slurm_field slurm_sinfo_fields[];
extern const struct slurm_field slurm_sinfo_rare_fields[];

#endif
