/*
 * gpus.h - what is known of cards and slices, and who has them.
 *
 * The store knows them, each snapshot of the children (driver_workers.h) shows them, and steps
 * that were carried out bring the picture up to date. cards_now makes an inventory of it
 * when somebody asks and something has changed: what other rooms have to say of it is
 * said in the order that loop.c has.
 */
#ifndef DIVVY_DAEMON_GPUS_GPUS_H
#define DIVVY_DAEMON_GPUS_GPUS_H

#include "host/apply/gpu_lock.h"
#include "config/divvyd_config.h"
#include "daemon/gpus/driver_workers.h"
#include "host/driver/driver.h"
#include "core/gpu/health.h"
#include "core/gpu/inventory.h"
#include "daemon/store/gpus.h"

struct daemon;

#define CARD_XIDS_MAX 16

struct card_xid {
    uint64_t generation; /* of the slice; 0: the card */
    uint64_t xid;        /* 0: none */
};

/* A job that used more than its share of a GPU's memory. */
struct share_overuse {
    int64_t boot_us; /* when it was last seen; 0: never */
    uint64_t job_id;
    uint32_t ordinal;
    uint64_t used_bytes, limit_bytes;
};

/* What the daemon remembers of a card beside its last snapshot. */
struct card_memory {
    struct card_row row;
    struct config_card said; /* what divvy.yaml said when its pool and mode were decided last */
    struct card last;        /* as it was last seen, brought up to date by steps */
    uint64_t *owners;        /* job of each process of `last`; 0: none of ours */
    bool present;            /* in the last snapshot */
    bool seen;               /* `last` was filled at least once */
    bool silent;             /* does not answer the driver */
    bool quarantine_stays;   /* it answered while quarantined, so a later hang is not the cause */
    bool fell_off;           /* the driver reported it lost when it last listed it */
    bool changing;           /* a step on it is under way: what it shows may be half of it */
    int64_t changed_boot_us; /* a step on it was answered then: older snapshots say nothing of it */
    int64_t idle_since_boot_us; /* 0: somebody holds it */
    bool was_held;              /* since this daemon looks at it */
    bool idle_known;            /* its memory was seen with nobody on it */
    uint64_t idle_used_bytes;   /* and so much of it was in use then */
    int64_t restore_boot_us;    /* `act` was asked to set its settings back then; 0: it is not */
    bool memory_held;           /* the driver holds a cgroup to its memory: tried by shares/ */
    struct card_lock lock;      /* held while the card is in pool queue */
    char lock_trouble[160];     /* why it is not held; "" */
    bool keeps_layout;          /* an administrator's, with its mode (layouts/) */
    struct board *file;         /* its board's file, once it was looked for; or NULL */
    bool file_sought;
    enum card_health told;               /* what the log said of it last; CARD_OK at first */
    struct card_xid xids[CARD_XIDS_MAX]; /* the last of each part, newest first */
    struct share_overuse overuse;        /* the last that left other jobs less than their shares */
    int64_t busy_boot_us; /* when it was last seen under load while shared; 0: never */
};

/* Of an inventory that is made (loop.c): how the card will be, who has what, what else there is. */
struct cards_events {
    void (*expect)(const struct daemon *d, struct card *c);
    void (*hold)(struct daemon *d);
    void (*mark)(struct daemon *d);
};

/* ---- accessors.c ---- */

/* `events` are copied. cards_load comes after it, cards_done before cards_close. */
void cards_open(struct daemon *d, const struct cards_events *events);
void cards_close(struct daemon *d);
/* All that the store knows, by ordinal; also those that are gone. */
size_t cards_count(const struct daemon *d);
/* Is it in the inventory? A GPU of pool off that vanished is not, unless it failed. */
bool cards_is_listed(const struct card_memory *m);
struct card_memory *cards_at(const struct daemon *d, size_t i);
/* The inventory that was made last: cards_now makes it anew where something has changed. */
struct inventory *cards_inventory(const struct daemon *d);
uint64_t cards_inventories(const struct daemon *d); /* how often it was made */
/* It is made again when somebody asks. */
void cards_stale(struct daemon *d);
bool cards_is_stale(const struct daemon *d);
/* Was there a snapshot since the start, and when was the last one taken? */
bool cards_seen(const struct daemon *d);
struct now cards_taken(const struct daemon *d);
void cards_forget_snapshot(struct daemon *d);
const char *cards_driver_version(const struct daemon *d); /* "": not known yet */
/* Why the driver says nothing at all; NULL: it does. */
const char *cards_trouble(const struct daemon *d);
/* It says nothing. True: that is new. */
bool cards_in_trouble(struct daemon *d, const char *why);
/* Who holds the driver (driver_workers.h). */
struct children *cards_children(const struct daemon *d);

/* ---- gpus.c ---- */

