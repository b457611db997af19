/*
 * gpus.h - what is known of cards and slices, and who has them.
 *
 * The store knows them, each snapshot of the children (driver_workers.h) shows them, and steps
 * that were carried out bring the picture up to date. gpus_current_inventory makes an inventory of it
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

#define GPU_XIDS_MAX 16

struct gpu_xid {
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
struct gpu_record {
    struct gpu_row row;
    struct config_gpu said;  /* what divvy.yaml said when its pool and mode were decided last */
    struct gpu last;         /* as it was last seen, brought up to date by steps */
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
    bool share_limits_enforced; /* the driver holds a cgroup to its memory: tried by shares/ */
    struct gpu_lock lock;       /* held while the card is in pool queue */
    char lock_error[160];       /* why it is not held; "" */
    bool has_persistent_layout; /* an administrator's, with its mode (layouts/) */
    struct gpu_model *file;     /* its board's file, once it was looked for; or NULL */
    bool file_searched;
    enum gpu_health told;              /* what the log said of it last; GPU_OK at first */
    struct gpu_xid xids[GPU_XIDS_MAX]; /* the last of each part, newest first */
    struct share_overuse overuse;      /* the last that left other jobs less than their shares */
    int64_t busy_boot_us;              /* when it was last seen under load while shared; 0: never */
};

/* Of an inventory that is made (loop.c): how the card will be, who has what, what else there is. */
struct inventory_callbacks {
    void (*expect)(const struct daemon *d, struct gpu *c);
    void (*hold)(struct daemon *d);
    void (*mark)(struct daemon *d);
};

/* ---- accessors.c ---- */

/* `events` are copied. gpus_load comes after it, gpus_done before gpus_close. */
void gpus_open(struct daemon *d, const struct inventory_callbacks *events);
void gpus_close(struct daemon *d);
/* All that the store knows, by ordinal; also those that are gone. */
size_t gpus_count(const struct daemon *d);
/* Is it in the inventory? A GPU of pool off that vanished is not, unless it failed. */
bool gpus_is_listed(const struct gpu_record *m);
struct gpu_record *gpus_at(const struct daemon *d, size_t i);
/* The inventory that was made last: gpus_current_inventory makes it anew where something has changed. */
struct inventory *gpus_cached_inventory(const struct daemon *d);
uint64_t gpus_inventory_generation(const struct daemon *d); /* how often it was made */
/* It is made again when somebody asks. */
void gpus_invalidate(struct daemon *d);
bool gpus_is_stale(const struct daemon *d);
/* Was there a snapshot since the start, and when was the last one taken? */
bool gpus_have_snapshot(const struct daemon *d);
struct now gpus_snapshot_time(const struct daemon *d);
void gpus_forget_snapshot(struct daemon *d);
const char *gpus_driver_version(const struct daemon *d); /* "": not known yet */
/* Why the driver says nothing at all; NULL: it does. */
const char *gpus_driver_error(const struct daemon *d);
/* It says nothing. True: that is new. */
bool gpus_set_driver_error(struct daemon *d, const char *why);
/* Who holds the driver (driver_workers.h). */
struct driver_workers *gpus_driver_workers(const struct daemon *d);

/* ---- gpus.c ---- */

int gpus_load(struct daemon *d, struct err *e);
void gpus_done(struct daemon *d);
/* Takes what the driver showed into the picture; whose the processes are is not known yet. */
void gpus_apply_snapshot(struct daemon *d, struct snapshot *take);
/* Slices that came or went by other hands, into the store. */
void gpus_reconcile(struct daemon *d);
/* -EAGAIN: there was no snapshot yet; waiting helps only where the driver gives no reason. */
int gpus_no_snapshot_error(const struct daemon *d, struct err *e);
void gpus_set_unresponsive(struct daemon *d, const struct driver_skip *gpu, bool silent);
/* A step was carried out: the picture and the store's slices follow. */
void gpus_step_done(struct daemon *d, const struct mig_step *s, uint64_t job_id);
struct gpu_record *gpus_find(const struct daemon *d, const char *uuid);
/* What the store has of a living slice; NULL: nothing. */
struct slice_row *gpus_slice(const struct daemon *d, const char *uuid, uint32_t gi, uint32_t ci);
int gpus_set_pool_and_mode(struct daemon *d, uint32_t ordinal, int pool, int mode, struct err *e);
void gpus_quarantine(struct daemon *d, const char *uuid, const char *why);
/* And back. */
void gpus_end_quarantine(struct daemon *d, struct gpu_record *m);
/* No reset works on it: till the machine is rebooted its MIG mode is not turned for a job. */
void gpus_block_mig_mode_change(struct daemon *d, const char *uuid);
/* Only who holds a card's lock changes it. -EBUSY: who else does. It is kept while needed. */
int gpus_lock(struct daemon *d, struct gpu_record *m, struct err *e);
/* Records that Divvy created this slice for a job, if it was taken for another program's. */
void gpus_claim_slice(struct daemon *d, const struct gpu_record *m, const struct slice *s,
                      uint64_t job_id);
