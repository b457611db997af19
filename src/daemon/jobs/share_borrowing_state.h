/*
 * share_borrowing_state.h - the state of an attempt whose GPU shares borrow memory or were resized.
 *
 * Other attempts have no record, unless they need a margin, wait for memory, or have left their GPU for
 * a pause. A job that is placed on a GPU where any attempt has a record stays `preparing` until sharing/borrowing.h finds that no
 * other job can reach its memory. The wait is not charged.
 *
 * Records are stored with the attempt. A higher ceiling is committed before it is enforced, so the
 * stored bound is never below the limit in force.
 */
#ifndef DIVVY_DAEMON_JOBS_SHARE_BORROWING_STATE_H
#define DIVVY_DAEMON_JOBS_SHARE_BORROWING_STATE_H

#include <systemd/sd-event.h>

#include "core/job/reason.h"
#include "core/proto/gpu_usage_totals.h"
#include "core/sharing/borrowing.h"

struct daemon;
struct job;

struct share_record {
    struct borrow_record borrow;
    uint64_t recalled_for;         /* the job that needs its memory; 0: unknown */
    int64_t at_risk_until_boot_us; /* a failure before then is attributed to that job's need */
    int64_t in_force_boot_us;      /* since when its ceiling is enforced; 0: not yet */
    uint64_t sent_bytes;           /* the ceiling last sent to the driver */
    bool may_start;                /* the job is waiting, and this share's memory is free */
};

/* The helper process that changes the driver's limits (sharing/apply_memory_ceilings.c). */
struct limit_helper {
    sd_event_source *source; /* owns the descriptor; NULL: none is running */
    uint32_t failures;       /* in a row */
    int64_t retry_boot_us;
};

struct share_records {
    bool waiting;             /* the job is preparing, and lacks only its memory */
    int64_t expected_boot_us; /* its latest start; 0: at once */
    int64_t blocked_boot_us;  /* since when not even a recall would let it start; 0: it would */
    /* The run time before the last resize or pause, which is already in the usage ledger. */
    int64_t booked_us;
    struct usage_totals booked;
    struct limit_helper helper;
    struct share_record items[]; /* parallel to the placement */
};

/* Returns the attempt's record, and creates it if missing. */
struct share_records *share_records_get(struct job *j);
/* Call after attempt_new, for an attempt that is in the database. */
int share_records_load(struct job *j, struct err *e);
/* For a job that has been added to the scheduler as running: counts its earlier sizes there. */
void share_records_correct_service(const struct job *j);
/* Resizes a running job to the shares in its stored record, which can be newer after a restore. */
int share_records_restore_size(struct job *j, struct err *e);
/* If the write fails, the state is reloaded. */
void share_records_save(struct job *j);
/* Removes the stored record. The one in memory stays until share_records_free. */
void share_records_delete(struct job *j);
void share_records_free(struct job *j);

/* The index in the placement of the job's share of that GPU, or SIZE_MAX. */
size_t job_share_index(const struct job *j, const char *gpu_uuid);
/* For the share at that index: the limit to enforce, and the usage that counts as a violation. */
uint64_t job_share_ceiling_bytes(const struct job *j, size_t index);
uint64_t job_share_limit_bytes(const struct job *j, size_t index);
/* Unless its size was chosen as a limit. Only a bypass exceeds the shim's. */
bool job_share_may_grow(const struct job *j);
/* True if it may, but the driver would refuse the allocation unless its ceiling has a margin. */
bool job_share_needs_margin(const struct job *j);
/* The part of a usage that is borrowed. */
uint64_t job_share_borrowed_bytes(const struct job *j, size_t index, uint64_t used_bytes);

/* ---- waiting for borrowed memory ---- */

bool job_awaits_memory(const struct job *j);
/*
 * For a preparing job whose slices exist. Returns true if it has to wait: for borrowed memory, or
 * until the plan of an earlier share has disabled MIG on its GPU.
 */
bool job_begin_memory_wait(struct job *j);
/* Call before a waiting job starts or gives up its placement. */
void job_end_memory_wait(struct job *j);

/* ---- job_resize.c ---- */

/*
 * Replaces the placement of a running or waiting job with one that has passed sched_resize_check,
 * and its --gpu-mem and --gpu-mem-max with those of `r`. Requires an open transaction.
 */
int job_resize(struct job *j, const struct request *r, const struct placement *place,
               struct err *e);

#endif
