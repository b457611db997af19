/*
 * room_gres.h - the GRES that let a job ask for GPU memory on any model (plugin setting requests=all).
 *
 * A job asks for `vram`, in GiB. What that takes differs by node: 18 GiB are a quarter of an A100,
 * or an exact share of an RTX 4090. But Slurm charges a job the same GRES on every node. So a job
 * has one count of `room` for each kind of node, the GiB that it would take there. A node has its
 * real capacity for its own kind, and a count that is never reached for each other kind:
 *
 *     job:   vram:18,room:a100_80:20,room:rtx4090_23_shared:18,room:compute:1
 *     node:  vram:84,room:a100_80:80,room:compute:7,room:rtx4090_23_shared:10000000,room:none:...
 *
 * The type `compute` counts compute slices. The type `none` keeps the total constant, so that a new
 * kind drains no node. On a node with several models, a job is charged the least that it can take.
 * If it has both shared and partitioned GPUs, the type KIND_mig is the room of the latter, and
 * counts the jobs that no shared GPU can serve.
 * These counts change only with the configuration; `unit` follows the GPUs' health. Pure.
 */
#ifndef DIVVY_SLURM_CONF_ROOM_GRES_H
#define DIVVY_SLURM_CONF_ROOM_GRES_H

#include "core/gpu/inventory.h"
#include "slurm/conf/gres_list.h"

struct slurm_counts;

/* The GPUs that Divvy allocates on a node. All zero: there are none. */
struct slurm_room {
    char kind[SLURM_GRES_TYPE - sizeof "_mig"]; /* "a100_80"; several models are joined */
    uint32_t room_gib, vram_gib, compute_slices;
    uint32_t shared_gib; /* the part of room_gib that is on shared GPUs */
    char *offers; /* Lua tables: what each request takes here (job_submit_functions.lua); owned */
};

void slurm_room_done(struct slurm_room *room);
void slurm_room_add_gpu(struct slurm_room *room, const struct inventory_gpu *gpu);

/* The capacity of a partitioned or shared GPU, in GiB; at least 1. */
uint32_t slurm_room_of_gpu(const struct inventory_gpu *gpu);

/*
 * Appends the node's vram and room to a Gres= value; nothing if it has no kind. `kinds` lists those
 * of the site's other nodes, separated by commas.
 */
void slurm_add_room_gres(struct text *t, const struct slurm_counts *c, const char *kinds);

/* Appends the kinds that a Gres= value names to such a list. */
void slurm_add_room_kinds(struct text *kinds, const char *gres);

/* Another node's Gres= value, with a count for each of `kinds` that it lacks. Caller frees. */
char *slurm_room_gres_extend(const char *gres, const char *kinds);

#endif
