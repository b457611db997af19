/*
 * state.h - what of a simulated machine can change: its cards, their MIG mode
 * and instances, the faults put on them, and the events that happened.
 *
 * Plain data and pure functions on it: no files, no clock, no locks. How the
 * state is shared between processes stands in sim/machine.h, what MIG allows
 * in sim/mig.h.
 *
 * Invariants: a GPU instance lies in gi[id], and its id follows from its
 * placement; `used` says whether a slot is taken. An instance, once made, has
 * an incarnation that no other instance of this card ever had, so that a
 * handle to a destroyed one can be told from one made later at the same place.
 */
#ifndef DIVVY_SIM_STATE_H
#define DIVVY_SIM_STATE_H

#include "base/text.h"
#include "sim/call_override.h"
#include "sim/gpu_model.h"

#define SIM_GPUS_MAX 32
#define SIM_GI_MAX 15 /* ids 0 (whole), 1-2 (halves), 3-6 (quarters), 7-14 (eighths) */
#define SIM_CI_MAX 8
#define SIM_EVENTS_MAX 64
#define SIM_NO_INSTANCE 0xFFFFFFFFU /* as NVML says "no GPU or compute instance" */

struct sim_ci {
    bool used;
    uint32_t incarnation;
    uint32_t profile; /* position in the GPU instance profile's ci[] */
    struct sim_span span;
};

struct sim_gi {
    bool used;
    uint32_t incarnation;
    uint32_t profile; /* position in the board's profiles[] */
    struct sim_span span;
    struct sim_ci ci[SIM_CI_MAX]; /* by compute instance id */
    uint32_t sram_errors;         /* in its part of the chip, since the driver was loaded */
};

enum sim_fault {
    SIM_FAULT_LOST = 1 << 0,           /* fell off the bus: every call says GPU_IS_LOST */
    SIM_FAULT_IN_USE = 1 << 1,         /* an unnamed client holds it: no mode change, no reset */
    SIM_FAULT_RESET_REQUIRED = 1 << 2, /* mode changes stay pending until a reset */
    SIM_FAULT_DESTROY_LIES = 1 << 3,   /* destroying says SUCCESS and leaves the instance */
    SIM_FAULT_HANG = 1 << 4,           /* calls block until the fault is cleared */
    SIM_FAULT_PASSTHROUGH = 1 << 5,    /* a guest's card: a reset does nothing, a reboot does */
    SIM_FAULT_NVLINK = 1 << 6,         /* linked: reset only together with all that have this */
    SIM_FAULT_SLICES_IN_USE = 1 << 7,  /* an unnamed client holds its instances: none goes */
    SIM_FAULT_REMAP_PENDING = 1 << 8,  /* a row of memory is replaced with the next reset */
    SIM_FAULT_REMAP_FAILED = 1 << 9,   /* and one could not be: for good */
    SIM_FAULT_HOT = 1 << 10,           /* slowed down, because it is too hot */
    SIM_FAULT_POWER_BRAKE = 1 << 11,   /* slowed down by the machine's power supply */
    SIM_FAULT_SEEN_BY_ALL = 1 << 12,   /* CUDA programs see all of it, whatever they were given */
    SIM_FAULT_OPEN_TO_ALL = 1 << 13,   /* its device nodes are plain files: no gate closes them */
    SIM_FAULT_HALF_MEMORY = 1 << 14,   /* programs get half of its memory, and of each slice's */
    SIM_FAULT_EXTRA_MEMORY = 1 << 15,  /* programs get twice as much */
    SIM_FAULT_NO_EVENTS = 1 << 16,     /* its errors are in the kernel's log alone */
    SIM_FAULT_NO_LIMITS = 1 << 17, /* a driver without limits for cgroups (sim/memory_limits.h) */
    SIM_FAULT_NO_PROCESS_MEMORY = 1 << 18, /* it does not tell how much memory each process has */
    SIM_FAULT_HOST_PIDS = 1 << 19,         /* NVML reports the PIDs of another namespace */
    SIM_FAULT_NO_ADMIN = 1 << 20,          /* no CAP_SYS_ADMIN: privileged calls are refused */
    SIM_FAULT_NVSWITCH = 1 << 21,          /* its NVLinks go to NVSwitches */
    SIM_FAULT_RETIRE_PENDING = 1 << 22,    /* a memory page is retired at the next reset */
};

