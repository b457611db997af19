/*
 * machine_state.h - the mutable state of a simulated machine: GPUs, MIG instances, faults and
 * events.
 *
 * Plain data and pure functions, without files, clocks or locks. sim/machine.h shares the state
 * between processes, and sim/mig_placement.h has the MIG placement rules.
 *
 * Invariants: a GPU instance is stored in gi[id], its ID follows from its placement, and `used`
 * marks occupied slots. Every instance gets an incarnation number that is unique on its GPU, so a
 * handle to a destroyed instance does not match a later one at the same placement.
 */
#ifndef DIVVY_SIM_MACHINE_STATE_H
#define DIVVY_SIM_MACHINE_STATE_H

#include "base/text.h"
#include "sim/call_override.h"
#include "sim/gpu_model.h"
#include "sim/vgpu/vgpu_state.h"

#define SIM_GPUS_MAX 32
#define SIM_GI_MAX 15 /* ids 0 (whole), 1-2 (halves), 3-6 (quarters), 7-14 (eighths) */
#define SIM_CI_MAX 8
#define SIM_EVENTS_MAX 64
#define SIM_NO_INSTANCE 0xFFFFFFFFU /* NVML's value for "no GPU or compute instance" */

struct sim_ci {
    bool used;
    uint32_t incarnation;
    uint32_t profile; /* index into the GPU instance profile's ci[] */
    struct sim_span span;
};

struct sim_gi {
    bool used;
    uint32_t incarnation;
    uint32_t profile; /* index into the GPU model's profiles[] */
    struct sim_span span;
    struct sim_ci ci[SIM_CI_MAX]; /* by compute instance id */
    uint32_t sram_errors;         /* in this instance, since the driver was loaded */
};

enum sim_fault {
    SIM_FAULT_LOST = 1 << 0,               /* fell off the bus: every call returns GPU_IS_LOST */
    SIM_FAULT_IN_USE = 1 << 1,             /* an unlisted client blocks mode changes and resets */
    SIM_FAULT_RESET_REQUIRED = 1 << 2,     /* mode changes stay pending until a reset */
    SIM_FAULT_DESTROY_LIES = 1 << 3,       /* destroy returns SUCCESS but keeps the instance */
    SIM_FAULT_HANG = 1 << 4,               /* calls block until the fault is cleared */
    SIM_FAULT_PASSTHROUGH = 1 << 5,        /* in a VM: it cannot be reset, only rebooted */
    SIM_FAULT_NVLINK = 1 << 6,             /* reset only together with all linked GPUs */
    SIM_FAULT_SLICES_IN_USE = 1 << 7,      /* an unlisted client blocks destroying instances */
    SIM_FAULT_REMAP_PENDING = 1 << 8,      /* a memory row is remapped at the next reset */
    SIM_FAULT_REMAP_FAILED = 1 << 9,       /* a row remapping failed; permanent */
    SIM_FAULT_HOT = 1 << 10,               /* thermal slowdown */
    SIM_FAULT_POWER_BRAKE = 1 << 11,       /* slowdown by the power supply's brake signal */
    SIM_FAULT_SEEN_BY_ALL = 1 << 12,       /* CUDA programs see it regardless of allocation */
    SIM_FAULT_OPEN_TO_ALL = 1 << 13,       /* its nodes are regular files: no device filter */
    SIM_FAULT_HALF_MEMORY = 1 << 14,       /* programs get half the GPU's or slice's memory */
    SIM_FAULT_EXTRA_MEMORY = 1 << 15,      /* programs get twice as much */
    SIM_FAULT_NO_EVENTS = 1 << 16,         /* errors appear only in the kernel log */
    SIM_FAULT_NO_LIMITS = 1 << 17,         /* no cgroup limits (sim/cgroup_memory_limits.h) */
    SIM_FAULT_NO_PROCESS_MEMORY = 1 << 18, /* per-process memory use is not reported */
    SIM_FAULT_HOST_PIDS = 1 << 19,         /* NVML reports the PIDs of another namespace */
    SIM_FAULT_NO_ADMIN = 1 << 20,          /* no CAP_SYS_ADMIN: privileged calls are refused */
    SIM_FAULT_NVSWITCH = 1 << 21,          /* its NVLinks go to NVSwitches */
    SIM_FAULT_RETIRE_PENDING = 1 << 22,    /* a memory page is retired at the next reset */
    SIM_FAULT_NO_MPS = 1 << 23,            /* an MPS server cannot start */
    SIM_FAULT_UNLICENSED = 1 << 24,        /* a guest's vGPU has no license */
    SIM_FAULT_NO_CONTROLLER = 1 << 25,     /* see sim/cgroup_controller.h */
    SIM_FAULT_WRONG_RESULTS = 1 << 29,     /* one bit of a kernel's result is flipped */
    SIM_FAULT_STALE_MIG = 1 << 30,         /* NVML sessions miss instances that others create */
};

