/*
 * internal.h - private state of the layouts module. Include it only within layouts/.
 *
 * A new driver may rename a profile, so a saved layout identifies it by its ID and compute slices.
 */
#ifndef DIVVY_DAEMON_LAYOUTS_INTERNAL_H
#define DIVVY_DAEMON_LAYOUTS_INTERNAL_H

#include "host/apply/mig_journal.h"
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

/* A GPU whose new MIG mode is stored and takes effect at the next reboot. */
struct pending_reboot_gpu {
    char uuid[GPU_UUID_SIZE];
    char *who;      /* the requester; NULL: divvyd or a standalone command */
    uint64_t order; /* ID of the request; 0: none */
    bool for_job;   /* requested for a job; the GPU stays in service until the reboot */
    /* From the request: what to save for the GPU when the change completes. */
    bool has_mode, has_slices;
    enum gpu_mode mode;
};

/* The persistent layout of one GPU, and the state of its restoration. */
struct persistent_layout {
    char uuid[GPU_UUID_SIZE];
    char *layout;         /* the required slices, as JSON; NULL: partitioned on demand */
    bool seek;            /* the slices may be missing: check and restore them */
    int64_t seek_boot_us; /* when `seek` was set */
    int64_t again_us;     /* earliest retry of a failed restore */
    bool given_up;        /* the restore failed for good or timed out */
    bool was_unavailable; /* the GPU was unavailable in the previous snapshot */
    char restore_error[ERR_TEXT_MAX]; /* why the restore failed, or "" */
    json_t *identities; /* slices whose UUID changed when they were recreated; or NULL */

    bool discovering;             /* enabling MIG was tried, to query its profiles */
    enum gpu_mode discovery_mode; /* its mode then; another mode gets another try */
    unsigned discoveries;
};

struct layouts {
    struct reconfig reconfig;  /* the change in progress */
    enum layout_trigger work;  /* what triggered it */
    bool needs_check;          /* requests and persistent layouts need another check */
    int64_t requested_boot_us; /* the last request is evaluated only with a later snapshot */
    /* The last request. */
    uint64_t id; /* 0: there was none */
    struct layout_request order;
    char *who;
    enum layout_outcome outcome;
    char reason[ERR_TEXT_MAX]; /* or "" */
    uint64_t changed;          /* number of GPUs changed so far */
    struct layout_list list;
    const struct layout *chosen; /* points into `list`; NULL once the request has finished */
    json_t *gpus;                /* per-GPU result of the last evaluation */
    /* Persistent layouts. */
    struct persistent_layout **keeps; /* one per GPU, created on demand */
    size_t keep_count, keep_alloc;
    bool started;         /* the first snapshot was processed */
    bool driver_was_gone; /* since the last snapshot */
    /* The journal of an interrupted standalone command. */
    bool journal_checked;
    struct journal *journal; /* adopted in this transaction; its file is removed after the commit */
    /* GPUs that wait for a reboot. */
    struct reboot reboots; /* their steps */
    struct pending_reboot_gpu *waiting;
    size_t waiting_count, waiting_alloc;
    bool pending_reboots_taken;      /* a command's file was imported in this transaction */
    bool pending_reboots_unreadable; /* that file is invalid, and left for an administrator */
};

/* Callback for the end of `reconfig`. */
void layouts_on_reconfig_done(struct daemon *d, struct reconfig *c);
/* Closes the GPU to new jobs, with a reason. */
void layouts_reserve(struct inventory_gpu *c, const char *why);

/* ---- planning for one GPU ---- */

/*
 * Like layout_plan, but gives LAYOUT_BUSY if another program holds the GPU's lock or a job's
 * reconfiguration is running, and LAYOUT_NEEDS_REBOOT, with the steps, if the GPU already waits for
 * a reboot. Takes the GPU's lock if there is anything to do.
 */
void layouts_plan_gpu(struct daemon *d, struct inventory_gpu *c, const struct layout_rule *w,
                      struct layout_change *ret);
/* The same, but also for a GPU that a benchmark has. */
void layouts_plan_change(struct daemon *d, struct inventory_gpu *c, const struct layout_rule *w,
                         struct layout_change *ret);

/* ---- layout_requests.c ---- */

/* Loads the last request from the database. */
int layout_requests_load(struct daemon *d, struct err *e);
/* Frees the in-memory copy of the last request. */
void layout_requests_forget(struct layouts *l);
bool layout_requests_active(const struct layouts *l);
/*
 * Is the last snapshot newer than the open request? With an older one, a process that has just
 * started would be found only in the middle of the change, and one that has exited would block it.
 */
