/*
 * tiles.h - the GPU map as data: each GPU divided into held, free and unusable parts. No I/O.
 *
 * A slice lies at its memory units. Shares have no position, so they lie side by side, in
 * proportion to their memory. The tiles of one GPU are adjacent in the list, sorted by position,
 * and never overlap. Every GPU has at least one.
 */
#ifndef DIVVY_CMD_TOP_MODEL_TILES_H
#define DIVVY_CMD_TOP_MODEL_TILES_H

#include "cmd/top/model/server_state.h"

enum item_kind { ITEM_NONE, ITEM_JOB, ITEM_LEASE, ITEM_PROCESS };

/* Identifies what a tile or a row shows, so that a selection survives any change of order. */
struct item {
    enum item_kind kind;
    uint64_t id;    /* job ID, lease ID or PID */
    int64_t server; /* tells apart the IDs of separate servers; otherwise 0 */
};

/* `json` is the job, or the GPU that the item holds. */
static inline struct item item_of(enum item_kind kind, uint64_t id, const json_t *json)
{
    return (struct item){ kind, id, member_number(json, "server", 0) };
}

static inline bool item_same(struct item a, struct item b)
{
    return a.kind == b.kind && a.id == b.id && a.server == b.server;
}

enum tile_kind {
    TILE_HELD,
    TILE_FREE,   /* a job could get it now */
    TILE_CLOSED, /* not held, but not available to the queue; `what` says why */
    TILE_FAILED,
    TILE_GAP, /* memory units in which no slice is available */
};

struct tile {
    enum tile_kind kind;
    enum allocation_kind allocation;
    size_t gpu;                /* index in the inventory */
    uint32_t from_ppm, to_ppm; /* its part of the GPU's row */
    struct item item;
    uint64_t array_id; /* if the item is an array task; otherwise 0 */
    uint32_t array_index;
    bool mine, paused;
    char who[USER_NAME_SIZE];        /* the holder's user; otherwise a state, such as "free" */
    char what[256];                  /* the holder's name, or a reason */
    const char *tag;                 /* static: "lease", "pod", "service", "VM" and so on, or "" */
    char profile[PROFILE_NAME_SIZE]; /* slices only */
    char address[64];
    int64_t load_percent, used_bytes, total_bytes; /* -1: unknown */
    bool load_joint;                               /* the load is that of all its user's MPS jobs */
    /* 0: none or unknown */
    int64_t until_wall_us, idle_since_wall_us, idle_end_wall_us;
};

struct tiles {
    struct tile *items;
    size_t count, alloc;
};

void tiles_done(struct tiles *t);
/* Replaces the contents of `ret`. */
void tiles_build(const struct server_state *s, struct tiles *ret);

/* Returns the number of tiles of a GPU, and the index of the first. */
size_t tiles_of_gpu(const struct tiles *t, size_t gpu, size_t *ret_first);
/* Appends one line with all that is known of a tile. */
void tile_describe(struct text *t, const struct tile *tile, int64_t now_wall_us);

/* "lost", "quarantined" and so on if the GPU is out of service because of a fault; else NULL. */
const char *gpu_failure(const struct inventory_gpu *g);
/* "degraded" or "suspect" if it works but needs attention; else NULL. */
const char *gpu_warning(const struct inventory_gpu *g);
/* The cause of that failure or warning; "" if there is neither. Caller frees. */
char *gpu_health_reason(const struct inventory_gpu *g);
/* The tag for a lease of this kind. */
const char *lease_tag(const char *kind);

#endif
