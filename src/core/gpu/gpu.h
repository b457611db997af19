/*
 * gpu.h - a physical GPU as the driver shows it at one moment, and the
 * snapshot of all of them.
 *
 * Nothing of Divvy's own is in here but the ordinal: who may use a card and
 * who holds a slice stand in inventory.h. A card's identity is its UUID. A
 * slice's identity is (card UUID, GI id, CI id) plus a generation that the
 * store hands out, because MIG UUIDs come back after a re-cut.
 *
 * A value that the driver did not give is absent: its bit in `known` is not
 * set, and it is shown as "n/a", never as 0.
 */
#ifndef DIVVY_CORE_GPU_GPU_H
#define DIVVY_CORE_GPU_GPU_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/clock.h"
#include "core/gpu/gpu_model.h"
#include "core/gpu/telemetry.h"

#define GPU_UUID_SIZE 96
#define GPU_BUS_ID_SIZE 32
#define NOT_AN_INSTANCE UINT32_MAX /* GI or CI id that is none */

enum gpu_health {
    GPU_OK = 0,
    GPU_LOST,           /* fell off the bus, or was here and is not enumerated any more */
    GPU_UNRESPONSIVE,   /* a driver call on it passed its limit */
    GPU_RESET_REQUIRED, /* the driver wants a reset before anything else */
    GPU_HIDDEN,         /* enumerated, and this caller may not open it */
};

enum gpu_known_field {
    KNOWN_TEMPERATURE = 1 << 0,
    KNOWN_POWER = 1 << 1,
    KNOWN_POWER_LIMIT = 1 << 2,
    KNOWN_LOAD = 1 << 3,
    KNOWN_MEMORY = 1 << 4,
    KNOWN_PROCESSES = 1 << 5,
    KNOWN_NUMA = 1 << 6,
    KNOWN_SLICES = 1 << 7, /* MIG is on and the instances could be listed */
    KNOWN_COMPUTE_MODE = 1 << 8,
    KNOWN_APP_CLOCKS = 1 << 9, /* both of them */
    KNOWN_ECC = 1 << 10,
    KNOWN_REMAP = 1 << 11,
    KNOWN_RECOVERY = 1 << 12,
    KNOWN_SLOWDOWN = 1 << 13,
    KNOWN_REPORTS = 1 << 14,
    KNOWN_RETIRED = 1 << 15,
};

/* What the driver wants done with a card after a fault, by its own numbers. */
enum gpu_recovery {
    RECOVERY_NONE = 0,
    RECOVERY_RESET,
    RECOVERY_REBOOT,
    RECOVERY_DRAIN_P2P,
    RECOVERY_DRAIN_AND_RESET,
    RECOVERY_IMEX_DOMAIN,
    RECOVERY_BUS_RESET,
    RECOVERY_SYSTEM_REBOOT,
};

/* Registration with an NVLink fabric. While it is pending or failed, CUDA fails with error 802. */
enum gpu_fabric {
    FABRIC_NONE = 0, /* no fabric, or not reported */
    FABRIC_PENDING,
    FABRIC_FAILED,
    FABRIC_READY,
};

/* What a card says of its own health; each with a bit in `known`. */
struct health_indicators {
    uint64_t ecc_uncorrected; /* errors since the driver was loaded, or the card was reset */
    uint32_t rows_correctable, rows_uncorrectable; /* rows of memory that were replaced */
    bool remap_pending, remap_failed;
    bool retire_pending;    /* faulty pages await retirement (GPUs before Ampere) */
    enum gpu_fabric fabric; /* needs no bit */
    uint32_t recovery;      /* enum gpu_recovery; later drivers may have more */
    uint64_t slowdown;      /* why its clocks are low: bits as NVML's clocks event reasons */
    bool unreported;        /* neither the driver nor the kernel's log would tell of an error */
};

/* What was set on a card, and stays when the process that set it is gone. */
struct gpu_settings {
    uint32_t compute_mode; /* NVML_COMPUTEMODE_*: 0 default, 2 prohibited, 3 exclusive process */
    uint32_t app_sm_mhz, app_mem_mhz; /* application clocks */
};

/* Does a job, a lease or divvy.yaml account for a process? */
enum process_ownership {
    OWNERSHIP_UNKNOWN = 0,
    OWNERSHIP_MANAGED,
    OWNERSHIP_EXEMPT, /* yes, and it takes the part from nobody, as a display server or a monitor */
    OWNERSHIP_UNMANAGED,
};

/* A process that the driver lists on a card. */
struct gpu_process {
    pid_t pid;
    uid_t uid; /* (uid_t)-1: gone or not readable */
    uint64_t
        start_ticks; /* field 22 of /proc/PID/stat; 0: not readable. pid and this are one process */
    uint64_t mem_bytes; /* UINT64_MAX: not told */
    uint32_t gi, ci;    /* NOT_AN_INSTANCE on a card without MIG */
    bool graphics;
    bool load_known;
    uint32_t load_percent; /* its part of the GPU's utilization in the last few seconds */
    enum process_ownership ownership; /* as daemon/strangers/ decided */
    uint64_t
        job_id; /* of a stranger: the job that started it, and does not have this part; 0: none */
    char name[64]; /* comm; "" when not readable */
};