/* The generation of a living slice; 0: not known. */
uint64_t gpus_slice_generation(const struct daemon *d, const char *gpu_uuid, uint32_t gi,
                               uint32_t ci);
/* Is a process of its card on that part? */
bool gpus_process_on_allocation(const struct gpu_process *p, const struct placement_item *item);
/*
 * Is a process of that card on one of these parts? Where the driver does not tell on which slice
 * it is, any part of its card will do.
 */
bool gpus_process_in_placement(const struct placement *place, const char *gpu_uuid,
                               const struct gpu_process *p);
/* The card that this place has a share of; NULL: it has none. */
const struct inventory_gpu *gpus_shared_by(const struct daemon *d, const struct placement *p);
/* The job of a process on that card; 0: of none, or nobody knows. */
uint64_t gpus_job_of_process(const struct daemon *d, const char *gpu_uuid, pid_t pid);
/*
 * Is nobody's program on any part of this place of that job, by a snapshot younger than `since`?
 * Who shares a card with others has to be gone himself.
 */
bool gpus_placement_is_vacant(const struct daemon *d, const struct placement *p, uint64_t job_id,
                              int64_t since_boot_us);

/* The board of its kind, with what its file knows beside the driver. */
void gpus_fill_model(const struct daemon *d, struct inventory_gpu *c);

/* ---- inventory.c ---- */

/* What there is and who has it, with all that has changed until now. Valid until the next change. */
const struct inventory *gpus_current_inventory(struct daemon *d);
/* Something of that has changed: it is made again when somebody asks, and jobs are scheduled. */
void gpus_changed(struct daemon *d);

/* ---- gpu_events.c ---- */

/* Tells listeners (events/) which cards and slices are others than when they were told last. */
void gpus_emit_changes(struct daemon *d);
/* And what happened to one. */
void gpus_emit_fault(struct daemon *d, const struct fault *f);

/* ---- manual_changes.c ---- */

/* Slices that others made on a card which whole jobs want, too: addresses with blanks between. */
void gpus_format_manual_slices(const struct daemon *d, const struct gpu_record *m,
                               struct text *ret);
/* The same of all cards, and slices that others removed within a day. New references. */
json_t *gpus_manual_slices_json(const struct daemon *d);
json_t *gpus_removed_slices_json(const struct daemon *d);

/* ---- gpu_config.c ---- */

/* What the file said when this card's pool and mode were decided last; from the store. */
int gpu_config_load_applied(struct store *s, const char *uuid, struct config_gpu *ret,
                            struct err *e);
/* They were decided just now, whoever did it: the file as it is was known then. */
void gpu_config_save_applied(struct daemon *d, struct gpu_record *m);
/* The card is seen for the first time since the start: with gpus_managed it becomes as the file says. */
void gpu_config_apply(struct daemon *d, struct gpu_record *m);
/* May an operator give it this pool or mode (-1: as it is)? -EPERM names the file that decides. */
int gpu_config_check_override(const struct daemon *d, const struct gpu_record *m, int pool,
                              int mode, struct err *e);
/* Asks about a card that does not follow a file which was changed. */
void gpu_config_add_warnings(const struct divvyd_config *c, const struct gpu_row *row,
                             const struct config_gpu *said, struct config_warnings *ret);

/* ---- xids.c ---- */

/* The driver told of an error. */
void gpus_record_xid(struct daemon *d, const struct fault *f);
/* The last one of a slice, by its generation, or of the card as a whole (0); 0: none. */
uint64_t gpus_last_xid(const struct daemon *d, const char *uuid, uint64_t generation);

#endif
