/*
 * driver.h - the one door to the NVIDIA driver.
 *
 * Nothing else in Divvy calls NVML. The library is opened at run time
 * (libnvidia-ml.so.1), every function is looked up by its exact suffixed name,
 * and what an older or newer driver lacks is got around by the presence of
 * symbols and by older structure tags, never by a version string. Geometry,
 * names and placements are asked of the driver; nothing is computed from names.
 *
 * Calls may hang for ever when the hardware does. divvyd therefore makes them
 * in child processes (host/driver/ipc/child.h) and never itself; a command without a
 * daemon calls them directly. `at` tells, before the first call on each card,
 * which card the following calls belong to.
 *
 *     AUTO_PTR(driver_close) struct driver *d = NULL;
 *     if (driver_open(NULL, &d, e) < 0)
 *         return ...;
 *     AUTO(snapshot) struct snapshot s = SNAPSHOT_INIT;
 *     driver_snapshot(d, NULL, 0, &s, e);
 *
 * Invariants: a card that is lost, hidden or skipped never hides another one.
 * driver_step carries out exactly one step and reads back what came of it.
 * No handle of a slice is kept over a call. A struct driver belongs to one
 * thread, but for driver_wait_event, which may run in another.
 */
#ifndef DIVVY_HOST_DRIVER_DRIVER_H
#define DIVVY_HOST_DRIVER_DRIVER_H

#include "base/cleanup.h"
#include "core/gpu/mig_step.h"

struct driver;

/*
 * Geometry of a board where the driver does not tell it (before R550 while MIG
 * is off): fill `ret` and return true. `name` is what NVML calls the card,
 * `pci_device_id` is device << 16 | vendor. Only the profiles and the number
 * of units and slices are taken from it.
 */
typedef bool (*driver_gpu_model_fn)(const char *name, uint32_t pci_device_id, struct gpu_model *ret,
                                    void *arg);

/*
 * Called before the calls on each card: its bus id ("index:3" before that is
 * known), and NULL after the last one. For whoever must know which card a call
 * that never returns belongs to. Must not call into the driver.
 */
typedef void (*driver_progress_fn)(const char *gpu, void *arg);

/* Passed to driver_progress_fn in place of a GPU while NVML initializes. */
#define DRIVER_PROGRESS_START "start"
/* Time limit for that: without persistence mode it takes several seconds per GPU. */
#define DRIVER_START_US (120 * CLOCK_SECOND)

struct driver_options {
    const char *nvml;        /* path of the library; NULL: DIVVY_NVML, else "libnvidia-ml.so.1" */
    const char *driver_root; /* where /proc and /sys stand; NULL: DIVVY_DRIVER_ROOT, else "/" */
    /*
     * Command that resets a card, NULL-terminated; "{uuid}" and "{bus}" in an
     * argument are replaced. NULL: the words of DIVVY_RESET_COMMAND, else
     * nvidia-smi --gpu-reset -i {uuid}. NVML is let go while it runs.
     */
    char *const *reset_argv;
    bool no_activity;  /* what slices do is not asked: it takes a card's profiling counters */
    bool gpu_activity; /* but what cards do that have none is asked, too */
    driver_gpu_model_fn gpu_model;
    void *gpu_model_arg;
    driver_progress_fn at;
    void *at_arg;
};

/* A card to leave alone: one name that is set and agrees is enough. */
struct driver_skip {
    char uuid[GPU_UUID_SIZE];     /* "": not known */
    char bus_id[GPU_BUS_ID_SIZE]; /* "": not known */
    int64_t index;                /* NVML's; looked at only where both others are "" */
};

/*
 * Opens the library and starts NVML. Blocks. `options` may be NULL; its
 * strings are copied, functions and arguments borrowed until driver_close.
 *   -ENOENT      no library ("no NVIDIA driver here: libnvidia-ml.so.1 was not found; …")
 *   -ELIBBAD     a library that is not NVML, or a stub: the text names what it lacks
 *   -ENODEV      the kernel module is not loaded
 *   -EPROTO      library and kernel module are of different versions
 *   -EACCES      the caller may not open the driver's devices
 *   -EIO         anything else, with NVML's own words
 */
int driver_open(const struct driver_options *options, struct driver **ret, struct err *e);

/*
 * Lets go of NVML and unloads the library, so that nothing here holds a card,
 * and keeps what is known of boards. The next call that needs it opens it again.
 */
void driver_release(struct driver *d);

/* As driver_release, and frees `d`. NULL is fine. */
void driver_close(struct driver *d);
DEFINE_AUTO_PTR(struct driver, driver_close);