bool layout_requests_have_fresh_snapshot(const struct daemon *d);
/* Advances the open request. */
void layout_requests_tick(struct daemon *d);
/* Handles the end of a request's reconfiguration. `aside` of its GPUs wait for a reboot. */
void layout_requests_on_reconfig_done(struct daemon *d, const struct reconfig *over, size_t aside);
/* Marks the GPUs and slices that the open request waits for in the inventory. */
void layout_requests_mark(struct daemon *d);
/* The open request's rule for this GPU, or NULL. Valid until the request finishes. */
const struct layout_rule *layout_requests_target(const struct daemon *d, const char *uuid);
/* One GPU of request `order` was completed after a reboot. `last`: no other is waiting. */
void layout_requests_rebooted(struct daemon *d, uint64_t order, const char *failure, bool last);

/* ---- standalone_journal_recovery.c ---- */

/* The journal owner of an adopted change. It is stored, so it must not change. */
#define JOURNAL_OWNER_INTERRUPTED "divvyd: a change that was cut short"
/* Checks once for an interrupted command's journal, as soon as all GPU locks are available. */
void journal_recovery_start(struct daemon *d);
void journal_recovery_on_reconfig_done(const struct apply *a);
/* Takes the locks of all GPUs. Returns false if a running command holds one. */
bool layouts_lock_all_gpus(struct daemon *d);

/* ---- pending_reboots.c ---- */

/*
 * A job that needs slices can also leave MIG pending on a GPU in mode auto that cannot be reset.
 * This happens once, and the GPU serves jobs as a whole GPU until the reboot. A job never leaves
 * the opposite change pending, so MIG is never disabled for a job on such a GPU.
 */

int pending_reboots_load(struct daemon *d, struct err *e);
void pending_reboots_done(struct layouts *l);
/* Does this GPU wait for a reboot? If so, no layout is restored and no job changes its mode. */
bool pending_reboots_has(const struct daemon *d, const char *uuid);
void pending_reboots_forget(struct daemon *d, const char *uuid);
/* Adds the GPUs in `steps`, replacing their earlier entries. `wish` may be NULL. */
void pending_reboots_add(struct daemon *d, const struct plan *steps, const char *who,
                         const struct layout_rule *wish, uint64_t order);
/* Saves the steps that a completed change deferred. Returns the number of GPUs concerned. */
size_t pending_reboots_add_deferred(struct daemon *d, const struct apply *a,
                                    enum layout_trigger work);
/* Plans the remaining steps of one GPU that has been rebooted. Empty if there is none. */
void pending_reboots_plan(struct daemon *d, struct plan *ret);
void pending_reboots_on_reconfig_done(struct daemon *d, const struct apply *a);
/* Imports the steps that a standalone command deferred, once all GPU locks are available. */
void pending_reboots_import(struct daemon *d);
void pending_reboots_committed(struct daemon *d);
void pending_reboots_mark(struct daemon *d);
/* New reference. */
json_t *pending_reboots_json(const struct daemon *d);

/* ---- profile_discovery.c ---- */

/* Steps that change the MIG mode of one GPU whose profiles are unknown. Empty: nothing to do. */
void profile_discovery_plan(struct daemon *d, struct plan *ret);
void profile_discovery_on_reconfig_done(const struct apply *a);

/* ---- persistent_layouts.c ---- */

int persistent_layouts_load(struct daemon *d, struct err *e);
void persistent_layouts_done(struct layouts *l);
/* Never NULL. Valid until the module's state is freed. */
struct persistent_layout *persistent_layouts_get(const struct daemon *d, const char *uuid);
/* Does any layout need to be restored? */
bool persistent_layouts_need_restore(const struct layouts *l);
/* For a GPU that now matches `w`: saves its mode, and its slices if they are to persist. */
int persistent_layouts_save(struct daemon *d, struct gpu_record *m, const struct layout_rule *w,
                            struct err *e);
/* Flags the GPUs that may have lost their layout. */
void persistent_layouts_snapshot(struct daemon *d);
/* Plans the restoration of one GPU's layout. Empty if there is nothing to do now. */
void persistent_layouts_plan(struct daemon *d, struct plan *ret);
void persistent_layouts_on_reconfig_done(struct daemon *d, const struct apply *a);
/* The persistent layouts as JSON. New reference. */
json_t *persistent_layouts_json(const struct daemon *d);

#endif
