/*
 * daemon.h - divvyd: compare wanted with actual, take one step, repeat.
 *
 * Three truths: the hardware (driver_workers.h), the store, the job folders. The
 * loop holds a picture of all three in memory. Whatever happens (a request, a
 * snapshot, an exit, a timer) changes the picture and writes the change into
 * the open transaction; at the end of the turn (loop.c) the transaction is
 * committed, and only then is anything answered, sent or started. A commit
 * that fails throws the picture away and reads it again, as a start does.
 *
 * Each folder is a room with a header that says what it does; their list, in the
 * order in which they may call each other, stands in ARCHITECTURE.md. Here is what all
 * of them need. main.c opens and closes the rooms, loop.c tells them what happened.
 *
 * All of it runs in one thread. Nothing here blocks but the commit.
 */
#ifndef DIVVY_DAEMON_DAEMON_H
#define DIVVY_DAEMON_DAEMON_H

#include <systemd/sd-event.h>

#include "host/cgroup/device_filter.h"
#include "config/divvyd_config.h"
#include "daemon/attempts/trash.h"
#include "daemon/attempts/launcher_client.h"
#include "daemon/commit/commit.h"
#include "core/metrics/duration_histogram.h"
#include "daemon/store/store.h"

/* Where this Divvy lives; all owned. */
struct paths {
    char *root;        /* "/" or a private root */
    char *config;      /* ROOT/etc/divvy/divvy.yaml */
    char *state;       /* ROOT/var/lib/divvy */
    char *jobs;        /* ROOT/var/lib/divvy/jobs */
    char *run;         /* ROOT/run/divvy */
    char *attach;      /* ROOT/run/divvy/jobs */
    char *socket;      /* ROOT/run/divvy/divvyd.sock */
    char *driver_root; /* where /dev and /proc of the driver stand */
    char *self;        /* this program */
    char *supervisor;  /* divvy-supervise */
    char *srun;        /* folder of the srun that jobs find */
    char *cdi;         /* the CDI specification to keep up to date; NULL: none */
};

struct daemon {
    struct paths paths;
    struct divvyd_config config;
    bool private_root; /* not root: own uid only, no user switch */
    int64_t started_wall_us;
    sd_event *event;
    sd_event_source *turn, *api_io, *api_timer, *wake_timer, *poll_timer, *wall_timer,
        *commit_timer, *sigterm, *sigint;
    struct store *store;
    struct commit *commit;
    struct events *events;
    struct api *api;
    struct sched *sched;
    struct notify *notify;
    struct handlers *answers;
    struct trash bin; /* folders to be removed */
    struct launcher launcher;
    struct systemd_units *units; /* NULL: supervisors are started by divvyd itself */
    char **child_options;
    enum isolation isolation; /* what the gate gives here */
    char isolation_why[ERR_TEXT_MAX];
    struct cgroup_host cgroup_host;
    char *cgroup_root; /* "": no cgroups; isolation_why or tracking tells */

    /* What each room knows, behind its header. */
    struct gpus *gpus;
    struct jobs *jobs;
    struct user_resolver *people;
    struct layouts *layouts;
    struct leases *leases;
    struct sharing_monitor *shares;
    struct offers *offers;
    struct unmanaged_state *unmanaged;
    struct health_tracker *health;
    struct maintenance *maintenance;
    struct windows *windows;    /* maintenance that is planned */
    struct blockers *obstacles; /* NULL: none were met */
    struct mode_services *mode_services;
    struct reconfig_state *changes;
    struct reload *reload;
    struct housekeeping *housekeeping;

    struct cdi_driver *cdi_driver; /* NULL: no CDI specification is kept */
    char *cdi_written;             /* what the specification was made of; NULL: it is not there */
    struct duration_histogram cycles, commits; /* how long they took, since the start */
    bool serves;                               /* the API is answered */
    int64_t serve_boot_us;                     /* from then on at the latest, cards or not */

    /* What this turn has to do. */
    bool schedule;
    bool go_on;     /* this turn did its part of many things: others are answered first */
    bool poll_soon; /* something of a dead supervisor is being killed */
    struct orphan_attempt *orphans; /* attempts that the store knows nothing of */
    size_t orphan_count, orphan_alloc;
    const char *paused; /* why no job is started for now; static text, or NULL */
};

/* ---- loop.c ---- */
/* Who says what of an inventory that is made. */
extern const struct inventory_callbacks daemon_inventory_callbacks;
int daemon_loop_open(struct daemon *d, struct err *e);
/* Every room reads the store, or forgets what it knows of it. */
int daemon_load_state(struct daemon *d, struct err *e);
void daemon_unload_state(struct daemon *d);
/* The children saw the cards: every room is told, in its order. */
void daemon_on_snapshot(struct daemon *d, struct snapshot *take);

#endif
