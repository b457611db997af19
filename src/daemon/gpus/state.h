/* state.h - what the files of cards/ share. Nobody else includes it. */
#ifndef DIVVY_DAEMON_GPUS_STATE_H
#define DIVVY_DAEMON_GPUS_STATE_H

#include "daemon/gpus/gpus.h"
#include "daemon/gpus/driver_workers.h"
#include "daemon/daemon.h"

struct gpus {
    struct driver_workers children;
    struct inventory_callbacks events;
    struct gpu_record **list; /* by ordinal */
    size_t count, alloc;
    struct slice_row *slices; /* living ones */
    size_t slice_count, slice_alloc;
    char driver_version[32], cuda_version[16];
    char trouble[ERR_TEXT_MAX]; /* why the driver says nothing; "": fine */
    bool came;                  /* a snapshot, at least one since the start */
    struct now taken;           /* the last one */
    struct inventory inventory;
    uint64_t inventories; /* how often it was made */
    uint64_t told_at;     /* gpu_events.c looked when it was made so often */
    json_t *told;         /* cards and slices as listeners know them; NULL: nobody listens */
    bool stale;           /* it has to be made again */
    bool compared;        /* with the store, since the start */
    json_t *gone;         /* slices that others removed (manual_changes.c); NULL: none */
    struct gpu_volatile_state *kept;
    size_t kept_count;
};

/* ---- volatile_state.c: cards that are forgotten, and loaded anew ---- */

void volatile_state_save(struct gpus *c);
void volatile_state_restore(const struct gpus *c, struct gpu_record *m);

/* ---- manual_changes.c ---- */

/* A slice is not there any more, and not by us: its address goes into `told`. */
void manual_changes_slice_removed(struct daemon *d, const struct gpu_record *m,
                                  const struct slice_row *row, struct text *told);
void manual_changes_add_address(struct text *t, const struct gpu_record *m,
                                const struct slice_row *row);
/* What others removed from a card and made on it; each may be empty. */
void manual_changes_notify(struct daemon *d, const struct gpu_record *m, const struct text *gone,
                           const struct text *found);

#endif
