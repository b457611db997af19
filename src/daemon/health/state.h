/* state.h - what the files of health/ share. */
#ifndef DIVVY_DAEMON_HEALTH_STATE_H
#define DIVVY_DAEMON_HEALTH_STATE_H

#include "daemon/gpus/gpus.h"
#include "daemon/reconfig/reconfig.h"
#include "daemon/daemon.h"
#include "daemon/health/health.h"
#include "core/health/evaluate.h"
#include "core/health/indicators.h"
#include "daemon/store/faults.h"

struct slice_health {
    uint32_t gi, ci;
    struct health health;
};

/* A card, and what is held against it. */
struct health_record {
    char uuid[GPU_UUID_SIZE];
    struct fault_row *rows; /* that count; by time */
    size_t count, alloc;
    struct health_baseline pardon;
    struct health health;
    struct slice_health *parts; /* of its slices */
    size_t part_count;
    int64_t quarantined_wall_us; /* it was taken out; 0: it is not */
    bool asks;                   /* it would have been, but for the others: a person decides */
    struct reconfig cut;         /* its reset */
    bool resumed;                /* which an earlier divvyd began */
    int64_t again_boot_us;
    uint32_t failures;
    char trouble[ERR_TEXT_MAX]; /* why it could not be reset; "" */
};

struct health_tracker {
    struct health_record **list;
    size_t count, alloc;
    uint64_t logged; /* no fault before this record of the kernel's log is news; 0: not known */
    char *saved;     /* as it stands in the store */
    bool was_reboot; /* and nothing was heard of the cards since */
    int64_t again_boot_us; /* the store took nothing: until then it is left alone */
};

/* Of a card that is known; made when it is asked for first. */
struct health_record *health_record_of(struct daemon *d, const char *gpu_uuid);
/* Holds it against the card from here on. */
struct fault_row *health_record_add_fault(struct health_record *p, const struct fault_row *row);
/* Judges it anew; who cares is told of what changed. */
void health_record_evaluate(struct daemon *d, struct health_record *p);
/* Ends what is held against it; `which` NULL: all. */
void health_record_clear_faults(struct daemon *d, struct health_record *p,
                                bool (*which)(const struct fault *f), const char *over);
/* The slice that a fault names, or one of its GPU instance; NULL: it names none, or none is there. */
const struct slice *health_fault_slice(const struct daemon *d, const struct fault *f);
/* It was there, and is not any more. */
bool health_fault_slice_gone(const struct daemon *d, const struct fault_row *row);
/* Does it take jobs all the same? */
bool health_record_stays_in_service(const struct daemon *d, const struct health_record *p);

/* ---- persistence.c: what the store has beside the faults ---- */

int health_load_records(struct daemon *d, struct err *e);
void health_save_records(struct daemon *d);
/* Notes how far the kernel's log was read, if that must be known; `fault`: one was just told. */
void health_save_kmsg_position(struct daemon *d, bool fault);

/* ---- unsaved_faults.c ---- */

/* Writes those that the store lacks, if it takes them. */
void unsaved_faults_write(struct daemon *d);

/* ---- resets.c ---- */

/* "health GPU-…": its reset in the journal. */
int resets_resume(struct daemon *d, struct health_record *p, struct err *e);

#endif