/* Registration with the fabric manager. CUDA starts only when it is ready. */
enum sim_fabric {
    SIM_FABRIC_READY,
    SIM_FABRIC_NOT_STARTED,
    SIM_FABRIC_IN_PROGRESS,
    SIM_FABRIC_FAILED
};

/* What the kernel log says of an NVLink or NVSwitch error. */
enum sim_severity { SIM_SEVERITY_UNSTATED, SIM_SEVERITY_NONFATAL, SIM_SEVERITY_FATAL };

/* The type of an NVSwitch error. NVML has no such event: it is in the kernel log only. */
#define SIM_EVENT_SXID 0

/* The host around the GPUs; fixed when the machine is created. */
struct sim_host {
    uint32_t first_minor; /* GPUs with lower minors belong to other containers */
    bool drm;             /* the nvidia-drm module is loaded */
    bool wsl2;
};

/* What a card has counted. Errors are those that could not be corrected. */
struct sim_errors {
    uint32_t memory, sram;           /* since the driver was loaded or the card was reset */
    uint32_t memory_ever, sram_ever; /* in its whole life */
    uint32_t rows;                   /* of memory that were replaced, or will be */
    uint32_t recovery;               /* NVML_GPU_RECOVERY_* that the driver asks for */
};

#define SIM_RENAMES_MAX 4

/* A profile that a driver calls otherwise than the board's file. */
struct sim_profile_rename {
    char from[32], to[32];
};

/* A driver as it lies on the disk: the next load takes it. */
struct sim_driver_package {
    char version[40];
    uint32_t cuda_version;
    uint32_t uuid_series; /* other numbers: other UUIDs of MIG devices */
    uint32_t rename_count;
    struct sim_profile_rename renames[SIM_RENAMES_MAX];
};

struct sim_gpu {
    uint32_t gpu_model; /* position among the machine's boards */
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
    uint32_t slow_ms;         /* every call takes this much longer; 0: no */
    uint32_t fail_create_nth; /* the Nth next create fails; 0: none */
    uint32_t leak_mib;        /* memory in use on it and on each of its slices, by no process */
    uint32_t slow_start_ms;   /* nvmlInit waits so long for it while persistence is off */
    uint32_t host_pid;        /* reported for every process; 0: see sim_reported_pid */
    uint32_t fabric;          /* enum sim_fabric */
    uint32_t last_xid;        /* 0: none yet */
    uint32_t uuid_series;     /* of the driver that is loaded */

    bool persistence;
    uint32_t compute_mode;   /* NVML_COMPUTEMODE_* */
    uint32_t power_limit_mw; /* 0: the board's own */
    uint32_t clock_lock_mhz; /* highest SM clock allowed; 0: not locked */
    uint32_t app_sm_mhz;     /* application clocks; 0: the board's own */
    uint32_t app_mem_mhz;
    uint32_t
        timeslice; /* length of a turn (sim/time_slicing.h): 0 default, 1 short, 2 medium, 3 long */
};

struct sim_event {
    uint64_t seq;  /* 1, 2, 3, … over the life of the machine */
    uint64_t type; /* nvmlEventType… */
    uint64_t data; /* the XID */
    uint32_t gpu;  /* ordinal */
    uint32_t gi;   /* SIM_NO_INSTANCE: the whole card */
    uint32_t ci;
    uint32_t pid;      /* that the kernel's log names; 0: none */
    uint32_t severity; /* enum sim_severity */
};

struct sim_state {
    char driver_version[40]; /* "550.163.01"; what of MIG works follows its branch */
    uint32_t cuda_version;   /* 12040 is 12.4 */
    uint32_t boot;           /* counts reboots; uses registered in an earlier boot are gone */
    uint32_t rename_count;   /* of the driver that is loaded */
    struct sim_profile_rename renames[SIM_RENAMES_MAX];
    struct sim_driver_package
        installed;       /* another version: libraries refuse to start until it is loaded */
    uint64_t last_event; /* seq of the newest event, 0 while there is none */
    struct sim_event events[SIM_EVENTS_MAX]; /* event `seq` lies at seq % SIM_EVENTS_MAX */
    struct sim_host host;
    struct sim_overrides answers;
    uint32_t gpu_count;
    struct sim_gpu gpus[SIM_GPUS_MAX]; /* by ordinal, in PCI order */
};

/* 550 of "550.163.01". */
uint32_t sim_branch(const struct sim_state *st);
uint32_t sim_branch_of(const char *driver_version);

