/*
 * state.h - what the files of maintenance/ share, and nobody else sees.
 */
#ifndef DIVVY_DAEMON_MAINTENANCE_STATE_H
#define DIVVY_DAEMON_MAINTENANCE_STATE_H

#include "daemon/daemon.h"
#include "daemon/maintenance/maintenance.h"
#include "daemon/maintenance/phase.h"

/* A card that did not come back. */
struct quarantined_gpu {
    char uuid[GPU_UUID_SIZE];
    char why[ERR_TEXT_MAX]; /* and what would bring it back */
    bool untried;           /* it is well, and somebody is to try it */
};

struct maintenance {
    enum maintenance_phase phase;
    char *who;
    char **gpus;                 /* UUIDs; while they return, those that have not yet */
    struct quarantined_gpu *out; /* of the last one */
    size_t out_count, out_alloc;
    uint64_t stopped;           /* services of the list that are stopped */
    bool ending;                /* end was asked before it was away */
    bool verify;                /* cards come back when somebody has tried them */
    json_t *tried;              /* kinds of cards; verified_models.c */
    char trouble[ERR_TEXT_MAX]; /* why it does not go on; "" */
    int64_t again_us;           /* not tried before */
    /* WAITING */
    json_t *there; /* who was there at the last look, in words; NULL: nobody looked yet */
    bool closing;  /* nobody was: plans under way end, and no new ones begin */
    /* RETURNING */
    bool checked; /* the versions agree */
    bool fabric;  /* there is a fabric manager */
    int program;  /* that runs: readable when it has ended; -1: none does */
    sd_event_source *io;
    bool asks_version; /* it is the fabric manager, and not a service's */
};

/* ---- maintenance.c ---- */

/* Is the card under it? */
bool maintenance_has(const struct maintenance *m, const char *uuid);
void maintenance_save(struct daemon *d);
/* Enters a phase, and writes that down. */
void maintenance_enter(struct daemon *d, enum maintenance_phase phase);
/* The driver is closed, or stays closed, and everybody is told why. */
void maintenance_release_driver(struct daemon *d);
/* Why it does not go on; tried again in a while. */
void maintenance_set_error(struct maintenance *m, const char *why);

/* ---- services.c: one runs at a time ---- */

/* Stops the next service, or starts the one that was stopped last. */
void maintenance_run_service(struct daemon *d, bool stop);
/* Has the fabric manager tell its version; without one, or when it cannot, all is well. */
void maintenance_query_fabric_manager(struct daemon *d);
/* What runs is left to itself. */
void maintenance_forget_program(struct maintenance *m);

/* ---- return_to_service.c ---- */

/*
 * Looks at the cards that are to come back. Those that are well are given back if `open`, those
 * that are not are left out. True: no card of it is still on its way.
 */
bool maintenance_return_gpus(struct daemon *d, bool open);
/* Those that are out are to come back now. False: there are none. */
bool maintenance_retry_quarantined(struct maintenance *m);
void maintenance_add_out(struct maintenance *m, const char *uuid, const char *why, bool untried);
/* A card that is out stays out, for this reason; an idle one is taken out. -ENOENT, -EBUSY. */
int maintenance_reject_gpu(struct daemon *d, uint32_t ordinal, const char *why, struct err *e);
/* What somebody has put back by hand is out no more. True: there was something. */
bool maintenance_prune_quarantined(struct daemon *d);
/* New reference. */
json_t *maintenance_quarantined_json(const struct daemon *d);

/* ---- verified_models.c ---- */

int verified_models_load(struct daemon *d, struct err *e);
/* An idle card of each kind that nobody has cut, filled and cleared here with this driver. New
 * reference. */
json_t *verified_models_pending(struct daemon *d);
/* Somebody has, with this one. -ENOENT. */
int verified_models_add(struct daemon *d, uint32_t ordinal, struct err *e);

#endif
