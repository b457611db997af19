/*
 * task_choice.h - the best allocation for one task. Private to core/plan.
 *
 * greedy_search.h lists the criteria, and serves a request with these choices.
 *
 *     struct choice best = choice_best(s, r, false);
 *     if (best.gpu)
 *         choice_take(s, r, &best, task);
 */
#ifndef DIVVY_CORE_PLAN_TASK_CHOICE_H
#define DIVVY_CORE_PLAN_TASK_CHOICE_H

#include "core/plan/search_state.h"

enum way { WAY_REUSE = 0, WAY_COMPLETE, WAY_CREATE, WAY_DESTROY, WAY_TURN };

/* A candidate allocation. The fields from `recalls` on rank it; lower is better. */
struct choice {
    struct search_gpu *gpu;        /* NULL: no candidate yet */
    const struct profile *profile; /* NULL: the whole GPU, or a share */
    bool share;
    uint32_t ci; /* compute slices of a partial compute instance; 0: all */
    size_t piece;
    size_t slice;     /* index within a GPU instance that has several */
    uint32_t destroy; /* bit mask of instances to destroy */
    bool recalls;     /* a share needs memory that other jobs have borrowed */
    uint32_t dominant;
    uint32_t gpu_mib; /* see least_gpu */
    uint32_t fit;
    enum way way;
    uint32_t destroyed;
    bool awaited;   /* a paused job can continue only there */
    uint32_t worth; /* MiB that a share leaves free, or that other programs use of a whole GPU */
    uint32_t lost;  /* drop in occupancy_free_placements */
    uint32_t ordinal;
    uint32_t start;
};

bool choice_is_better(const struct choice *a, const struct choice *b);
/* Replaces `best` with `c`, if that is better or the first candidate. */
void choice_offer(struct choice *best, const struct choice *c);
/* Offers the GPU's slices and, unless `parts_only` and it could be divided, the whole GPU. */
void choice_offer_gpu(struct choice *best, struct search_gpu *c, const struct request *r,
                      bool parts_only);
/* False if the request cannot have this GPU whole. */
bool choice_of_whole_gpu(struct search_gpu *c, const struct request *r, struct choice *ret);
/* The best slice, share or whole GPU of all. Its `gpu` is NULL if there is none. */
struct choice choice_best(struct search_space *s, const struct request *r, bool parts_only);
/* Assigns the choice to a task. */
void choice_take(struct search_space *s, const struct request *r, const struct choice *c,
                 uint32_t task);

#endif