/* Registration with the fabric manager. CUDA starts only when it is ready. */
enum sim_fabric : uint32_t {
    SIM_FABRIC_READY,
    SIM_FABRIC_NOT_STARTED,
    SIM_FABRIC_IN_PROGRESS,
    SIM_FABRIC_FAILED
};

/* The severity that the kernel log gives for an NVLink or NVSwitch error. */
enum sim_severity : uint32_t { SIM_SEVERITY_UNSTATED, SIM_SEVERITY_NONFATAL, SIM_SEVERITY_FATAL };

/* The type of an NVSwitch error. NVML has no such event: it is in the kernel log only. */
#define SIM_EVENT_SXID 0

/* Optional behavior around MIG; see sim/gpu_holders.h. */
enum sim_mig_trait {
    SIM_HOLDERS = 1 << 0,           /* programs hold the GPUs that they have opened */
    SIM_HOLDERS_BLOCK_ALL = 1 << 1, /* also on models that change their mode without a reset */
    SIM_EMPTY_MIG_FAILS = 1 << 2,   /* a GPU in MIG mode without instances makes cuInit fail */
};

/* The host around the GPUs; fixed when the machine is created. */
struct sim_host {
    uint32_t first_minor;  /* GPUs with lower minors belong to other containers */
    uint32_t context_mib;  /* the GPU memory of an empty CUDA context; 0: the default */
    uint32_t reserved_mib; /* replaces that of the GPU models; 0: it does not */
    bool drm;              /* the nvidia-drm module is loaded */
    bool wsl2;
    uint8_t mig_traits;   /* enum sim_mig_trait, or-ed */
    uint8_t mig_switch_s; /* the duration of a MIG mode change */
    enum sim_vgpu_role vgpu;
    bool no_iommu;           /* the IOMMU is disabled */
    bool no_sriov;           /* SR-IOV is disabled in the firmware */
    bool idle_load;          /* a GPU without processes reports 100 % load */
    uint8_t empty_slice_mib; /* the memory that a slice without processes reports as used */
};

/* A GPU's counters of uncorrectable errors. */
struct sim_errors {
    uint32_t memory, sram;           /* since the driver was loaded or the GPU was reset */
    uint32_t memory_ever, sram_ever; /* lifetime totals */
    uint32_t rows;                   /* remapped memory rows, including pending ones */
    uint32_t recovery;               /* the NVML_GPU_RECOVERY_* action that is required */
};

/* The functions of host/cuda/checkpoint.h. */
enum sim_checkpoint_call : uint32_t {
    SIM_CALL_LOCK,
    SIM_CALL_CHECKPOINT,
    SIM_CALL_RESTORE,
    SIM_CALL_UNLOCK,
    SIM_CALL_GET_STATE,
    SIM_CHECKPOINT_CALLS
};

/* How they behave for the processes of a GPU. */
struct sim_checkpoint_faults {
    uint32_t ms_per_gib;  /* the time of the copy to RAM */
    uint32_t mib_per_gib; /* the RAM that the copy takes; 0: the default */
    uint32_t fails;       /* one bit for each enum sim_checkpoint_call */
    uint32_t hangs;       /* likewise */
    bool corrupts;        /* the memory comes back with flipped bits */
};

