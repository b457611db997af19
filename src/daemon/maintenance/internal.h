/*
 * internal.h - private state of the maintenance module. Include it only within maintenance/.
 *
 * A service that fails to stop is tried again, because it would block the next phase. One that
 * fails to start is reported, and the next service is started.
 */
#ifndef DIVVY_DAEMON_MAINTENANCE_INTERNAL_H
#define DIVVY_DAEMON_MAINTENANCE_INTERNAL_H

#include "daemon/daemon.h"
#include "daemon/maintenance/maintenance.h"
#include "daemon/maintenance/state_machine.h"

/* A GPU that did not return to service. */
struct quarantined_gpu {
    char uuid[GPU_UUID_SIZE];
    char why[ERR_TEXT_MAX]; /* the cause and the remedy */
    bool untried;           /* healthy, but awaiting a test job */
};

struct maintenance {
    enum maintenance_phase phase;
    char *who;
    int64_t began_wall_us;
    char **gpus;                 /* UUIDs; during the return, those not yet back */
    struct quarantined_gpu *out; /* left over from the last maintenance */
    size_t out_count, out_alloc;
    uint64_t stopped;         /* number of services stopped */
    bool partial;             /* other GPUs keep working, so the driver stays open */
    bool ending;              /* the end was requested, and the return has not begun */
    bool verify;              /* GPUs return only after a test job */
    json_t *tried;            /* verified GPU models (verified_models.c) */
    char error[ERR_TEXT_MAX]; /* why it cannot proceed, or "" */
    int64_t again_us;         /* earliest retry */
    /* WAITING */
    json_t *there; /* descriptions of the processes at the last check; NULL: not checked yet */
    bool closing;  /* there were none: running plans finish, and no new ones start */
    size_t hidden; /* processes that the last check could not inspect */
    /* RETURNING */
    bool checked; /* the versions match */
    bool fabric;  /* there is a fabric manager */
    int program;  /* pipe of the running command, readable when it exits; -1: none */
    sd_event_source *io;
    bool querying_version; /* that command is the fabric manager query */
};

/* ---- maintenance.c ---- */

/* Is the GPU under maintenance? */
bool maintenance_has(const struct maintenance *m, const char *uuid);
void maintenance_save(struct daemon *d);
/* Enters a phase and saves it. */
void maintenance_enter(struct daemon *d, enum maintenance_phase phase);
/*
 * Makes the driver workers leave the GPUs alone. If those are all GPUs, stops the workers, and
 * reports maintenance as the reason that there is no driver.
 */
void maintenance_release_driver(struct daemon *d);
/* Records why maintenance cannot proceed, and schedules a retry. */
void maintenance_set_error(struct maintenance *m, const char *why);

/* ---- service_commands.c: runs one command at a time ---- */

/* Stops the next service, or starts the one that was stopped last. */
void maintenance_run_service(struct daemon *d, bool stop);
/* Checks the fabric manager's version. The check passes if there is none or it cannot be run. */
void maintenance_query_fabric_manager(struct daemon *d);
/* Stops waiting for the running command, without killing it. */
void maintenance_forget_program(struct maintenance *m);

/* ---- return_to_service.c ---- */

/*
 * Checks the GPUs that are due to return. Healthy ones return to service if `open` is set, and
 * unhealthy ones are quarantined. Returns true when no GPU is still pending.
 */
bool maintenance_return_gpus(struct daemon *d, bool open);
/*
 * Puts the quarantined GPUs under maintenance again, to retry their return. False if there are
 * none.
 */
bool maintenance_retry_quarantined(struct maintenance *m);
void maintenance_add_out(struct maintenance *m, const char *uuid, const char *why, bool untried);
/* Sets the reason of a quarantined GPU, or quarantines an idle one. -ENOENT, -EBUSY. */
int maintenance_reject_gpu(struct daemon *d, uint32_t ordinal, const char *why, struct err *e);
/* Forgets GPUs that an operator has returned to service. Returns true if there were any. */
bool maintenance_prune_quarantined(struct daemon *d);
/* New reference. */
json_t *maintenance_quarantined_json(const struct daemon *d);

/* ---- verified_models.c ---- */

int verified_models_load(struct daemon *d, struct err *e);
/*
 * Lists one idle GPU of each model on which MIG has not been verified with this driver. New
 * reference.
 */
json_t *verified_models_pending(struct daemon *d);
/* Records that MIG was verified for this GPU's model and the current driver. -ENOENT. */
int verified_models_add(struct daemon *d, uint32_t ordinal, struct err *e);

#endif
