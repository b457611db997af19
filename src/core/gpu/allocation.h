/*
 * allocation.h - what can be handed out: a whole card, a MIG slice of one, or a share of
 * one that several jobs use at the same time.
 *
 * Whoever asks what a part is called, how large it is, or whether two can be
 * held at the same time asks here, and need not know its kind. A part is a value:
 * it has no pointers and is copied by assignment.
 *
 * Before a slice is cut, a part says where it will lie (card, profile, start);
 * afterwards it has instances and a UUID, too. The driver gives the UUID of a
 * slice again to the next one in the same place, so only `generation` tells
 * the two apart.
 *
 * A share is a promise of memory, and no place: one job has at most one of a card, so
 * card and job say which it is. Compute time goes round among those who have work.
 *
 *     struct allocation p = allocation_of_slice(&card, &card.slices[0], generation);
 *     allocation_add_text(&t, &p);                                  // "gpu0/2g.20gb@4"
 */
#ifndef DIVVY_CORE_GPU_ALLOCATION_H
#define DIVVY_CORE_GPU_ALLOCATION_H

#include <jansson.h>

#include "base/text.h"
#include "core/gpu/gpu.h"
#include "base/parse/json_fields.h"

enum allocation_kind { ALLOCATION_SLICE = 0, ALLOCATION_GPU, ALLOCATION_SHARE };

struct allocation {
    enum allocation_kind kind;
    char gpu_uuid[GPU_UUID_SIZE];
    uint32_t ordinal;                /* gpuN */
    uint32_t profile_id;             /* of the GPU instance; a slice's, as all down to ci */
    char profile[PROFILE_NAME_SIZE]; /* a share's says how much it is: "shared.6gb" */
    uint32_t start, units;           /* memory units of the card */
    uint32_t gi, ci;                 /* NOT_AN_INSTANCE until it is cut */
    uint32_t ci_start, ci_slices;    /* compute slices of one that does not fill its GPU instance */
    uint64_t generation;             /* 0 until it is cut, and where no store counts them */
    char uuid[GPU_UUID_SIZE];        /* MIG- or GPU-; "" until it is cut */
    uint64_t mem_bytes;            /* a share's: what its holder is promised of the card's memory */
    uint32_t compute_ppm, mem_ppm; /* how much of the card it is */
};

/* A part that one task has. */
struct placement_item {
    union {
        struct allocation; /* its members are ours, too: -fms-extensions */
        struct allocation part;
    };
    uint32_t task; /* whole cards of one job all belong to task 0 */
};

struct allocation allocation_of_gpu(const struct gpu *c);
/* A slice that is there. The parts of a board that nobody knows are 0. */
struct allocation allocation_of_slice(const struct gpu *c, const struct slice *s,
                                      uint64_t generation);
/* One that is still to be cut. */
struct allocation allocation_of_planned_slice(const struct gpu *c, const struct profile *p,
                                              uint32_t start, uint32_t units);

/*
 * Memory that is promised to one of those who share the card. What goes by the part of a card
 * that somebody has (charges, CPUs, limits on compute) goes by the part of its memory.
 */
struct allocation allocation_of_share(const struct gpu *c, uint64_t mem_bytes);

/*
 * Can the two not be held at the same time? A part excludes itself, but for shares: any two of them
 * can be, as long as all promises of the card together fit it (core/gpu/sharing.h).
 */
bool allocation_conflicts(const struct allocation *a, const struct allocation *b);

/* "gpu0/2g.20gb@4"; "gpu1" for a whole card; "gpu2/shared.6gb". */
void allocation_add_text(struct text *t, const struct allocation *p);

/* Reads "gpu2/shared.6gb", as allocation_add_text writes a share. False: it is something else. */
bool allocation_parse_share(const char *word, uint32_t *ret_ordinal, uint64_t *ret_mem_bytes);

/* The keys of a part, into an object that may have others; read back from one that is open. */
void allocation_put_json(json_t *j, const struct allocation *p);
void allocation_get_json(struct fields *f, struct allocation *ret);

#endif
