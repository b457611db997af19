/*
 * internal.h - private state of the health module. Include it only within health/.
 */
#ifndef DIVVY_DAEMON_HEALTH_INTERNAL_H
#define DIVVY_DAEMON_HEALTH_INTERNAL_H

#include "daemon/gpus/gpus.h"
#include "daemon/reconfig/reconfig.h"
#include "daemon/daemon.h"
#include "daemon/health/health.h"
#include "core/health/evaluate.h"
#include "core/health/indicator_faults.h"
#include "daemon/store/gpu_faults.h"

struct slice_health {
    uint32_t gi, ci;
    struct health health;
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
