/*
 * layout_solver.h - positions for the desired GPU instances on one GPU.
 *
 * The solver examines every arrangement that the GPU model's placements allow, and picks the best
 * by these criteria, in order: fewest desired instances omitted (none, unless omission is allowed);
 * fewest busy slices lost; fewest idle slices destroyed; fewest of those re-created elsewhere; most
 * room for future instances (occupancy_free_placements); lowest positions. The order of the input
 * never affects the result. Within a GPU instance, the slot behind a compute instance of three slices
 * is the last resort before a busy slice is lost, because not every GPU leaves that slot free.
 *
 * The solver does not refuse to destroy busy slices; it reports them. Because the best arrangement
 * loses as few as possible, they tell the caller which holders block the layout.
 */
#ifndef DIVVY_CORE_PLAN_LAYOUT_SOLVER_H
#define DIVVY_CORE_PLAN_LAYOUT_SOLVER_H

#include <stddef.h>

#include "core/plan/mig_occupancy.h"

#define SOLVE_MAX 32u /* GPU instances per GPU, desired or existing */
#define SOLVE_CIS 8u  /* compute instances per GPU instance */
#define SOLVE_ANYWHERE UINT32_MAX

struct solve_ci {
    uint32_t id;     /* compute instance profile ID */
    uint32_t slices; /* if equal to the GPU instance's, it is the full one, whatever its ID */
    uint32_t start;  /* compute slice, or SOLVE_ANYWHERE */
    bool busy;       /* existing instances only */
    size_t index;    /* existing instances only; for the caller's use */
};

struct solve_gi {
    const struct profile *profile; /* NULL: an existing, unknown profile; it is kept */
    uint32_t start;                /* SOLVE_ANYWHERE only for desired instances */
    uint32_t units;
    uint32_t ci_count;
    struct solve_ci cis[SOLVE_CIS];
    size_t index; /* for the caller's use */
};

/* The best arrangement, and the matching between existing and desired instances. */
struct solve_result {
    bool found;
    uint32_t left_out;                        /* desired instances without a position */
    uint32_t busy_lost;                       /* busy slices that would be destroyed */
    uint32_t destroyed, moved;                /* idle slices destroyed; GPU instances re-created */
    uint32_t starts[SOLVE_MAX];               /* per desired instance; SOLVE_ANYWHERE: omitted */
    uint32_t kept[SOLVE_MAX];                 /* per existing instance: its match, or SOLVE_MAX */
    uint32_t ci_starts[SOLVE_MAX][SOLVE_CIS]; /* per desired compute instance */
    /* per existing compute instance: its match, or SOLVE_CIS */
    uint32_t ci_kept[SOLVE_MAX][SOLVE_CIS];
};

/*
 * Reorders `wants`. With `leave_out`, instances that do not fit are omitted, and keeping busy
 * slices has the highest priority. `wants` and `have` each hold at most SOLVE_MAX entries.
 */
void solve(const struct gpu_model *b, struct solve_gi *wants, size_t want_count,
           const struct solve_gi *have, size_t have_count, bool leave_out,
           struct solve_result *ret);

/* True if a compute instance of that size may start at `start` in an instance of `p`. */
bool solve_ci_starts_at(const struct profile *p, uint32_t slices, uint32_t start);

#endif
