/*
 * search_space.h - the cards as a search sees them: what is there to be given.
 *
 * Made from an inventory for one question and thrown away. Each card knows
 * whether it is open to the question and if not, why; whether its MIG mode may
 * be turned; its GPU instances as pieces (idle, busy, taken by this question,
 * to be destroyed for it); and two occupancies: of what may not be touched,
 * and of everything. core/plan/search.h takes from it; the takings become a place
 * and a plan.
 *
 * Invariants: a busy piece never changes state; `busy` is the sum of what may
 * not be touched (busy, taken and kept pieces), `all` that of all but destroyed
 * ones.
 */
#ifndef DIVVY_CORE_PLAN_SEARCH_SPACE_H
#define DIVVY_CORE_PLAN_SEARCH_SPACE_H

#include "core/plan/occupancy.h"
#include "core/plan/place.h"

#define SEARCH_INSTANCES_MAX (2 * GPU_MODEL_UNITS_MAX)

enum search_instance_state {
    SEARCH_INSTANCE_IDLE = 0,
    SEARCH_INSTANCE_BUSY,
    SEARCH_INSTANCE_ASSIGNED,  /* by this question: reused, or made for it */
    SEARCH_INSTANCE_DESTROYED, /* for this question */
};

/* A GPU instance with whatever is in it. */
struct search_instance {
    const struct profile *profile; /* NULL: the board does not know it; then it is busy */
    uint32_t start, units;
    size_t first, count; /* its slices in the card's list; count 0: to be made */
    uint32_t free;       /* bits of those that nobody has, where it has several */
    bool kept;           /* found, not made by Divvy: may be reused, never destroyed */
    enum search_instance_state state;
};

enum search_mig_switch { MIG_SWITCH_NONE = 0, MIG_SWITCH_ON, MIG_SWITCH_OFF };

struct search_gpu {
    const struct inventory_gpu *from;
    const struct gpu_model *gpu_model;
    size_t index;                  /* in the inventory */
    enum gpu_closed_reason closed; /* CLOSED_RESERVED: by the rules of this question, too */
    bool left_out;                 /* not of the kind that the question is about: gpu_types.h */
    bool whole_only;          /* MIG cannot be enabled: a request for memory gets the whole GPU */
    bool reconfig_paused;     /* RESTRICT_RECONFIG, or an administrator's layout */
    bool no_whole, no_slices; /* kept for others: place_kept */
    bool keeps_more;
    uint32_t reserved_units;
    bool held;                   /* as a whole: by its holder, or by this question */
    bool free;                   /* nobody holds it or a slice of it */
    bool keeps;                  /* has pieces that are kept, so its mode stays */
    bool may_turn;               /* its MIG mode may be turned now, should that help */
    bool mig;                    /* MIG is on, counting `turn` */
    bool used;                   /* this question has taken something of it */
    enum search_mig_switch turn; /* what this question does to its mode */
    uint32_t room;               /* occupancy_free_placements of `busy` */
    bool no_share;               /* the question is not about shares */
    bool avoided;                /* a share goes here only if no quieter GPU has room */
    uint64_t left_bytes;         /* of a card that is shared: what can still be promised */
    struct occupancy busy, all;
    size_t piece_count;
    struct search_instance pieces[SEARCH_INSTANCES_MAX];
};

/* What one task (or one card of the only task) was given. */
struct search_assignment {
    struct search_gpu *gpu;
    size_t piece; /* of the card; not for whole cards and shares */
    size_t slice; /* of a piece that has several */
    bool whole;
    uint64_t share_bytes; /* a share; 0: none */
    uint32_t task;
};

struct search_space {
    const struct inventory *inventory; /* borrowed, as are the rules */
    const struct place_rules *rules;
    struct search_gpu *gpus;
    size_t gpu_count;
    struct search_assignment *assignments;
    size_t assignment_count, assignment_alloc;
};

#define SEARCH_SPACE_INIT                                                                          \
    {                                                                                              \
        .gpus = NULL                                                                               \
    }

/* The cards now, later, or as if nobody were there. */
struct search_view {
    bool nobody;        /* nobody holds anything, nothing is ill, reserved or waited for */
    int64_t at_boot_us; /* holders whose time is up by then are gone; INT64_MIN: none */
};

void search_space_init(struct search_space *s, const struct inventory *inv,
                       const struct place_rules *rules, struct search_view view);
void search_space_done(struct search_space *s);

/* Are whole cards, slices given from this card at all (mode, MIG capability)? */
bool search_gpu_offers_whole(const struct search_gpu *c);
bool search_gpu_offers_slices(const struct search_gpu *c);
/* Could one task have a share of it, if nobody else had (core/gpu/sharing.h)? */
bool search_gpu_offers_share(const struct search_gpu *c, const struct request *r);
/* The whole card is not for who asks for nothing but a part of its compute, where it is shared. */
bool search_gpu_withholds_whole(const struct search_gpu *c, const struct request *r);

/* A GPU instance without a compute instance, and none planned either. */
bool slice_is_bare(const struct slice *s);

void search_assign_whole(struct search_space *s, struct search_gpu *c, uint32_t task);
void search_assign_share(struct search_space *s, struct search_gpu *c, uint64_t mem_bytes,
                         uint32_t task);
/* Reuses a piece that is there. */
void search_assign_instance(struct search_space *s, struct search_gpu *c, size_t piece,
                            uint32_t task);
/* Reuses one of the slices that a piece is divided into. */
void search_assign_ci(struct search_space *s, struct search_gpu *c, size_t piece, size_t slice,
                      uint32_t task);
/* Makes a new one, after destroying the pieces whose bits are set in `destroy`. */
void search_assign_new(struct search_space *s, struct search_gpu *c, const struct profile *p,
                       uint32_t start, uint32_t destroy, uint32_t task);

/* The takings as a place and a plan, both initialised by this. */
void search_space_result(const struct search_space *s, struct placement *ret_place,
                         struct plan *ret_plan);

#endif
