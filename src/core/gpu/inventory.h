/*
 * inventory.h - all GPUs with their driver state, pool, mode and holders.
 *
 * divvyd builds the inventory from a driver snapshot and the database. Without divvyd it is built
 * from a snapshot alone, and the owners of processes are unknown. It is the input of `divvy gpus`,
 * core/plan and core/sched.
 */
#ifndef DIVVY_CORE_GPU_INVENTORY_H
#define DIVVY_CORE_GPU_INVENTORY_H

#include "core/gpu/gpu.h"
#include "core/gpu/health.h"
#include "core/gpu/allocation_holder.h"
#include "core/gpu/allocation.h"

enum gpu_pool { POOL_OFF = 0, POOL_QUEUE, POOL_SLURM, POOL_KUBERNETES, POOL_VGPU };
enum gpu_mode { MODE_WHOLE = 0, MODE_SLICES, MODE_AUTO, MODE_SHARED };

const char *gpu_pool_name(enum gpu_pool p);
int gpu_pool_parse(const char *word, enum gpu_pool *ret, struct err *e);
const char *gpu_mode_name(enum gpu_mode m);
int gpu_mode_parse(const char *word, enum gpu_mode *ret, struct err *e);
/* True if a GPU in this mode may have slices. */
static inline bool gpu_mode_allows_slices(enum gpu_mode m)
{
    return m == MODE_SLICES || m == MODE_AUTO;
}

/* Why no job can start on a GPU, regardless of its holders. */
enum gpu_closed_reason {
    GPU_OPEN = 0,
    CLOSED_POOL,       /* not in the pool `queue` */
    CLOSED_HEALTH,     /* see `gpu.health` and `gpu.trouble` */
    CLOSED_QUARANTINE, /* see `quarantine` */
    CLOSED_RESERVED,   /* temporary; see `reserved` */
    CLOSED_MODE,       /* a MIG mode change is waiting for a reset */
};

/* Divvy's state for one GPU, slice or share. */
struct inventory_allocation {
    struct holder holder;
    struct health health;    /* from core/health; ok if not evaluated */
    char health_reason[128]; /* `health` as a message, or "" */
    uint64_t generation;     /* 0 for a whole GPU, or without a database */
    bool adopted;            /* not created by Divvy: used when idle, destroyed only on request */
    bool leaving;            /* about to be destroyed; not given to new jobs */
    bool in_use;             /* open in some process: usable, but cannot be destroyed now */
};

#define SHARE_USED_UNKNOWN UINT64_MAX

/* What enforces a share's memory limit. */
enum share_enforcer { SHARE_BY_POLLING = 0, SHARE_BY_SHIM, SHARE_BY_DRIVER };

/* The utilization that the holder of a share causes on its GPU. */
struct share_utilization {
    bool known;
    bool joint; /* it is that of all the user's MPS clients, so other shares have it too */
    uint32_t percent;
};

/* One share of a shared GPU. */
struct inventory_share {
    union {
        struct inventory_allocation;
        struct inventory_allocation part;
    };
    uint64_t mem_bytes;  /* the memory limit; counts only while there is a holder */
    uint64_t used_bytes; /* in use by the holder's processes, or SHARE_USED_UNKNOWN */
    /* Use beyond mem_bytes. A new job can have what is borrowed, once it has been recalled. */
    uint64_t borrowed_bytes, excess_bytes;
    int64_t overuse_until_us; /* later starts disregard its own part of the excess; 0: none do */
    uint64_t ceiling_bytes;   /* what it may use at present; 0: it does not borrow */
    enum share_enforcer enforced_by;
    struct share_utilization load; /* for display; divvyd sets it only for a response */
    union {
        struct share_terms; /* embeds its members; all zero for an unmanaged process */
        struct share_terms terms;
    };
};

/* A period of scheduled maintenance on a GPU. */
struct maintenance_window {
    int64_t from_wall_us, until_wall_us;
};

#define GPU_MAINTENANCE_WINDOWS_MAX 4u

/* The MPS server for the pods on a GPU that Kubernetes advertises as MPS replicas. */
struct pod_mps {
    uint32_t replicas; /* 0: no server is needed */
    bool ready;        /* it runs with the limits for that many replicas */
};

#define GPU_MPS_BLOCKS_MAX 4

/* A user whose MPS jobs a GPU does not accept for now. */
struct mps_block {
    uint32_t uid;
    char why[160];
};

