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

enum layout_work { FOR_ORDER = 0, FOR_KEEPS, FOR_JOURNAL, FOR_REBOOT, FOR_DISCOVERY };

/* A card whose new MIG mode is stored and becomes current with a reboot. */
struct waiting_card {
    char uuid[CARD_UUID_SIZE];
    char *who;      /* asked for it; NULL: nobody, or a command without a daemon */
    uint64_t order; /* by this order; 0: by none */
    bool for_job;   /* a job's slices asked for it: till then the card serves as it is */
    /* Of the wish: what the card is to remember when it is done. */
    bool has_mode, has_slices;
    enum card_mode mode;
};

/* What is known of a card's layout. */
struct keep {
    char uuid[CARD_UUID_SIZE];
    char *layout;               /* the slices that it is to have; NULL: whatever jobs need */
    bool seek;                  /* it may not have them: they are to be looked for */
    int64_t seek_boot_us;       /* since when */
    int64_t again_us;           /* a restore that failed is not tried before */
    bool given_up;              /* they were not to be had back in time */
    bool was_away;              /* the card did not answer in the snapshot before */
    char trouble[ERR_TEXT_MAX]; /* why it has not got them back; "" */
    json_t *identities;         /* slices whose UUID changed when they were made again; or NULL */

    bool discovering;              /* enabling MIG was tried, to query its profiles */
    enum card_mode discovery_mode; /* its mode then; another mode gets another try */
    unsigned discoveries;
};

struct layouts {
    struct cut cut;        /* the change that is under way */
    enum layout_work work; /* what it is for */
    bool look;             /* things may have changed for an order or a keep */
    int64_t asked_boot_us; /* the last order is looked at with a snapshot later than this */
    /* The last order. */
    uint64_t id; /* 0: there was none */
    struct layout_order order;
    char *who;
    enum layout_outcome outcome;
    char reason[ERR_TEXT_MAX]; /* "" */
    uint64_t changed;          /* cards that are done */
    struct layout_list list;
    const struct layout *chosen; /* of `list`; NULL when the order is over */
    json_t *cards;               /* what the last look said of each */
    /* Cards that keep a layout. */
    struct keep **keeps; /* of each card that was asked about */
    size_t keep_count, keep_alloc;
    bool started;         /* the first snapshot was looked at */
    bool driver_was_gone; /* since the last snapshot */
    /* A command's journal. */
    bool journal_sought;
    struct journal *journal; /* in this turn's transaction; its file goes after the commit */
    /* Cards that wait for a reboot. */
    struct reboot reboots; /* their steps */
    struct waiting_card *waiting;
    size_t waiting_count, waiting_alloc;
    bool reboots_taken;      /* a command's file, in this turn's transaction */
    bool reboots_unreadable; /* it is there, and left for a person to look at */
};

/* `cut` is over. */
void layouts_cut_over(struct daemon *d, struct cut *c);
/* The card will take nobody new: says why. */
void layouts_reserve(struct inventory_card *c, const char *why);

/* ---- one card, for all files ---- */

/*
 * As layout_plan; somebody else's lock and a job's cut under way are LAYOUT_BUSY,
 * and what waits for a reboot already is LAYOUT_NEEDS_REBOOT, its steps kept.
 * Takes the card's lock when there is something to do.
 */
void layouts_plan_card(struct daemon *d, struct inventory_card *c, const struct layout_wish *w,
                       struct layout_change *ret);

/* ---- layout_orders.c ---- */

/* The last order, from the store. */
int orders_load(struct daemon *d, struct err *e);
/* Forgets it, in memory. */
void orders_forget(struct layouts *l);
bool orders_open(const struct layouts *l);
/*
 * Is the picture younger than the open one? Before that a process which came
 * meanwhile would be found out only in the middle of the change, and one that
 * left would be in the way.
 */
bool orders_see(const struct daemon *d);
/* The next step of the open one. */
void orders_turn(struct daemon *d);
/* `over` was for an order; of its cards so many wait for a reboot. */
void orders_cut_over(struct daemon *d, const struct cut *over, size_t aside);
/* Says in the inventory what the open one waits for. */
void orders_mark(struct daemon *d);
/* What the last order wishes of this card; NULL: nothing, or it is over. Valid until it is. */
const struct layout_wish *orders_wish(const struct daemon *d, const char *uuid);
/* One more card of that order was gone on with after a reboot; `last`: none of it waits any more. */
void orders_rebooted(struct daemon *d, uint64_t order, const char *failure, bool last);

/* ---- layout_journal.c ---- */

/* In the place of a user's name in the journal. */
#define LAYOUTS_WHO_JOURNAL "divvyd: a change that was cut short"
/* Looks once for what a command began, when the cards' locks can be had. */
void journal_seek(struct daemon *d);
void journal_cut_over(const struct apply *a);
/* Takes the locks of all cards. False: a command that runs has one. */
bool journal_all_locked(struct daemon *d);

/* ---- layout_reboots.c ---- */

int reboots_load(struct daemon *d, struct err *e);
void reboots_done(struct layouts *l);
/* Does this card wait? Then nothing is looked for on it, and nobody turns its mode for a job. */
bool reboots_has(const struct daemon *d, const char *uuid);
void reboots_forget(struct daemon *d, const char *uuid);
/* These cards wait; the newest wish for a card counts. `wish` may be NULL. */
void reboots_keep(struct daemon *d, const struct plan *steps, const char *who,
                  const struct layout_wish *wish, uint64_t order);
/* What a change that is done has set aside is kept. How many cards. */
size_t reboots_take(struct daemon *d, const struct apply *a, enum layout_work work);
/* The steps of one card whose reboot has come. Empty: there is none. */
void reboots_plan(struct daemon *d, struct plan *ret);
void reboots_cut_over(struct daemon *d, const struct apply *a);
/* Takes over what a command has set aside, when the cards' locks can be had. */
void reboots_seek(struct daemon *d);
void reboots_committed(struct daemon *d);
void reboots_mark(struct daemon *d);
/* New reference. */
json_t *reboots_json(const struct daemon *d);

/* ---- profile_discovery.c ---- */

/* Steps that change the MIG mode of one GPU whose profiles are unknown. Empty: nothing to do. */
void discovery_plan(struct daemon *d, struct plan *ret);
void discovery_cut_over(const struct apply *a);

/* ---- persistent.c ---- */

int keeps_load(struct daemon *d, struct err *e);
void keeps_done(struct layouts *l);
/* Never NULL; it lives as long as the room's state. */
struct keep *keeps_of(const struct daemon *d, const char *uuid);
/* Is any to be given back? */
bool keeps_sought(const struct layouts *l);
/* The card is as `w` wants it: remembers its mode, and its slices if it is to keep them. */
int keeps_take(struct daemon *d, struct card_memory *m, const struct layout_wish *w, struct err *e);
/* Which cards may have lost what they keep? */
void keeps_snapshot(struct daemon *d);
/* Steps that give it back to one card. Empty: nothing to do now. */
void keeps_plan(struct daemon *d, struct plan *ret);
void keeps_cut_over(struct daemon *d, const struct apply *a);
/* What cards keep, as JSON. New reference. */
json_t *keeps_json(const struct daemon *d);

#endif
