/*
 * phase.h - what comes next in a maintenance: a pure function of its phase and of
 * what is seen.
 *
 *     none -> draining -> stopping -> waiting -> away -> returning -> starting -> none
 *
 * Once a turn the room (maintenance.c) fills a sight, asks, and does the one thing
 * that it is told. The new phase is in the store before the next thing begins, so a
 * divvyd that was killed asks again, and does at most one thing twice.
 *
 *     struct maintenance_observation s = { .snapshot = true, .drained = true, .services = 2 };
 *     maintenance_next_step(MAINTENANCE_DRAINING, &s);              // MAINTENANCE_STOP
 */
#ifndef DIVVY_DAEMON_MAINTENANCE_PHASE_H
#define DIVVY_DAEMON_MAINTENANCE_PHASE_H

#include <stdbool.h>
#include <stdint.h>

enum maintenance_phase {
    MAINTENANCE_NONE = 0,
    MAINTENANCE_DRAINING,
    MAINTENANCE_STOPPING,
    MAINTENANCE_WAITING,
    MAINTENANCE_AWAY,
    MAINTENANCE_RETURNING,
    MAINTENANCE_STARTING,
    MAINTENANCE_PHASES,
};

/* "none", "draining" …, as the store and the API have it. */
const char *maintenance_phase_name(enum maintenance_phase p);
/* -EINVAL, and `ret` untouched: there is no such phase. */
int maintenance_phase_parse(const char *word, enum maintenance_phase *ret);

struct maintenance_observation {
    bool snapshot;     /* the cards were seen since divvyd started */
    bool ending;       /* somebody asked for the end */
    bool drained;      /* no job is on its cards, and none is on its way there */
    bool checked;      /* driver, library and fabric manager are of one version */
    uint64_t stopped;  /* how many services are stopped */
    uint64_t services; /* how many divvy.yaml names; that may have changed meanwhile */
};

enum maintenance_step {
    MAINTENANCE_WAIT = 0,       /* nothing can be done yet */
    MAINTENANCE_STOP,           /* the cards are empty: begin with the services */
    MAINTENANCE_STOP_SERVICE,   /* number `stopped` of the list */
    MAINTENANCE_CHECK_CLIENTS,  /* all are stopped: look who else has the cards open */
    MAINTENANCE_RELEASE_DRIVER, /* close the driver as soon as nobody has */
    MAINTENANCE_OPEN,           /* open the driver again */
    MAINTENANCE_RETURN_GPUS,    /* take back each card that is well */
    MAINTENANCE_START,          /* begin to start the services again */
    MAINTENANCE_START_SERVICE,  /* the one that was stopped last */
    MAINTENANCE_FINISH,         /* it is over */
};

enum maintenance_step maintenance_next_step(enum maintenance_phase p,
                                            const struct maintenance_observation *s);

#endif