/* May profiles and placements be asked while MIG is off? (From branch 550.) */
bool sim_branch_plans_without_mig(const struct sim_state *st);

/* "7g.80gb", "1c.7g.80gb" as the driver that is loaded calls it. */
void sim_profile_name(const struct sim_profile_rename *renames, uint32_t count, const char *name,
                      char ret_name[64]);

/* Appends an event. gi and ci may be SIM_NO_INSTANCE. */
void sim_event_add(struct sim_state *st, uint32_t gpu, uint64_t type, uint64_t data, uint32_t gi,
                   uint32_t ci);

/* Number of GPU instances that exist on the card. */
uint32_t sim_gpu_instances(const struct sim_gpu *c);

/*
 * Changes the MIG mode as nvmlDeviceSetMigMode does; the return value is its
 * activation status: 0 (now current), -EBUSY (stored as pending, somebody or
 * some instance holds the card), -EINPROGRESS (stored, needs a reset). `busy`:
 * processes use the card. -EOPNOTSUPP: the board has no MIG; nothing changes.
 */
int sim_gpu_set_mig(struct sim_state *st, const struct sim_gpu_model *gpu_models, uint32_t gpu,
                    bool on, bool busy);

/*
 * A reset: instances and faults that a reset mends (lost, reset-required) are
 * gone, the pending MIG mode becomes current. -EBUSY while `busy` or the
 * in-use fault is set, -EOPNOTSUPP in a guest; nothing changes then.
 */
int sim_gpu_reset(struct sim_state *st, uint32_t gpu, bool busy);

/* The whole machine starts again: see the manual on top of sim/machine.h. */
void sim_reboot(struct sim_state *st, const struct sim_gpu_model *gpu_models);

/*
 * The driver that is installed is loaded anew and the machine runs on: all
 * instances are gone, and the MIG mode of boards that keep it in the driver alone. What is wrong
 * with a card stays wrong.
 */
void sim_reload(struct sim_state *st, const struct sim_gpu_model *gpu_models);

/* The words of sim_fault_set, for people. */
#define SIM_FAULT_NAMES                                                                            \
    "lost, in-use, slices-in-use, reset-required, create-fails:N, destroy-lies, slow:MS, hang, "   \
    "passthrough, nvlink, leak:MIB, ecc:N, sram:N, sram:N@INSTANCE, remap-pending, "               \
    "remap-failed, recovery:reset, recovery:reboot, recovery:drain-p2p, "                          \
    "recovery:drain-and-reset, hot, power-brake, seen-by-all, open-to-all, half-memory, "          \
    "extra-memory, no-events, no-memory-limits, no-process-memory, xid:N, xid:N@INSTANCE, none, "  \
    "and more in divvy-sim(1)"

/*
 * Puts a fault on a card, in the words of `divvy-sim fault`; divvy-sim(1) has them all. An "xid"
 * is an event: "xid:94@3" is of GPU instance 3, "xid:94@3.0" of its compute instance 0, and
 * ",pid=4711" behind it names a process to the kernel's log. 79 also loses the card, as its meaning
 * is that the card has fallen off the bus. "none" clears all of them. -EINVAL with a text that
 * lists SIM_FAULT_NAMES.
 */
int sim_fault_set(struct sim_state *st, uint32_t gpu, const char *words, struct err *e);

/* The card's faults in the same words, with blanks between them. */
void sim_fault_format(const struct sim_gpu *c, struct text *ret);

/* What is gone, as on real cards, with a driver loaded anew, a reset, a reboot. */
enum sim_recovery { SIM_RECOVERY_RELOAD, SIM_RECOVERY_RESET, SIM_RECOVERY_REBOOT };
void sim_fault_clear_after(struct sim_gpu *c, enum sim_recovery how);

/* The PID that NVML reports for a process on this GPU. */
uint32_t sim_reported_pid(const struct sim_gpu *c, uint32_t pid);

/* Counts one attempt to create an instance; true when create-fails:N wants it to fail. */
bool sim_create_fails(struct sim_gpu *c);

/*
 * The UUID of the MIG device (card, gi, ci): "MIG-8-4-4-4-12", 41 bytes with
 * the NUL. A version-5 UUID over the card's UUID and the two ids, so an
 * instance cut again at the same place has the same one, as on real drivers.
 */
void sim_mig_uuid(const struct sim_gpu *c, uint32_t gi, uint32_t ci, char ret_uuid[48]);

#endif
