/*
 * gres.h - what Slurm counts: "gpu:a100:2,gpu:1g.10gb:7(S:0-1),mig:none:3".
 *
 *     struct slurm_gres g;
 *     for (const char *at = words; slurm_gres_next(&at, &g);)
 *         ...                                    // g.name "gpu", g.type "a100", g.count 2
 *
 * Pure.
 */
#ifndef DIVVY_SLURM_CONF_GRES_H
#define DIVVY_SLURM_CONF_GRES_H

#include <stdbool.h>
#include <stdint.h>

#include "base/text.h"
#include "core/gpu/gpu_model.h"

#define SLURM_GRES_NAME 32u
#define SLURM_GRES_TYPE 96u

struct slurm_gres {
    char name[SLURM_GRES_NAME];
    char type[SLURM_GRES_TYPE]; /* "": none */
    uint64_t count;             /* 1 where none is written */
    bool no_consume;
};

/* The next one of a list; false behind the last. What is too long is cut. */
bool slurm_gres_next(const char **at, struct slurm_gres *ret);

/* Sum of all of that name, and of that type where it is not NULL. */
uint64_t slurm_gres_sum(const char *list, const char *name, const char *type);

/* Does `shown` still have what was told? Whatever fills up to a constant total (`none`) is left out. */
bool slurm_gres_matches(const char *shown, const char *told);

/*
 * The list `site` with its mig and unit entries, which are Divvy's, replaced by those of `counts`.
 * Other entries keep their order and spelling, without scontrol's "(S:0-1)". Caller frees.
 */
char *slurm_gres_merge(const char *site, const char *counts);

/* Does a type name a MIG profile: "1g.10gb", "a100_1g.10gb"? */
bool slurm_type_is_slice(const char *type);

/* A short type for a kind of card: "a100", "h100", "rtx4090". */
void slurm_add_type(struct text *t, const struct gpu_model *b);

#endif