#define SIM_RENAMES_MAX 4

/* A profile that a driver version names differently from the GPU model file. */
struct sim_profile_rename {
    char from[32], to[32];
};

/* The installed driver, which takes effect at the next load. */
struct sim_driver_package {
    char version[40];
    uint32_t cuda_version;
    uint32_t uuid_series; /* a different value gives MIG devices different UUIDs */
    uint32_t rename_count;
    struct sim_profile_rename renames[SIM_RENAMES_MAX];
};

struct sim_gpu {
    uint32_t gpu_model; /* index into the machine's GPU models */
    uint32_t minor;     /* N of /dev/nvidiaN */
    uint32_t pci_domain;
    uint32_t pci_bus;
    uint32_t pci_device;
    char uuid[48];   /* "GPU-8-4-4-4-12" */
    char serial[16]; /* decimal */

    bool mig_current;
    bool mig_pending;
    uint32_t last_incarnation;
    struct sim_gi gi[SIM_GI_MAX]; /* by GPU instance id */

    uint32_t faults; /* enum sim_fault, or-ed */
    struct sim_errors errors;
    uint32_t slow_ms;         /* added to every call; 0: none */
    uint32_t fail_create_nth; /* the Nth next create fails; 0: none */
    uint32_t leak_mib;        /* used by no process, on the GPU and on each slice */
    uint32_t slow_start_ms;   /* delay of nvmlInit while persistence mode is off */
    uint32_t host_pid;        /* reported for every process; 0: see sim_reported_pid */
    struct sim_checkpoint_faults checkpoint;
    enum sim_fabric fabric;
    uint32_t last_xid;    /* 0: none yet */
    uint32_t uuid_series; /* of the loaded driver */

    bool persistence;
    uint32_t compute_mode;   /* NVML_COMPUTEMODE_* */
    uint32_t power_limit_mw; /* 0: the model's default */
    uint32_t clock_lock_mhz; /* highest SM clock allowed; 0: not locked */
    uint32_t app_sm_mhz;     /* application clocks; 0: the model's default */
    uint32_t app_mem_mhz;
    uint32_t
        /* time slice length (sim/time_slicing.h): 0 default, 1 short, 2 medium, 3 long */
        timeslice;

    struct sim_vgpu_settings vgpu;
};

struct sim_event {
    uint64_t seq;  /* 1, 2, 3, … over the life of the machine */
    uint64_t type; /* nvmlEventType… */
    uint64_t data; /* the XID */
    uint32_t gpu;  /* ordinal */
    uint32_t gi;   /* SIM_NO_INSTANCE: the whole GPU */
    uint32_t ci;
    uint32_t pid; /* for the kernel log; 0: none */
    enum sim_severity severity;
};

struct sim_state {
    char driver_version[40]; /* "550.163.01"; MIG behavior depends on its branch */
    uint32_t cuda_version;   /* 12040 is 12.4 */
    uint32_t boot;           /* counts boots; uses from an earlier boot are void */
    uint32_t rename_count;   /* of the loaded driver */
    struct sim_profile_rename renames[SIM_RENAMES_MAX];
    struct sim_driver_package
        installed; /* if its version differs, libraries fail to initialize until it is loaded */
    uint64_t last_event;                     /* seq of the newest event, 0 while there is none */
    struct sim_event events[SIM_EVENTS_MAX]; /* indexed by seq % SIM_EVENTS_MAX */
    struct sim_host host;
    struct sim_overrides answers;
    uint32_t gpu_count;
    struct sim_gpu gpus[SIM_GPUS_MAX];    /* by ordinal, in PCI order */
    struct sim_vgpu vgpus[SIM_VGPUS_MAX]; /* of all GPUs */
};

/* The driver branch: 550 for "550.163.01". */
uint32_t sim_branch(const struct sim_state *st);
uint32_t sim_branch_of(const char *driver_version);

/* The loaded driver's name for a profile such as "7g.80gb" or "1c.7g.80gb". */
void sim_profile_name(const struct sim_profile_rename *renames, uint32_t count, const char *name,
                      char ret_name[64]);

