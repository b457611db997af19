/*
 * internal.h - private state of the health module. Include it only within health/.
 */
#ifndef DIVVY_DAEMON_HEALTH_INTERNAL_H
#define DIVVY_DAEMON_HEALTH_INTERNAL_H

#include "daemon/gpus/gpus.h"
#include "daemon/reconfig/reconfig.h"
#include "daemon/daemon.h"
#include "daemon/health/health.h"
#include "core/health/cuda_start.h"
#include "core/health/evaluate.h"
#include "core/health/indicator_faults.h"
#include "daemon/store/gpu_faults.h"

struct slice_health {
    uint32_t gi, ci;
    struct health health;
};

/* The part of the CUDA check that tries a pause (pause_checks.h). */
struct pause_check {
    bool is_running;
    char settled_for[32]; /* the driver version for which it needs no more try */
    int64_t again_boot_us;
    char failure[160];
};

/* The CUDA check of one GPU (cuda_check.h). */
struct cuda_check {
    struct daemon *daemon;      /* NULL until the first cuda_checks_tick */
    bool due;                   /* a check starts as soon as it can */
    bool pauses_queue;          /* it is the first since the driver was opened */
    int64_t wait_until_boot_us; /* jobs wait for it until then; 0: they do not */
    struct cuda_failure_run failed_jobs;
    bool jobs_fail; /* that run is long, and no check or job has shown since that CUDA works */
    /* The running child. */
    sd_event_source *end; /* NULL: none */
    int fd;
    int64_t started_boot_us;
    char target[GPU_UUID_SIZE]; /* the GPU or slice; "": discard the result */
    bool creates_context;
    /* The last result. */
    struct cuda_diagnosis found;
    int code; /* of cuInit, or of creating a context */
    bool of_context;
    bool overruled;    /* by an operator, until the code changes; `found` is unknown meanwhile */
    char library[256]; /* the libcuda that was loaded, or "" */
    char text[160];    /* the failure and its remedy, or why the result is unknown; or "" */
    int64_t checked_wall_us;
    bool had_uvm;
    bool passed; /* any check so far has */
    enum health_state announced;
    uint32_t failures;     /* consecutive */
    int64_t since_wall_us; /* the first of them */
    int64_t again_boot_us; /* the retry after the last */
    struct pause_check pause;
};

/* The faults and the health of one GPU. */
struct health_record {
    char uuid[GPU_UUID_SIZE];
    struct fault_row *rows; /* active faults, oldest first */
    size_t count, alloc;
    struct health_baseline baseline;
    struct health health;
    struct slice_health *parts; /* health of its slices */
    size_t part_count;
    int64_t quarantined_wall_us; /* when it was quarantined; 0: in service */
    bool needs_decision;         /* quarantine withheld in a mass failure: an operator decides */
    struct reconfig reconfig;    /* its reset */
    bool resumed;                /* that reset was begun by an earlier divvyd */
    int64_t again_boot_us;       /* no reset begins before this time */
    uint32_t failures;
    char reset_error[ERR_TEXT_MAX]; /* why the reset failed, or "" */
    struct cuda_check cuda;
};

struct health_tracker {
    struct health_record **list;
    size_t count, alloc;
    uint64_t logged;       /* kernel log position up to which faults are recorded; 0: unknown */
    char *saved;           /* the JSON last saved in the database */
    bool was_reboot;       /* the machine rebooted, and old faults are not cleared yet */
    int64_t again_boot_us; /* after a failed commit, nothing is saved before this time */
};

/* Returns the record of a known GPU, creating it on first use. */
struct health_record *health_record_of(struct daemon *d, const char *gpu_uuid);
/* Adds an active fault to the record, in memory only. */
struct fault_row *health_record_add_fault(struct health_record *p, const struct fault_row *row);
/* The slice that a fault names, or one in its GPU instance. NULL if it names none that exists. */
const struct slice *health_fault_slice(const struct daemon *d, const struct fault *f);
/* Has the slice on which the fault occurred been destroyed since? */
bool health_fault_slice_gone(const struct daemon *d, const struct fault_row *row);
/* Does the GPU accept jobs even when it is unhealthy? */
bool health_record_stays_in_service(const struct daemon *d, const struct health_record *p);

/* Reports a new state to the GPU's events, the hook, the listeners and, with `log`, the log. */
void health_announce(struct daemon *d, const struct allocation *part, enum health_state state,
                     const struct reason_clause *cause, bool log);

/* ---- cuda_check.c, cuda_status.c ---- */

/* Stops the child. */
void cuda_check_done(struct cuda_check *k);
/* An operator has cleared the GPU: checks again, and disregards the same failure. */
void cuda_check_overrule(struct cuda_check *k);
/* Sick, suspect or ok. */
enum health_state cuda_check_state(const struct cuda_check *k);
/* Are jobs waiting for a result? */
bool cuda_check_is_awaited(const struct cuda_check *k);
/* Has it failed, with quarantine enabled? */
bool cuda_check_closes_gpu(const struct cuda_check *k);
/* Shows a failure in the inventory, unless the GPU is in a worse state. */
void cuda_check_mark(const struct cuda_check *k, struct inventory_gpu *c);
/* Adds `cuda` to the GPU's health in `j`. A failure also replaces the state and its cause. */
void cuda_check_put_json(const struct health_record *p, const struct gpu_record *m, json_t *j);
void cuda_checks_add_warnings(const struct daemon *d, struct config_warnings *ret);

/* ---- save_state.c ---- */

int health_load_records(struct daemon *d, struct err *e);
void health_save_records(struct daemon *d);
/* Updates the kernel log position to save, if necessary. `fault`: one was just recorded. */
void health_save_kmsg_position(struct daemon *d, bool fault);

/* ---- unsaved_faults.c ---- */

/* Writes the faults that are missing from the database, if it is writable. */
void unsaved_faults_write(struct daemon *d);

/* ---- auto_reset.c ---- */

/* Resumes the GPU's reset if the journal has an open one, owned by "health GPU-…". */
int resets_resume(struct daemon *d, struct health_record *p, struct err *e);

#endif