/*
 * Everything about every card, sorted and numbered in PCI order. Geometry is
 * asked once per card and MIG mode and kept; the rest is asked each time. What
 * one card does not tell is absent from it; a skipped card is GPU_UNRESPONSIVE
 * with the identity that the skip (or an earlier snapshot) knows.
 * Fails only when no card can be counted. The caller ends `ret`.
 */
int driver_snapshot(struct driver *d, const struct driver_skip *skip, size_t skip_count,
                    struct snapshot *ret, struct err *e);

/*
 * Carries out one step. On success `ret_done` is the step with gi, ci and uuid
 * filled in (it may be `s` itself). The result is read back: what claims to be
 * done and is not is -EIO. A create that came out wrong is destroyed again.
 * Finding things as the step wants them already is an error (-EEXIST for a
 * create, -ENOENT for a destroy): somebody else was there, or the card was started
 * anew.
 *   -EBUSY   in use: by processes, or (GI destroy) by a compute instance. A
 *            mode change waits about a second for others to let go first.
 *   -ENOSPC  no room for it
 *   -EACCES  this needs root, or access to the mig/config capability
 *   -ENODEV  the card is lost, or not there
 *   -ENOENT  CI_CREATE: there is no GPU instance to make it in
 *   -ESTALE  another GPU instance is at that place by now
 *   -ENXIO   an instance is to be made, and MIG is off
 *   -ENOTSUP the card cannot do that (no MIG, unknown profile). RESET: no reset
 *            works here, as in a virtual machine; a reboot does what it would do
 *   -EAGAIN  MIG_ON, MIG_OFF: stored, and needs a STEP_RESET to become current.
 *            `ret_done` is filled. Others: the driver wants a reset first.
 *   -EIO     the driver claims what is not so, or answers something unknown:
 *            look again before going on
 * Except after -EIO and a mode's -EAGAIN, failure means that nothing changed.
 */
int driver_step(struct driver *d, const struct mig_step *s, struct mig_step *ret_done,
                struct err *e);

/* Settings of a card as they shall be again. */
struct driver_restore {
    char uuid[GPU_UUID_SIZE];
    unsigned int known; /* which of `settings` count: KNOWN_COMPUTE_MODE, KNOWN_APP_CLOCKS */
    struct gpu_settings settings;
    bool unlock; /* lift locked clocks, too: nobody can be asked whether there are any */
};

/*
 * Sets what differs, and reads it back. -EACCES: this needs root. -ENOTSUP,
 * -ENODEV, -EIO as driver_step; some of it may have been done then.
 */
int driver_restore(struct driver *d, const struct driver_restore *what, struct err *e);

/*
 * The driver's own limit (from 615 on): so much of the card's memory, in bytes, may the processes
 * of a cgroup have together; 0: as much as there is. `cgroup` is its whole path. Read back: 0
 * says that it holds. -ENOTSUP: this driver or this card has no such limits; -EACCES: needs root;
 * -EIO and others: it was refused, as below what is in use there.
 */
int driver_limit_memory(struct driver *d, const char *uuid, const char *cgroup, uint64_t bytes,
                        struct err *e);

/* Takes such limits away on all cards: before the cgroup goes, since later nobody can. */
int driver_unlimit_memory(struct driver *d, const char *cgroup, struct err *e);

enum event_severity {
    EVENT_UNRATED = 0, /* from NVML, which reports only the number */
    EVENT_NONFATAL,    /* the kernel log says so */
    EVENT_ERROR,       /* any other line of the kernel log */
};

struct driver_event {
    char uuid[GPU_UUID_SIZE]; /* "" where it could not be told */
    char bus_id[GPU_BUS_ID_SIZE];
    uint64_t xid;    /* an XID error; 0: the MIG configuration changed */
    uint32_t gi, ci; /* NOT_AN_INSTANCE: the whole card */
    pid_t pid;       /* that the kernel's log names; 0: none */
    enum event_severity severity;
    bool nvswitch; /* `xid` is an SXid, and `bus_id` the address of an NVSwitch */
};

/*
 * Waits for an XID error or a change of the MIG configuration: 1 and `ret`
 * filled, or 0 after `timeout_ms`. -ENOTSUP when no card here has events. The
 * first call, and the first after a failure, subscribes to all cards that are
 * not skipped by `skip`.
 */
int driver_wait_event(struct driver *d, const struct driver_skip *skip, size_t skip_count,
                      int timeout_ms, struct driver_event *ret, struct err *e);

/* Would driver_wait_event tell of this card's errors? -1: nothing has subscribed yet. */
int driver_is_subscribed(const struct driver *d, const char *bus_id);

#endif