/* Appends an event. gi and ci may be SIM_NO_INSTANCE. */
void sim_event_add(struct sim_state *st, uint32_t gpu, uint64_t type, uint64_t data, uint32_t gi,
                   uint32_t ci);

/* The number of GPU instances on the GPU. */
uint32_t sim_gpu_instances(const struct sim_gpu *c);

/*
 * Changes the MIG mode like nvmlDeviceSetMigMode, and returns the activation status: 0 (in effect),
 * -EBUSY (pending: a client or an instance is in the way) or -EINPROGRESS (pending until a reset).
 * `busy`: processes use the GPU. -EOPNOTSUPP: the model has no MIG; nothing changes.
 */
int sim_gpu_set_mig(struct sim_state *st, const struct sim_gpu_model *gpu_models, uint32_t gpu,
                    bool on, bool busy);

/*
 * Resets a GPU: destroys its instances, clears the faults that a reset fixes (such as lost and
 * reset-required) and applies the pending MIG mode. Fails without changes with -EBUSY (`busy`, or
 * the in-use fault) or -EOPNOTSUPP (passthrough).
 */
int sim_gpu_reset(struct sim_state *st, uint32_t gpu, bool busy);

/* Reboots the machine; the top of sim/machine.h describes the effects. */
void sim_reboot(struct sim_state *st, const struct sim_gpu_model *gpu_models);

/*
 * Loads the installed driver without a reboot. All instances are lost, and so is the MIG mode of
 * models that do not persist it. GPU faults remain.
 */
void sim_reload(struct sim_state *st, const struct sim_gpu_model *gpu_models);

/* The main fault names of sim_fault_set, for messages. */
#define SIM_FAULT_NAMES                                                                            \
    "lost, in-use, slices-in-use, reset-required, create-fails:N, destroy-lies, slow:MS, hang, "   \
    "passthrough, nvlink, leak:MIB, ecc:N, sram:N, sram:N@INSTANCE, remap-pending, "               \
    "remap-failed, recovery:reset, recovery:reboot, recovery:drain-p2p, "                          \
    "recovery:drain-and-reset, hot, power-brake, seen-by-all, open-to-all, half-memory, "          \
    "extra-memory, no-events, no-memory-limits, no-controller, "                                   \
    "no-process-memory, xid:N, xid:N@INSTANCE, none, "                                             \
    "and more in divvy-sim(1)"

/*
 * Injects a fault, in the syntax of `divvy-sim fault`; divvy-sim(1) lists them all. An "xid" is an
 * event: "xid:94@3" affects GPU instance 3, "xid:94@3.0" its compute instance 0, and a trailing
 * ",pid=4711" names a process in the kernel log. XID 79 (fallen off the bus) also makes the GPU
 * lost. "none" clears all faults. -EINVAL, with a message that lists SIM_FAULT_NAMES.
 */
int sim_fault_set(struct sim_state *st, uint32_t gpu, const char *words, struct err *e);

/* Appends the GPU's faults in the same syntax, separated by spaces. */
void sim_fault_format(const struct sim_gpu *c, struct text *ret);

/* Clears the faults that a driver reload, a reset or a reboot fixes on real GPUs. */
enum sim_recovery { SIM_RECOVERY_RELOAD, SIM_RECOVERY_RESET, SIM_RECOVERY_REBOOT };
void sim_fault_clear_after(struct sim_gpu *c, enum sim_recovery how);

/* The PID that NVML reports for a process on this GPU. */
uint32_t sim_reported_pid(const struct sim_gpu *c, uint32_t pid);

/* Counts an attempt to create an instance; true if create-fails:N makes it fail. */
bool sim_create_fails(struct sim_gpu *c);

/*
 * The UUID of a MIG device: "MIG-8-4-4-4-12", 41 bytes with the NUL. It is a version 5 UUID of the
 * GPU's UUID and the two IDs, so an instance that is recreated at the same placement has the same
 * UUID, as with real drivers.
 */
void sim_mig_uuid(const struct sim_gpu *c, uint32_t gi, uint32_t ci, char ret_uuid[48]);

#endif
