/*
 * daemon_metrics.h - formats divvyd's Prometheus metrics (divvy_*). Does no I/O.
 *
 * Cardinality is bounded by the hardware and the number of QOS. The METRICS_ACCOUNTS most active
 * accounts get their own series; the rest are merged as "(others)". Activity is past usage plus one
 * GPU-hour per current job, so that new accounts appear too.
 *
 * Series about a GPU or slice have dcgm-exporter's labels UUID and GPU_I_ID (absent for a whole
 * GPU), with one series per pair, so that they can be joined. If compute instances share a GPU
 * instance, one label lists all holders: "alice,bob".
 *
 *     struct metrics_input f = { .now = clock_now(), .inventory = inventory, … };
 *     divvy_metrics(&f, &page);
 */
#ifndef DIVVY_CORE_METRICS_DAEMON_METRICS_H
#define DIVVY_CORE_METRICS_DAEMON_METRICS_H

#include "core/metrics/duration_histogram.h"
#include "core/gpu/inventory.h"
#include "core/proto/lease.h"
#include "core/gpu/allocation.h"
#include "core/job/start_estimate_accuracy.h"
#include "core/gpu/mig_step.h"

#define METRICS_ACCOUNTS 50u
#define METRICS_OTHERS "(others)"

/* Job counts for one account and QOS. */
struct metrics_jobs {
    const char *account, *qos;
    uint32_t pending, running; /* running: has an active attempt */
};

struct metrics_account {
    const char *name;
    double share, usage;  /* weight and usage, each normalised among its siblings */
    double used_gpu_us;   /* decayed; excludes sub-accounts */
    uint64_t running_ppm; /* ppm of a GPU; excludes sub-accounts */
    uint32_t jobs;        /* that have not ended */
};

/* The availability of one profile on one GPU model. */
struct metrics_availability {
    const struct gpu_model *gpu_model;
    const char *profile; /* NULL: the whole GPU */
    uint32_t free;
    int64_t next_boot_us; /* when the next is free; INT64_MAX: unknown */
};

/* Details about a holder that the inventory lacks. */
struct metrics_holder {
    const char *account;        /* NULL: none */
    const char *user;           /* NULL: use holder.user */
    const char *pod;            /* "NAMESPACE/POD/CONTAINER" for Kubernetes, otherwise NULL */
    const json_t *containers;   /* a list of such names, with time-slicing; may be NULL */
    const char *slurm_job;      /* Slurm job ID, or NULL */
    int64_t idle_since_boot_us; /* 0: not idle, or unknown */
};
typedef struct metrics_holder (*metrics_holder_fn)(void *arg, const struct holder *h);
/* The Slurm job of a GPU process; 0: none. Jobs on whole GPUs have no lease that names them. */
typedef uint32_t (*metrics_slurm_job_fn)(void *arg, pid_t pid);

/* The GPU time that the holder of a share has used under the arbiter's grants. False: unknown. */
typedef bool (*metrics_gpu_time_fn)(void *arg, const char *gpu_uuid, const struct holder *h,
                                    uint64_t *ret_us);

/* Has an administrator taken this GPU out of service? */
typedef bool (*metrics_maintenance_fn)(void *arg, const struct inventory_gpu *c);

struct metrics_steps {
    uint64_t done[MIG_STEP_KINDS], failed[MIG_STEP_KINDS];
};

/* An unmanaged process. */
struct metrics_unmanaged {
    const struct allocation *part;
    const char *user; /* "": not known */
    int64_t since_boot_us;
};

/* All borrowed. */
struct metrics_input {
    struct now now;
    const char *version;
    int64_t started_wall_us;
    bool driver_answers, store_writes;
    bool driver_released;   /* by a maintenance */
    bool maintenance;       /* it has drained its GPUs, and has not ended */
    const char *idle_cause; /* why jobs wait beside free capacity; NULL: none do */
    int64_t seen_boot_us;   /* time of the last driver snapshot; 0: none yet */
    const struct inventory *inventory;
    metrics_holder_fn holder;
    metrics_slurm_job_fn slurm_job;        /* may be NULL */
    metrics_gpu_time_fn gpu_time;          /* may be NULL */
    metrics_maintenance_fn in_maintenance; /* may be NULL */
    void *holder_arg;                      /* passed to all callbacks */
    int64_t slurm_sync_wall_us; /* the last successful round of `divvy slurm sync`; 0: none */
    const struct metrics_availability *availability;
    size_t availability_count;
    struct metrics_account *accounts; /* sorted and merged in place */
    size_t account_count;
    const struct metrics_jobs *jobs;
    size_t jobs_count;
    size_t stuck_jobs;
    const uint64_t *ended; /* by enum job_state, since divvyd started */
    const struct estimate_accuracy *estimate_accuracy;
    const struct duration_histogram *cycles, *commits;
    const struct metrics_steps *steps;
    const struct metrics_unmanaged *unmanaged;
    size_t unmanaged_count;
    const struct lease *const *leases;
    size_t lease_count;
};

void divvy_metrics(const struct metrics_input *f, struct text *page);

#endif
