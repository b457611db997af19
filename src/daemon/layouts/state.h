/*
 * state.h - what the files of layouts/ share, and nobody else sees.
 */
#ifndef DIVVY_DAEMON_LAYOUTS_STATE_H
#define DIVVY_DAEMON_LAYOUTS_STATE_H

#include "host/apply/journal.h"
#include "host/apply/pending_reboot.h"
#include "config/layout_file.h"
#include "daemon/daemon.h"
#include "daemon/layouts/layouts.h"
#include "host/driver/gpu_openers.h"
#include "core/plan/layout.h"

#include "daemon/gpus/gpus.h"
#include "daemon/reconfig/reconfig.h"
#include "core/proto/layout_request.h"

enum layout_trigger {
    TRIGGER_REQUEST = 0,
    TRIGGER_RESTORE,
    TRIGGER_JOURNAL,
    TRIGGER_REBOOT,
    TRIGGER_DISCOVERY
};

/* A card whose new MIG mode is stored and becomes current with a reboot. */
struct pending_reboot_gpu {
    char uuid[GPU_UUID_SIZE];
    char *who;      /* asked for it; NULL: nobody, or a command without a daemon */
    uint64_t order; /* by this order; 0: by none */
    bool for_job;   /* a job's slices asked for it: till then the card serves as it is */
    /* Of the wish: what the card is to remember when it is done. */
    bool has_mode, has_slices;
    enum gpu_mode mode;
};

/* What is known of a card's layout. */
struct persistent_layout {
    char uuid[GPU_UUID_SIZE];
    char *layout;               /* the slices that it is to have; NULL: whatever jobs need */
    bool seek;                  /* it may not have them: they are to be looked for */
    int64_t seek_boot_us;       /* since when */
    int64_t again_us;           /* a restore that failed is not tried before */
    bool given_up;              /* they were not to be had back in time */
    bool was_away;              /* the card did not answer in the snapshot before */
    char trouble[ERR_TEXT_MAX]; /* why it has not got them back; "" */
    json_t *identities;         /* slices whose UUID changed when they were made again; or NULL */

    bool discovering;             /* enabling MIG was tried, to query its profiles */
    enum gpu_mode discovery_mode; /* its mode then; another mode gets another try */
    unsigned discoveries;
};

struct layouts {
    struct reconfig cut;      /* the change that is under way */
    enum layout_trigger work; /* what it is for */
    bool look;                /* things may have changed for an order or a keep */
    int64_t asked_boot_us;    /* the last order is looked at with a snapshot later than this */
    /* The last order. */
    uint64_t id; /* 0: there was none */
    struct layout_request order;
    char *who;
    enum layout_outcome outcome;
    char reason[ERR_TEXT_MAX]; /* "" */
    uint64_t changed;          /* cards that are done */
    struct layout_list list;
    const struct layout *chosen; /* of `list`; NULL when the order is over */
    json_t *gpus;                /* what the last look said of each */
    /* Cards that keep a layout. */
    struct persistent_layout **keeps; /* of each card that was asked about */
    size_t keep_count, keep_alloc;
    bool started;         /* the first snapshot was looked at */
    bool driver_was_gone; /* since the last snapshot */
    /* A command's journal. */
    bool journal_checked;
    struct journal *journal; /* in this turn's transaction; its file goes after the commit */
    /* Cards that wait for a reboot. */
    struct reboot reboots; /* their steps */
    struct pending_reboot_gpu *waiting;
    size_t waiting_count, waiting_alloc;
    bool pending_reboots_taken;      /* a command's file, in this turn's transaction */
    bool pending_reboots_unreadable; /* it is there, and left for a person to look at */
};

/* `cut` is over. */
void layouts_on_reconfig_done(struct daemon *d, struct reconfig *c);
/* The card will take nobody new: says why. */
void layouts_reserve(struct inventory_gpu *c, const char *why);

/* ---- one card, for all files ---- */

/*
 * As layout_plan; somebody else's lock and a job's cut under way are LAYOUT_BUSY,
 * and what waits for a reboot already is LAYOUT_NEEDS_REBOOT, its steps kept.
 * Takes the card's lock when there is something to do.
 */
void layouts_plan_gpu(struct daemon *d, struct inventory_gpu *c, const struct layout_rule *w,
                      struct layout_change *ret);

