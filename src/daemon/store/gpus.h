/*
 * gpus.h - what Divvy itself knows about cards and slices: ordinals, pools,
 * modes, quarantines, and the generation of every slice.
 *
 * A card is its UUID. Its ordinal is given when it is first seen and is never
 * given to another, even when the card is gone for good.
 *
 * A slice is (card UUID, GI, CI) and a generation from one counter that never
 * goes back: MIG UUIDs are the same again after a re-cut, generations are not.
 * A slice that ends keeps its row (with the time) until it is pruned.
 */
#ifndef DIVVY_DAEMON_STORE_GPUS_H
#define DIVVY_DAEMON_STORE_GPUS_H

#include "core/gpu/inventory.h"
#include "daemon/store/store.h"

struct gpu_row {
    char uuid[GPU_UUID_SIZE];
    uint32_t ordinal;
    char bus_id[GPU_BUS_ID_SIZE]; /* where it was last seen */
    char name[GPU_MODEL_NAME_SIZE];
    enum gpu_pool pool;
    enum gpu_mode mode;
    char quarantine[160]; /* why it takes nothing; "": it is not quarantined */
    /* What was set on it when nobody had it: between two owners it becomes so again. */
    struct gpu_settings settings;
    unsigned int settings_known; /* KNOWN_COMPUTE_MODE, KNOWN_APP_CLOCKS */
    int64_t first_seen_wall_us, last_seen_wall_us;
    bool
        mig_needs_reboot; /* since this boot no reset works on it: its MIG mode changes with the next one */
    /* The slices it is to have, JSON; "": whatever jobs need. Only for the callback; else NULL. */
    const char *layout;
};

struct slice_row {
    uint64_t generation;
    char gpu_uuid[GPU_UUID_SIZE];
    uint32_t gi, ci; /* ci NOT_AN_INSTANCE: a GPU instance without any */
    uint32_t profile_id;
    char profile[PROFILE_NAME_SIZE];
    uint32_t start, units;
    uint32_t ci_profile_id, ci_start, ci_slices;
    char uuid[GPU_UUID_SIZE]; /* the MIG UUID; "": none */
    bool adopted;             /* found, not made by Divvy: never destroyed unless named */
    uint64_t job_id;          /* made for this one; 0: for a layout, or adopted */
    int64_t made_wall_us;     /* when it was made, or first seen */
};

typedef int (*store_gpu_fn)(const struct gpu_row *row, void *arg);
typedef int (*store_slice_fn)(const struct slice_row *row, void *arg);

/*
 * A card is there: remembers where and when. One never seen gets the lowest
 * ordinal that was never given, and `pool` and `mode`; call in PCI order, so
 * that ordinals follow it. `ret` (may be NULL) gets the row as it is then.
 * To be called when the set of cards changes, not for every snapshot.
 */
int store_record_gpu(struct store *s, const struct gpu *gpu, enum gpu_pool pool, enum gpu_mode mode,
                     struct now now, struct gpu_row *ret, struct err *e);

/* -ENOENT for a card that was never seen. `why` "" ends the quarantine. */
int store_set_gpu_pool(struct store *s, const char *uuid, enum gpu_pool pool, struct err *e);
int store_set_gpu_mode(struct store *s, const char *uuid, enum gpu_mode mode, struct err *e);
int store_set_gpu_layout(struct store *s, const char *uuid, const char *layout, struct err *e);
int store_set_gpu_quarantine(struct store *s, const char *uuid, const char *why, struct err *e);

/* No reset works on it; forgotten after a reboot of the machine. -ENOENT. */
int store_set_gpu_mig_needs_reboot(struct store *s, const char *uuid, struct err *e);

int store_set_gpu_settings(struct store *s, const char *uuid, const struct gpu_settings *settings,
                           unsigned int known, struct err *e);

/* All cards ever seen, by ordinal. */
int store_each_gpu(struct store *s, store_gpu_fn fn, void *arg, struct err *e);

/* -EEXIST when one with the same card, GI and CI is still alive. row->generation is ignored. */
int store_add_slice(struct store *s, const struct slice_row *row, struct now now,
                    uint64_t *ret_generation, struct err *e);
/* It was destroyed, or is found gone. -ENOENT: it is not alive. */
int store_end_slice(struct store *s, uint64_t generation, struct now now, struct err *e);
/* Living ones, by card ordinal and start. */
int store_each_slice(struct store *s, store_slice_fn fn, void *arg, struct err *e);

#endif