struct inventory_gpu {
    struct gpu gpu;
    enum gpu_pool pool;
    enum gpu_mode mode;
    bool owners_known; /* false without a daemon */
    bool quarantined;  /* accepts no jobs; `quarantine` says why */
    char quarantine[160];
    bool quarantine_withheld; /* unhealthy, but in service because too many GPUs failed at once */
    /* an administrator's layout is in force: jobs use its slices and create none */
    bool has_layout;
    bool mig_needs_reboot; /* a MIG mode change needs a reboot; usable until then */
    bool mig_mode_blocked; /* MIG mode cannot change now: the GPU is open, or a change failed */
    bool mig_refused;      /* the driver denied or does not support the last MIG change */
    bool mig_stuck;        /* a MIG change has been blocked, failing or pending for a while */
    bool mig_disturbs;     /* people work outside the queue, and enabling MIG would affect them */
    /* why divvyd changes none of its settings, whether or not it has MIG; or OBSTACLE_NONE */
    enum mig_obstacle settings_kept;
    bool changing; /* being reconfigured; unaffected slices remain usable */
    /* no slices are created for now: a layout is pending, or a creation failed */
    bool reconfig_paused;
    /* what blocks a reconfiguration: the process using the GPU, or the last error */
    char in_the_way[200];
    char reserved[160]; /* why it temporarily accepts no jobs (maintenance, a new layout), or "" */
    /* upcoming; for display, not for planning */
    struct maintenance_window planned[GPU_MAINTENANCE_WINDOWS_MAX];
    uint32_t planned_count;
    int64_t idle_since_boot_us; /* when its last holder left; 0: in use or unknown */
    union {
        struct inventory_allocation; /* the whole GPU; embeds its members */
        struct inventory_allocation part;
    };
    struct inventory_allocation *slices; /* parallel to gpu.slices */
    /* Created in mode `shared`. After a mode change they remain until their holders finish. */
    struct inventory_share *shares;
    size_t share_count, share_alloc;
    /* In use outside all `shares`, as by a desktop. It does not keep a job from the whole GPU. */
    uint64_t outside_bytes;
    bool outside_busy;          /* a process outside the jobs and leases is computing */
    bool share_limits_enforced; /* the driver enforces memory limits */
    bool busy;                  /* under high load; another share would slow all of them down */
    int64_t recall_us;          /* the longest time that it takes to get borrowed memory back */
    bool shim_available;        /* new shares run with the CUDA shim, unless they opt out */
    bool hard;                  /* compute guarantees are also upper limits */
    char timeslice[8];          /* the driver's time slice, if Divvy has set it; otherwise "" */
    char mps_blocked[160];      /* why it temporarily accepts no MPS jobs, or "" */
    /* the same for single users; see sharing_mps_blocked */
    struct mps_block mps_blocks[GPU_MPS_BLOCKS_MAX];
    uint32_t mps_block_count;
    /* the clients that a new MPS share of these users counts as; those of others count as one */
    struct mps_clients mps_estimates[MPS_USERS_MAX];
    struct pod_mps pod_mps;
    /* Paused jobs that have left it, and continue here. They hold nothing, but it keeps its mode. */
    uint32_t paused_count;
    struct holder paused; /* the first of them; since_boot_us is when it left */
};

struct inventory {
    struct now now;
    char driver_version[32];
    char cuda_version[16];
    bool from_daemon;
    /* monitoring services that have a GPU open are stopped for a mode change */
    bool stops_services;
    struct inventory_gpu *gpus;
    size_t gpu_count;
};

void inventory_done(struct inventory *inv);
/* From a snapshot alone: pool off, owners unknown; processes become HOLDER_UNKNOWN. */
void inventory_from_snapshot(const struct snapshot *s, struct inventory *ret);
struct inventory_gpu *inventory_gpu(const struct inventory *inv, uint32_t ordinal);
struct inventory_gpu *inventory_gpu_by_uuid(const struct inventory *inv, const char *uuid);
/*
 * Iterates over a GPU's allocations: index 0 is the whole GPU, then come its slices in the order of
 * `gpu.slices`, then its shares. Returns NULL past the end.
 */
struct inventory_allocation *inventory_allocation(const struct inventory_gpu *c, size_t i);
/* Appends the address of allocation `i`: "gpu0", "gpu0/2g.20gb@4" or "gpu0/shared.6gb". */
void inventory_add_address(struct text *t, const struct inventory_gpu *c, size_t i);
/* Returns the first reason why no job can start on this GPU, or GPU_OPEN. */
enum gpu_closed_reason inventory_gpu_closed(const struct inventory_gpu *c);
/* Returns the next reason after `last`, or GPU_OPEN if there is none. */
enum gpu_closed_reason inventory_gpu_closed_next(const struct inventory_gpu *c,
                                                 enum gpu_closed_reason last);
/* True if the MIG mode is not expected to change until an administrator acts. */
bool inventory_mig_mode_is_fixed(const struct inventory_gpu *c);
/* Adds a share with this limit and holder. */
void inventory_add_share(struct inventory_gpu *c, uint64_t mem_bytes, const struct holder *h);
/* Likewise, with the limit and the terms of a placed share. */
void inventory_add_placed_share(struct inventory_gpu *c, const struct allocation *share,
                                const struct holder *h);
/* The sum of the limits of the shares that may still be held at that time; INT64_MIN: now. */
uint64_t inventory_share_limits_bytes(const struct inventory_gpu *c, int64_t at_boot_us);
/* The same plus their excess and `outside_bytes`: the memory that a new share cannot have. */
uint64_t inventory_committed_bytes(const struct inventory_gpu *c, int64_t at_boot_us);
/* One share's part of that. */
uint64_t inventory_share_committed_bytes(const struct inventory_share *s, int64_t at_boot_us);
/* The part of its excess that its holder uses; the oldest share also has that of other processes. */
uint64_t inventory_share_overuse_bytes(const struct inventory_share *s);
/* The excess of all current shares, and `outside_bytes`. */
uint64_t inventory_excess_bytes(const struct inventory_gpu *c);
/* The memory that they have borrowed, which inventory_committed_bytes leaves out. */
uint64_t inventory_borrowed_bytes(const struct inventory_gpu *c);
/* The claims on GPU time of the shares that may still be held at that time; INT64_MIN: now. */
struct compute_load inventory_compute_load(const struct inventory_gpu *c, int64_t at_boot_us);
/*
 * Records `h` as the holder of `item`. If the slice has vanished, as after a driver reload, `h`
 * holds the whole GPU.
 */
void inventory_set_holder(struct inventory *inv, const struct placement_item *item,
                          const struct holder *h);
/* True if neither the GPU nor any of its slices or shares has a holder. */
bool inventory_gpu_free(const struct inventory_gpu *c);
/* The same, and no paused job needs it either, so it may be reset or change its mode. */
static inline bool inventory_gpu_unneeded(const struct inventory_gpu *c)
{
    return inventory_gpu_free(c) && !c->paused_count;
}

#endif
