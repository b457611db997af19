/*
 * gres_counts.h - what Slurm may hand out of this node's cards, as it counts it.
 *
 * Each job asks for its profile and for memory units (`unit`). The profiles' counts overlap: a GPU
 * that could give three of one or two of another counts both. The units prevent overbooking.
 *
 * With `constant`, a profile counts what would fit without Slurm's own jobs. Slurm can then plan
 * ahead for a large slice, and a job whose units are fragmented waits on the node (busy=wait).
 * Otherwise it counts the slices in use plus those that fit now.
 *
 * The sum of all counts never changes, since slurmctld would take the node out of service at the
 * next restart: `none` fills it up, also by what cards of other pools could give, so that a card may
 * go from one scheduler to the other while both work.
 *
 *     AUTO(slurm_counts) struct slurm_counts c = SLURM_COUNTS_INIT;
 *     slurm_count_gres(&inventory, &c);
 *     slurm_add_gres(&t, &c);       // "gpu:h100:1,unit:mem:8,unit:none:0,mig:1g.10gb:3,…"
 *
 * Pure.
 */
#ifndef DIVVY_SLURM_CONF_GRES_COUNTS_H
#define DIVVY_SLURM_CONF_GRES_COUNTS_H

#include "core/gpu/inventory.h"

#define SLURM_COUNT_NAME 40u

struct slurm_count_row {
    char name[SLURM_COUNT_NAME]; /* a profile, or a kind of whole card */
    uint32_t now, max;           /* what could be given; at most, on an empty node */
    uint32_t total;              /* and if all cards were Slurm's */
    uint32_t units;              /* of one; 0: a whole card */
};

struct slurm_counts {
    bool constant;                /* set by the caller, before slurm_count_gres */
    struct slurm_count_row *rows; /* whole cards first, then profiles, in the boards' order */
    size_t count, alloc;
    uint32_t units, units_max, units_total; /* of cards that can be cut */
};

#define SLURM_COUNTS_INIT                                                                          \
    {                                                                                              \
        .rows = NULL                                                                               \
    }
void slurm_counts_done(struct slurm_counts *c);

/* Cards of pool slurm alone. Those in mode whole are Slurm's own GPUs, the others are cut. */
void slurm_count_gres(const struct inventory *inv, struct slurm_counts *ret);

/* Adds the whole GPUs of pool slurm that must get no job: "gpu2,gpu5". */
void slurm_add_unhealthy(struct text *t, const struct inventory *inv);

/* The value of Gres= now; "" where no card could be Slurm's. */
void slurm_add_gres(struct text *t, const struct slurm_counts *c);
/* And that of the node which is always down: the most that there could be. */
void slurm_add_placeholder_gres(struct text *t, const struct slurm_counts *c);

#endif
