/*
 * driver_workers.h - worker processes that make all driver calls, so that divvyd never blocks.
 *
 * `watch` takes snapshots and reports events. `act` executes one MIG step at a time. A short-lived
 * third worker, `probe`, checks whether an unresponsive GPU has recovered. Dead workers are
 * restarted. If a call on a GPU exceeds the configured limit, the worker is abandoned, and the GPU
 * is marked `unresponsive` and skipped in snapshots until a probe succeeds. Other GPUs are not
 * affected. An abandoned `act` still finishes a mode switch (host/driver/mode_switch.h).
 *
 *     driver_workers_open(&c, event, &settings, &events, ctx, e);
 *     driver_workers_step(&c, step, e);      // result: events.step
 *     driver_workers_refresh(&c);            // result: events.snapshot
 */
#ifndef DIVVY_DAEMON_GPUS_DRIVER_WORKERS_H
#define DIVVY_DAEMON_GPUS_DRIVER_WORKERS_H

#include <systemd/sd-event.h>

#include "host/driver/ipc/child.h"

struct driver_workers_settings {
    const char *program;       /* path of divvyd */
    char *const *options;      /* options for a worker (--nvml …); NULL-terminated */
    int64_t call_limit_us;     /* a longer driver call marks its GPU unresponsive */
    int64_t step_limit_us;     /* the same for slow steps: resets and MIG mode changes */
    int64_t snapshot_every_us; /* interval of unrequested snapshots */
    bool paused;               /* nothing is started before driver_workers_resume */
    int64_t probe_every_us;    /* how often an unresponsive GPU is probed */
    uint64_t logged;           /* kernel log position to resume from; 0: only new messages */
};

/* Callbacks, invoked from the event loop. */
struct driver_workers_events {
    /* A snapshot of all GPUs. The callee owns it (snapshot_done). */
    void (*snapshot)(void *ctx, struct snapshot *take);
    /* No snapshot could be taken, e.g. because the driver is missing or its versions mismatch. */
    void (*no_driver)(void *ctx, const struct err *why);
    /* The result of a step, with the codes of driver_step. -ETIMEDOUT: the outcome is unknown. */
    void (*step)(void *ctx, int code, const struct mig_step *done, const struct err *why);
    /* The result of restoring a GPU's settings. `what` NULL: unknown, so request it again. */
    void (*restored)(void *ctx, int code, const struct driver_restore *what, const struct err *why);
    void (*event)(void *ctx, const struct driver_event *ev);
    /* `watch` has released NVML, and does not use it until the next snapshot request. */
    void (*released)(void *ctx);
    /* A GPU stopped or resumed responding. `gpu` has whichever identifiers are known. */
    void (*silent)(void *ctx, const struct driver_skip *gpu, bool silent);
};

struct driver_worker {
    struct driver_workers *owner;
    enum driver_child_kind kind;
    struct driver_child *child; /* NULL: not running */
    sd_event_source *io;
    pid_t dismissed; /* its process at the last pause or replacement; 0: none */
};

struct driver_workers {
    struct driver_workers_settings settings;
    const struct driver_workers_events *events;
    void *ctx;
    sd_event *event;
    sd_event_source *tick;
    struct driver_worker watch, act, probe;
    struct driver_skip *silent; /* unresponsive GPUs, skipped in snapshots */
    size_t silent_count, silent_alloc;
    struct driver_skip probed; /* the GPU that `probe` is checking */
    struct driver_skip *known; /* all GPUs of the last snapshot, for the probe's skip list */
    size_t known_count;
    int64_t probed_boot_us;       /* last try */
    int64_t starting_boot_us;     /* `watch` was last seen initializing NVML; 0: never */
    int64_t last_message_boot_us; /* last message from `watch` */
    uint64_t logged;              /* position in the kernel log */
    bool skipped;                 /* part of the kernel log was skipped on purpose */
    bool no_log_reported;
    bool paused;                  /* no worker runs or is restarted */
    bool step_open;               /* a step is awaiting its result */
    bool step_is_long;            /* a mode change or reset, so step_limit_us applies */
    bool release_open;            /* a release request to `watch` is pending */
    int64_t absent_until_boot_us; /* see driver_workers_begin_absence; 0: not absent */
    bool stay_released;           /* no snapshot is requested until the step has ended */
    bool refresh_open;            /* a snapshot request is pending */
    int64_t refresh_boot_us;      /* when it was sent */
    bool refresh_again;           /* another was requested in the meantime */
    int64_t dismissed_boot_us;    /* the last pause or replacement */
    int64_t restart_boot_us;      /* earliest restart, to avoid a crash loop */
};

/* Starts `watch` and `act`. Borrows the strings and arrays in `settings` until closed. */
int driver_workers_open(struct driver_workers *c, sd_event *event,
                        const struct driver_workers_settings *settings,
                        const struct driver_workers_events *events, void *ctx, struct err *e);
void driver_workers_close(struct driver_workers *c);

/* Requests a snapshot taken after this call. Requests are coalesced. */
void driver_workers_refresh(struct driver_workers *c);
/* The same, unless a pending request was made at `since_boot_us` or later. */
void driver_workers_refresh_since(struct driver_workers *c, int64_t since_boot_us);

/* Is `act` running? If not, it is restarted within a second. */
bool driver_workers_can_step(const struct driver_workers *c);
/* Sends a step to `act`. -EBUSY while another is pending; -EPIPE if the worker is not running. */
int driver_workers_step(struct driver_workers *c, const struct mig_step *s, struct err *e);

/* Asks `act` to restore a GPU's settings; see events.restored. -EPIPE, -EAGAIN: retry later. */
int driver_workers_restore(struct driver_workers *c, const struct driver_restore *what,
                           struct err *e);

/* The position in the kernel log; 0 if none of it has been read. */
uint64_t driver_workers_kmsg_position(const struct driver_workers *c);

/* Stops all workers, so that no GPU or driver library is open until driver_workers_resume. */
void driver_workers_pause(struct driver_workers *c);
void driver_workers_resume(struct driver_workers *c);
/* Replaces all workers with ones that have these options. No step may be pending. */
void driver_workers_replace(struct driver_workers *c, char *const *options);
/*
 * True until the workers that a pause or a replacement has stopped have exited, which closes
 * their GPUs. A worker that hangs counts only for step_limit_us.
 */
bool driver_workers_exiting(const struct driver_workers *c);

/*
 * Asks `watch` to release NVML, as needed before a reset or a MIG mode change. Calls events.released
 * when done, or at once if `watch` is not running. Snapshot requests, a new `watch` and probes
 * wait for the end of the step.
 */
void driver_workers_release(struct driver_workers *c);
/*
 * The same for a change that another process makes: both workers release NVML until
 * driver_workers_end_absence, or for a minute. Call it until it returns true, when they have.
 */
bool driver_workers_begin_absence(struct driver_workers *c);
void driver_workers_end_absence(struct driver_workers *c);

#endif