/* ---- layout_orders.c ---- */

/* The last order, from the store. */
int layout_requests_load(struct daemon *d, struct err *e);
/* Forgets it, in memory. */
void layout_requests_forget(struct layouts *l);
bool layout_requests_active(const struct layouts *l);
/*
 * Is the picture younger than the open one? Before that a process which came
 * meanwhile would be found out only in the middle of the change, and one that
 * left would be in the way.
 */
bool layout_requests_have_fresh_snapshot(const struct daemon *d);
/* The next step of the open one. */
void layout_requests_tick(struct daemon *d);
/* `over` was for an order; of its cards so many wait for a reboot. */
void layout_requests_on_reconfig_done(struct daemon *d, const struct reconfig *over, size_t aside);
/* Says in the inventory what the open one waits for. */
void layout_requests_mark(struct daemon *d);
/* What the last order wishes of this card; NULL: nothing, or it is over. Valid until it is. */
const struct layout_rule *layout_requests_target(const struct daemon *d, const char *uuid);
/* One more card of that order was gone on with after a reboot; `last`: none of it waits any more. */
void layout_requests_rebooted(struct daemon *d, uint64_t order, const char *failure, bool last);

/* ---- layout_journal.c ---- */

/* In the place of a user's name in the journal. */
#define JOURNAL_OWNER_INTERRUPTED "divvyd: a change that was cut short"
/* Looks once for what a command began, when the cards' locks can be had. */
void journal_recovery_start(struct daemon *d);
void journal_recovery_on_reconfig_done(const struct apply *a);
/* Takes the locks of all cards. False: a command that runs has one. */
bool layouts_lock_all_gpus(struct daemon *d);

/* ---- layout_reboots.c ---- */

int pending_reboots_load(struct daemon *d, struct err *e);
void pending_reboots_done(struct layouts *l);
/* Does this card wait? Then nothing is looked for on it, and nobody turns its mode for a job. */
bool pending_reboots_has(const struct daemon *d, const char *uuid);
void pending_reboots_forget(struct daemon *d, const char *uuid);
/* These cards wait; the newest wish for a card counts. `wish` may be NULL. */
void pending_reboots_add(struct daemon *d, const struct plan *steps, const char *who,
                         const struct layout_rule *wish, uint64_t order);
/* What a change that is done has set aside is kept. How many cards. */
size_t pending_reboots_add_deferred(struct daemon *d, const struct apply *a,
                                    enum layout_trigger work);
/* The steps of one card whose reboot has come. Empty: there is none. */
void pending_reboots_plan(struct daemon *d, struct plan *ret);
void pending_reboots_on_reconfig_done(struct daemon *d, const struct apply *a);
/* Takes over what a command has set aside, when the cards' locks can be had. */
void pending_reboots_import(struct daemon *d);
void pending_reboots_committed(struct daemon *d);
void pending_reboots_mark(struct daemon *d);
/* New reference. */
json_t *pending_reboots_json(const struct daemon *d);

/* ---- profile_discovery.c ---- */

/* Steps that change the MIG mode of one GPU whose profiles are unknown. Empty: nothing to do. */
void profile_discovery_plan(struct daemon *d, struct plan *ret);
void profile_discovery_on_reconfig_done(const struct apply *a);

/* ---- persistent.c ---- */

int persistent_layouts_load(struct daemon *d, struct err *e);
void persistent_layouts_done(struct layouts *l);
/* Never NULL; it lives as long as the room's state. */
struct persistent_layout *persistent_layouts_get(const struct daemon *d, const char *uuid);
/* Is any to be given back? */
bool persistent_layouts_need_restore(const struct layouts *l);
/* The card is as `w` wants it: remembers its mode, and its slices if it is to keep them. */
int persistent_layouts_save(struct daemon *d, struct gpu_record *m, const struct layout_rule *w,
                            struct err *e);
/* Which cards may have lost what they keep? */
void persistent_layouts_snapshot(struct daemon *d);
/* Steps that give it back to one card. Empty: nothing to do now. */
void persistent_layouts_plan(struct daemon *d, struct plan *ret);
void persistent_layouts_on_reconfig_done(struct daemon *d, const struct apply *a);
/* What cards keep, as JSON. New reference. */
json_t *persistent_layouts_json(const struct daemon *d);

#endif
