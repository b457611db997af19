/*
 * daemon_metrics.h - what divvyd tells Prometheus: the families that begin with divvy_.
 *
 * Pure: facts come in, text goes out. How many rows there are is bounded by the hardware
 * and by the number of classes: the METRICS_ACCOUNTS accounts with the most use have rows of
 * their own, all others are one, called "(others)". An account counts with what it has used
 * and an hour for each of its jobs, so that one that has just come is seen, too.
 *
 * Rows about a card or slice have the labels UUID and GPU_I_ID as dcgm-exporter has them
 * (the card's UUID, and the GPU instance's number as text; none on a whole card), once each:
 * so they can be joined. Where compute instances share a GPU instance, their holders are
 * named in one row: "alice,bob".
 *
 *     struct metrics_input f = { .now = clock_now(), .inventory = gpus_now(d), … };
 *     divvy_metrics(&f, &page);
 */
#ifndef DIVVY_CORE_METRICS_DAEMON_METRICS_H
#define DIVVY_CORE_METRICS_DAEMON_METRICS_H

#include "core/metrics/duration_histogram.h"
#include "core/gpu/inventory.h"
#include "core/proto/lease.h"
#include "core/gpu/allocation.h"
#include "core/job/estimate_accuracy.h"
#include "core/gpu/mig_step.h"

#define METRICS_ACCOUNTS 50u
#define METRICS_OTHERS "(others)"

/* Jobs of one account and class. */
struct metrics_jobs {
    const char *account, *qos;
    uint32_t pending, running; /* running: it has an attempt */
};

struct metrics_account {
    const char *name;
    double share, usage;  /* its part among its siblings of what is due, and of what was used */
    double used_gpu_us;   /* decayed; its own, without accounts below it */
    uint64_t running_ppm; /* of a card, the same */
    uint32_t jobs;        /* that have not ended */
};

/* What of one kind could be had. */
struct metrics_availability {
    const struct gpu_model *gpu_model;
    const char *profile; /* NULL: the whole card */
    uint32_t free;
    int64_t next_boot_us; /* INT64_MAX: nobody knows */
};

/* What is known of a holder beside what the inventory says. */
struct metrics_holder {
    const char *account;        /* NULL: none */
    const char *user;           /* NULL: as the holder has it */
    const char *pod;            /* "NAMESPACE/POD/CONTAINER" of Kubernetes; NULL: it is none */
    const json_t *containers;   /* a list of such names, with time-slicing; may be NULL */
    const char *slurm_job;      /* its ID; NULL: it is none */
    int64_t idle_since_boot_us; /* it has done nothing since; 0: not so, or nobody can say */
};
typedef struct metrics_holder (*metrics_holder_fn)(void *arg, const struct holder *h);
/* The Slurm job of a GPU process; 0: none. Jobs on whole GPUs have no lease that names them. */
typedef uint32_t (*metrics_slurm_job_fn)(void *arg, pid_t pid);

struct metrics_steps {
    uint64_t done[MIG_STEP_KINDS], failed[MIG_STEP_KINDS];
};

/* A program that nobody started with Divvy. */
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
    int64_t seen_boot_us; /* the driver showed the cards then; 0: never yet */
    const struct inventory *inventory;
    metrics_holder_fn holder;
    metrics_slurm_job_fn slurm_job; /* may be NULL */
    void *holder_arg;               /* of both */
    int64_t slurm_sync_wall_us;     /* the last successful round of `divvy slurm sync`; 0: none */
    const struct metrics_availability *rooms;
    size_t room_count;
    struct metrics_account *accounts; /* are put into another order */
    size_t account_count;
    const struct metrics_jobs *jobs;
    size_t jobs_count;
    const uint64_t *ended; /* by enum job_state, since divvyd started */
    const struct estimate_accuracy *promises;
    const struct duration_histogram *cycles, *commits;
    const struct metrics_steps *steps;
    const struct metrics_unmanaged *unmanaged;
    size_t unmanaged_count;
    const struct lease *const *leases;
    size_t lease_count;
};

void divvy_metrics(const struct metrics_input *f, struct text *page);

#endif
