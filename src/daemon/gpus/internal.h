/*
 * internal.h - private state of the gpus module. Include it only within gpus/.
 */
#ifndef DIVVY_DAEMON_GPUS_INTERNAL_H
#define DIVVY_DAEMON_GPUS_INTERNAL_H

#include "daemon/gpus/gpus.h"
#include "daemon/gpus/driver_workers.h"
#include "daemon/daemon.h"

/* A job's process in an earlier snapshot. One that faults often exits before its XID arrives. */
struct recent_process {
    pid_t pid;
    uint64_t job_id;
    int64_t until_boot_us; /* after this, its PID may be another's */
};

#define RECENT_PROCESS_SLOTS 1024u
#define RECENT_PROCESS_US (30 * CLOCK_SECOND)

struct gpus {
    struct driver_workers children;
    struct inventory_callbacks events;
    struct gpu_record **list; /* by ordinal */
    size_t count, alloc;
    struct slice_row *slices; /* existing slices */
    size_t slice_count, slice_alloc;
    char driver_version[32], cuda_version[16];
    char driver_error[ERR_TEXT_MAX]; /* why the driver is unavailable, or "" */
    bool came;                       /* a snapshot has arrived since startup */
    struct now taken;                /* time of the last snapshot */
    struct inventory inventory;
    uint64_t inventories;  /* number of rebuilds */
    uint64_t published_at; /* value of `inventories` when gpu_change_events.c last ran */
    json_t *published;     /* GPUs and slices as last published; NULL: no listeners */
    bool stale;            /* the inventory needs a rebuild */
    bool compared;         /* slices were reconciled since the driver became available */
    json_t *gone;          /* manually removed slices (manual_changes.c); NULL: none */
    struct gpu_volatile_state *volatile_states;
    size_t volatile_count;
    size_t released_count; /* d->child_options ends with an --ignore for each */
    struct recent_process recent[RECENT_PROCESS_SLOTS]; /* by PID; a collision replaces one */
};

/* ---- transient_state.c: state that survives a reload from the database ---- */

void volatile_state_save(struct gpus *c);
void volatile_state_restore(const struct gpus *c, struct gpu_record *m);

/* ---- job_processes.c ---- */

/* Keeps the owners of a GPU's processes for RECENT_PROCESS_US. Call it before replacing `last`. */
void gpus_remember_processes(struct daemon *d, const struct gpu_record *m);

/* ---- release.c ---- */

bool release_covers(const struct daemon *d, const struct gpu_record *m);

/* ---- manual_changes.c ---- */

/* Records a slice that another program removed, and appends its address to `told`. */
void manual_changes_slice_removed(struct daemon *d, const struct gpu_record *m,
                                  const struct slice_row *row, struct text *told);
/* Reports the slices that other programs removed and created. Either list may be empty. */
void manual_changes_notify(struct daemon *d, const struct gpu_record *m, const struct text *gone,
                           const struct text *found);

#endif