int cards_load(struct daemon *d, struct err *e);
void cards_done(struct daemon *d);
/* Takes what the driver showed into the picture; whose the processes are is not known yet. */
void cards_take(struct daemon *d, struct snapshot *take);
/* Slices that came or went by other hands, into the store. */
void cards_reconcile(struct daemon *d);
/* -EAGAIN: there was no snapshot yet; waiting helps only where the driver gives no reason. */
int cards_unknown(const struct daemon *d, struct err *e);
void cards_silent(struct daemon *d, const struct driver_skip *card, bool silent);
/* A step was carried out: the picture and the store's slices follow. */
void cards_step_done(struct daemon *d, const struct step *s, uint64_t job_id);
struct card_memory *cards_find(const struct daemon *d, const char *uuid);
/* What the store has of a living slice; NULL: nothing. */
struct slice_row *cards_slice(const struct daemon *d, const char *uuid, uint32_t gi, uint32_t ci);
int cards_set(struct daemon *d, uint32_t ordinal, int pool, int mode, struct err *e);
void cards_quarantine(struct daemon *d, const char *uuid, const char *why);
/* And back. */
void cards_release(struct daemon *d, struct card_memory *m);
/* No reset works on it: till the machine is rebooted its MIG mode is not turned for a job. */
void cards_no_turn(struct daemon *d, const char *uuid);
/* Only who holds a card's lock changes it. -EBUSY: who else does. It is kept while needed. */
int cards_lock(struct daemon *d, struct card_memory *m, struct err *e);
/* Records that Divvy created this slice for a job, if it was taken for another program's. */
void cards_claim_slice(struct daemon *d, const struct card_memory *m, const struct slice *s,
                       uint64_t job_id);
/* The generation of a living slice; 0: not known. */
uint64_t cards_generation(const struct daemon *d, const char *card_uuid, uint32_t gi, uint32_t ci);
/* Is a process of its card on that part? */
bool cards_is_on(const struct gpu_process *p, const struct placed *item);
/*
 * Is a process of that card on one of these parts? Where the driver does not tell on which slice
 * it is, any part of its card will do.
 */
bool cards_in_place(const struct place *place, const char *card_uuid, const struct gpu_process *p);
/* The card that this place has a share of; NULL: it has none. */
const struct inventory_card *cards_shared_by(const struct daemon *d, const struct place *p);
/* The job of a process on that card; 0: of none, or nobody knows. */
uint64_t cards_job_of(const struct daemon *d, const char *card_uuid, pid_t pid);
/*
 * Is nobody's program on any part of this place of that job, by a snapshot younger than `since`?
 * Who shares a card with others has to be gone himself.
 */
bool cards_clear(const struct daemon *d, const struct place *p, uint64_t job_id,
                 int64_t since_boot_us);

/* The board of its kind, with what its file knows beside the driver. */
void cards_know_board(const struct daemon *d, struct inventory_card *c);

/* ---- inventory.c ---- */

/* What there is and who has it, with all that has changed until now. Valid until the next change. */
const struct inventory *cards_now(struct daemon *d);
/* Something of that has changed: it is made again when somebody asks, and jobs are scheduled. */
void cards_changed(struct daemon *d);

/* ---- gpu_events.c ---- */

/* Tells listeners (events/) which cards and slices are others than when they were told last. */
void cards_tell_news(struct daemon *d);
/* And what happened to one. */
void cards_tell_fault(struct daemon *d, const struct fault *f);

/* ---- manual_changes.c ---- */

/* Slices that others made on a card which whole jobs want, too: addresses with blanks between. */
void cards_add_found(const struct daemon *d, const struct card_memory *m, struct text *ret);
/* The same of all cards, and slices that others removed within a day. New references. */
json_t *cards_found_json(const struct daemon *d);
json_t *cards_gone_json(const struct daemon *d);

/* ---- gpu_config.c ---- */

/* What the file said when this card's pool and mode were decided last; from the store. */
int card_file_said(struct store *s, const char *uuid, struct config_card *ret, struct err *e);
/* They were decided just now, whoever did it: the file as it is was known then. */
void card_file_decided(struct daemon *d, struct card_memory *m);
/* The card is seen for the first time since the start: with cards_managed it becomes as the file says. */
void card_file_follow(struct daemon *d, struct card_memory *m);
/* May an operator give it this pool or mode (-1: as it is)? -EPERM names the file that decides. */
int card_file_check(const struct daemon *d, const struct card_memory *m, int pool, int mode,
                    struct err *e);
/* Asks about a card that does not follow a file which was changed. */
void card_file_doubts(const struct divvyd_config *c, const struct card_row *row,
                      const struct config_card *said, struct remarks *ret);

/* ---- xids.c ---- */

/* The driver told of an error. */
void cards_note_xid(struct daemon *d, const struct fault *f);
/* The last one of a slice, by its generation, or of the card as a whole (0); 0: none. */
uint64_t cards_last_xid(const struct daemon *d, const char *uuid, uint64_t generation);

#endif
