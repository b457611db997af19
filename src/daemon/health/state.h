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

struct part_health {
    uint32_t gi, ci;
    struct health health;
};

/* A card, and what is held against it. */
struct patient {
    char uuid[CARD_UUID_SIZE];
    struct fault_row *rows; /* that count; by time */
    size_t count, alloc;
    struct health_pardon pardon;
    struct health health;
    struct part_health *parts; /* of its slices */
    size_t part_count;
    int64_t out_wall_us; /* it was taken out; 0: it is not */
    bool asks;           /* it would have been, but for the others: a person decides */
    struct cut cut;      /* its reset */
    bool resumed;        /* which an earlier divvyd began */
    int64_t again_boot_us;
    uint32_t failures;
    char trouble[ERR_TEXT_MAX]; /* why it could not be reset; "" */
};

struct health_room {
    struct patient **list;
    size_t count, alloc;
    uint64_t logged; /* no fault before this record of the kernel's log is news; 0: not known */
    char *saved;     /* as it stands in the store */
    bool was_reboot; /* and nothing was heard of the cards since */
    int64_t again_boot_us; /* the store took nothing: until then it is left alone */
};

/* Of a card that is known; made when it is asked for first. */
struct patient *patient_of(struct daemon *d, const char *card_uuid);
/* Holds it against the card from here on. */
struct fault_row *patient_enter(struct patient *p, const struct fault_row *row);
/* Judges it anew; who cares is told of what changed. */
void patient_look(struct daemon *d, struct patient *p);
/* Ends what is held against it; `which` NULL: all. */
void patient_end_faults(struct daemon *d, struct patient *p, bool (*which)(const struct fault *f),
                        const char *over);
/* The slice that a fault names, or one of its GPU instance; NULL: it names none, or none is there. */
const struct slice *patient_slice(const struct daemon *d, const struct fault *f);
/* It was there, and is not any more. */
bool patient_slice_gone(const struct daemon *d, const struct fault_row *row);
/* Does it take jobs all the same? */
bool patient_stays_in(const struct daemon *d, const struct patient *p);

/* ---- persistence.c: what the store has beside the faults ---- */

int record_load(struct daemon *d, struct err *e);
void record_save(struct daemon *d);
/* Notes how far the kernel's log was read, if that must be known; `fault`: one was just told. */
void record_log(struct daemon *d, bool fault);

/* ---- unsaved_faults.c ---- */

/* Writes those that the store lacks, if it takes them. */
void unsaved_write(struct daemon *d);

/* ---- resets.c ---- */

/* "health GPU-…": its reset in the journal. */
int resets_resume(struct daemon *d, struct patient *p, struct err *e);

#endif