/* A compute instance in a GPU instance, or a GPU instance without any (ci NOT_AN_INSTANCE). */
struct slice {
    uint32_t gi, ci;
    uint32_t profile_id;   /* of the GPU instance */
    uint32_t start, units; /* memory units */
    uint32_t ci_profile_id;
    uint32_t ci_start, ci_slices; /* compute slices inside the GPU instance */
    bool full;                    /* the compute instance fills its GPU instance */
    char uuid[GPU_UUID_SIZE];     /* "" without a compute instance */
    bool mem_known;
    uint64_t mem_total_bytes, mem_used_bytes;
    /* How much of the time something ran on it, where the card tells (GPM), and since when. */
    bool load_known;
    uint32_t load_percent;
    int64_t load_since_boot_us;
    bool sram_known;
    uint64_t sram_uncorrected; /* errors in its own part of the chip, counted as the card's */
    struct telemetry meters;
};

#define GPU_PEERS_MAX 15u

/* How another card is reached from this one. */
struct gpu_peer {
    char bus_id[GPU_BUS_ID_SIZE];
    uint32_t
        nvlinks;   /* direct ones, or as many as both have to the switches; 0: none, or off (MIG) */
    uint32_t path; /* PCIe: 0 same board, 10 one switch, 20 several, 30 host bridge, 40 NUMA
                         node, 50 between nodes (NVML_TOPOLOGY_*) */
};

struct gpu {
    char uuid[GPU_UUID_SIZE];     /* "" for a card that gave none (lost at start) */
    char bus_id[GPU_BUS_ID_SIZE]; /* "00000000:07:00.0", as NVML writes it */
    uint32_t index;               /* NVML's, at this moment; not stable */
    uint32_t minor;               /* N of /dev/nvidiaN; UINT32_MAX: not told */
    uint32_t ordinal; /* gpuN; once per UUID, given by whoever keeps a store, else PCI order */
    enum gpu_health health;
    char trouble[160]; /* why it is not GPU_OK, for a person; "" when it is */
    struct gpu_model
        gpu_model; /* geometry; profile_count 0 where the driver does not tell it now */
    bool mig_capable;
    bool mig_now, mig_pending; /* mode current, and after the next reset */
    /* Only its MIG devices can be listed: they cannot be changed, and placements are inferred. */
    bool slices_fixed;
    bool mem_unattributed; /* see gpu_memory_attributable */
    unsigned int known;    /* enum gpu_known_field bits */
    uint64_t mem_total_bytes, mem_used_bytes;
    uint32_t temperature_c, power_mw, power_limit_mw, load_percent;
    struct gpu_settings settings;
    struct health_indicators indicators;
    struct telemetry meters;
    int32_t numa_node;
    struct slice *slices; /* by start, then GI, then CI */
    size_t slice_count, slice_alloc;
    struct gpu_process *processes;
    size_t process_count, process_alloc;
    uint32_t peer_count;
    struct gpu_peer peers[GPU_PEERS_MAX];
    uint64_t xid_last; /* last XID event seen on it; 0: none since the watch began */
};

/*
 * Whether all memory in use belongs to listed processes, so that any other is a leak. False where
 * Linux manages the GPU's memory and caches pages in it (GH200, GB200), and where some users of
 * the GPU are invisible (containers, WSL2).
 */
bool gpu_memory_attributable(const struct gpu *c);

/* What lies between two cards; an unknown pair counts as the farthest. */
#define GPU_PATH_FARTHEST 50u

/* The entry about the other card, or NULL. */
const struct gpu_peer *gpu_peer(const struct gpu *c, const char *bus_id);

/* What the driver said, all cards in PCI order. */
struct snapshot {
    struct now taken;
    char driver_version[32];
    char cuda_version[16]; /* the newest that the driver runs, as in "12.4"; "": not told */
    char nvml_version[32];
    struct gpu *gpus;
    size_t gpu_count, gpu_alloc;
};

#define SNAPSHOT_INIT                                                                              \
    {                                                                                              \
        .gpus = NULL                                                                               \
    }

void gpu_done(struct gpu *c);
/* Deep copy; `ret` need not be initialised. */
void gpu_copy(const struct gpu *c, struct gpu *ret);
/* The order of its slices everywhere: by where they begin, then by instances. */
void gpu_sort_slices(struct gpu *c);
void snapshot_done(struct snapshot *s);
void snapshot_copy(const struct snapshot *s, struct snapshot *ret);

/* NULL when there is none. Borrowed from the snapshot. */
struct gpu *snapshot_gpu(const struct snapshot *s, const char *uuid);
struct gpu *snapshot_gpu_by_ordinal(const struct snapshot *s, uint32_t ordinal);
struct slice *gpu_slice(const struct gpu *c, uint32_t gi, uint32_t ci);

/* New zeroed entry at the end; valid until the next addition. */
struct gpu *snapshot_add_gpu(struct snapshot *s);
struct slice *gpu_add_slice(struct gpu *c);
struct gpu_process *gpu_add_process(struct gpu *c);

/* Sorts cards by PCI address and gives ordinals 0, 1, … in that order. */
void snapshot_assign_ordinals(struct snapshot *s);

/* "ok", "lost", "unresponsive", "reset required", "hidden". */
const char *gpu_health_name(enum gpu_health h);

#endif
