/*
 * inventory.h - the cards as Divvy manages them: what the driver shows, who
 * may hand a card out, and who holds what.
 *
 * The daemon makes one from a snapshot and the store; without a daemon it is
 * made from a snapshot alone, and then owners are unknown. It is what `divvy
 * gpus` draws and what plan/ and sched/ decide on.
 */
#ifndef DIVVY_CORE_GPU_INVENTORY_H
#define DIVVY_CORE_GPU_INVENTORY_H

#include "core/gpu/counted_gpus.h"
#include "core/gpu/gpu.h"
#include "core/gpu/health.h"
#include "core/gpu/holder.h"
#include "core/gpu/allocation.h"

enum gpu_pool { POOL_OFF = 0, POOL_QUEUE, POOL_SLURM, POOL_KUBERNETES };
enum gpu_mode { MODE_WHOLE = 0, MODE_SLICES, MODE_AUTO, MODE_SHARED };

const char *gpu_pool_name(enum gpu_pool p);
int gpu_pool_parse(const char *word, enum gpu_pool *ret, struct err *e);
const char *gpu_mode_name(enum gpu_mode m);
int gpu_mode_parse(const char *word, enum gpu_mode *ret, struct err *e);
/* May a card of that mode have slices? */
static inline bool gpu_mode_allows_slices(enum gpu_mode m)
{
    return m == MODE_SLICES || m == MODE_AUTO;
}

/* Why nothing new can start on a card, whoever is there. */
enum gpu_closed_reason {
    GPU_OPEN = 0,
    CLOSED_POOL,       /* others hand it out, or nobody does */
    CLOSED_HEALTH,     /* `card.health` and `card.trouble` say more */
    CLOSED_QUARANTINE, /* `quarantine` */
    CLOSED_RESERVED,   /* for a while: `reserved` */
    CLOSED_MODE,       /* until a reset that turns its MIG mode */
};

/* Who has a part of a card, and what Divvy knows of that part beside what the driver shows. */
struct inventory_allocation {
    struct holder holder;
    struct health health;    /* as health/ decided; ok where nobody did */
    char health_reason[128]; /* the same in words; "" */
    uint64_t generation;     /* ours; 0: no store, or the whole card */
    bool adopted; /* found, not made by Divvy: used when idle, never destroyed unless named */
    bool leaving; /* it is to be destroyed: nobody new gets it */
    bool in_use;  /* a process has it open: it serves, and cannot be destroyed for now */
};

#define SHARE_USED_UNKNOWN UINT64_MAX

/* One of those who use a card at the same time, each with memory that he is promised. */
struct inventory_share {
    union {
        struct inventory_allocation;
        struct inventory_allocation part;
    };
    uint64_t mem_bytes;    /* counts while there is a holder */
    uint64_t used_bytes;   /* that its holder's programs have of it; SHARE_USED_UNKNOWN */
    uint64_t excess_bytes; /* in use beyond mem_bytes, and so not available to new jobs */
};

/* Maintenance that is planned: from when to when an administrator has the card. */
struct maintenance_window {
    int64_t from_wall_us, until_wall_us;
};

#define GPU_MAINTENANCE_WINDOWS_MAX 4u

struct inventory_gpu {
    struct gpu gpu;
    enum gpu_pool pool;
    enum gpu_mode mode;
    bool owners_known; /* false without a daemon */
    bool quarantined;  /* takes nothing; `quarantine` says why */
    char quarantine[160];
    bool quarantine_withheld; /* unhealthy, but in service because too many GPUs failed at once */
    bool has_layout; /* its slices are an administrator's: jobs use them, and cut nothing */
    bool
        mig_needs_reboot; /* its MIG mode changes with a reboot alone; till then it serves as it is */
    bool mig_mode_blocked; /* the same for now: a process has it open, or a change failed */
    bool mig_refused;      /* the driver denied or does not support the last MIG change */
    bool changing;         /* its layout is being changed; what stays of it serves on */
    bool
        reconfig_paused; /* for a while nothing is cut: a new layout waits for it, or a cut failed */
    char in_the_way
        [200];          /* of a change that is not tried for now: who has it open, or what failed */
    char reserved[160]; /* why it takes nobody new for a while (maintenance, a new layout); "" */
    struct maintenance_window
        planned[GPU_MAINTENANCE_WINDOWS_MAX]; /* the next ones; for people, not for plan/ */
    uint32_t planned_count;
    int64_t idle_since_boot_us; /* when its last holder left; 0: in use, or not known */
    union {
        struct inventory_allocation; /* the whole card as a part: its members are ours, too */
        struct inventory_allocation part;
    };
    struct inventory_allocation *slices; /* card.slice_count of them, same order */
    /* There are some in mode `shared`, and until the last of them has gone in any other. */
    struct inventory_share *shares;
    size_t share_count, share_alloc;
    bool
        share_limits_enforced; /* the driver holds each of them to his promise (core/gpu/sharing.h) */
    bool busy; /* its shares keep it under load: one more would slow them all down */
};

struct inventory {
    struct now now;
    char driver_version[32];
    char cuda_version[16];
    bool from_daemon;
    bool stops_services; /* monitors that have a card open are stopped before its mode changes */
    struct inventory_gpu *gpus;
    size_t gpu_count;
    struct counted_gpus *
        counted_gpus; /* cards that are only counted (core/gpu/counted_gpus.h); owned; NULL: none */
};

void inventory_done(struct inventory *inv);
/* From a snapshot alone: pool off, owners unknown; processes become HOLDER_UNKNOWN. */
void inventory_from_snapshot(const struct snapshot *s, struct inventory *ret);
struct inventory_gpu *inventory_gpu(const struct inventory *inv, uint32_t ordinal);
struct inventory_gpu *inventory_gpu_by_uuid(const struct inventory *inv, const char *uuid);
/*
 * All parts of a card: 0 is the card itself, then its slices as `card.slices` has them, then the
 * shares of it; NULL ends.
 */
struct inventory_allocation *inventory_allocation(const struct inventory_gpu *c, size_t i);
/* What that is called: "gpu0", "gpu0/2g.20gb@4", "gpu0/shared.6gb". */
void inventory_add_address(struct text *t, const struct inventory_gpu *c, size_t i);
/* Can anything new start on this card? GPU_OPEN, or the first that keeps it closed. */
enum gpu_closed_reason inventory_gpu_closed(const struct inventory_gpu *c);
/* And what keeps it closed beside that: the next one after `last`; GPU_OPEN: nothing else. */
enum gpu_closed_reason inventory_gpu_closed_next(const struct inventory_gpu *c,
                                                 enum gpu_closed_reason last);
/* One more who shares it. */
void inventory_add_share(struct inventory_gpu *c, uint64_t mem_bytes, const struct holder *h);
/* What those are promised who share it and are still there at that time; INT64_MIN: now. */
uint64_t inventory_share_limits_bytes(const struct inventory_gpu *c, int64_t at_boot_us);
/* The same plus their excess: the memory that a new share cannot have. */
uint64_t inventory_committed_bytes(const struct inventory_gpu *c, int64_t at_boot_us);
/* The excess of all current shares. */
uint64_t inventory_excess_bytes(const struct inventory_gpu *c);
/* He has that part. Where its slice vanished, as when the driver was loaded anew, he has the card. */
void inventory_set_holder(struct inventory *inv, const struct placement_item *item,
                          const struct holder *h);
/* True while nobody holds the card or any slice of it. */
bool inventory_gpu_free(const struct inventory_gpu *c);

#endif
