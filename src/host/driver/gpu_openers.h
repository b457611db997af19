/*
 * gpu_openers.h - who is in the way of a change of a card.
 *
 * A mode change or a reset needs every client of the card to be gone, also one
 * that computes nothing and that the driver does not list: a monitor that has
 * /dev/nvidia0 open is enough. So two things are looked at: what the driver
 * lists (struct gpu), and which processes have a device node of the card open:
 * /dev/nvidiaN and the capability nodes of its instances, below the driver's
 * root, told by what they are and not by their path, so that a container's
 * process is found too. Known services are named with the command that stops
 * them; nothing here stops anything.
 *
 *     AUTO(openers) struct openers h = OPENERS_INIT;
 *     openers_find(NULL, card, NOT_AN_INSTANCE, &h);
 *     for (size_t i = 0; i < h.count; i++)
 *         opener_format(&t, &h.list[i], user_name);
 *
 * The caller itself and divvyd with its children are left out: Divvy lets go of
 * a card by itself before it changes it. What the caller may not look into is
 * counted in `hidden`.
 */
#ifndef DIVVY_HOST_DRIVER_GPU_OPENERS_H
#define DIVVY_HOST_DRIVER_GPU_OPENERS_H

#include <jansson.h>

#include "base/text.h"
#include "core/gpu/gpu.h"

/* A program that is known to keep cards open, and what ends it. */
struct opener_service {
    const char *comm; /* as /proc/PID/comm has it: 15 characters at most */
    const char *name; /* for a person */
    const char *stop; /* a command */
};

/* The one that has this name (comm); NULL: none. Anybody may give his program such a name. */
const struct opener_service *opener_service_of(const char *name);

/* "41.1" when the process carries an attempt's mark; "" also where it may not be read. */
void opener_attempt_id(pid_t pid, char *ret, size_t size);

struct opener {
    pid_t pid;
    uid_t uid;                            /* (uid_t)-1: gone or not readable */
    char name[64];                        /* comm; "" when not readable */
    char job[32];                         /* "41.1" when it carries an attempt's mark; "" */
    bool listed;                          /* by the driver */
    char node[40];                        /* "nvidia0" that it has open; "" */
    const struct opener_service *service; /* NULL: none that is known */
};

struct openers {
    struct opener *list; /* by pid */
    size_t count, alloc;
    size_t hidden; /* processes that this caller may not look into */
    bool drm;      /* the module nvidia_drm drives the display (modeset), and holds every card */
};

#define OPENERS_INIT                                                                               \
    {                                                                                              \
        .list = NULL                                                                               \
    }

void openers_done(struct openers *h);

/*
 * Everybody on the card, or, where `gi` is not NOT_AN_INSTANCE, on that GPU
 * instance alone. `driver_root` NULL is DIVVY_DRIVER_ROOT, else "/". What cannot
 * be read is left out. Walks /proc: milliseconds on a large server.
 */
void openers_find(const char *driver_root, const struct gpu *c, uint32_t gi, struct openers *ret);

/* Has this process a device node of it open still? Looks at nobody else. */
bool openers_pid_has_open(const char *driver_root, const struct gpu *c, uint32_t gi, pid_t pid);

/*
 * The first that keeps a mode change from being done until he is ended; NULL: nobody.
 * nvidia-persistenced and nvidia_drm may let go when the driver asks them, so
 * they count only once the driver has refused.
 */
const struct opener *openers_first_blocking(const struct openers *h);

/*
 * Is there such a one, or may there be? For root a process that it may not look into
 * is one: without CAP_SYS_PTRACE it sees nobody. For other users hidden processes are
 * the rule, and block nothing.
 */
bool openers_block(const struct openers *h);

/* A user's name; NULL: not known. */
typedef const char *(*opener_user_fn)(uid_t uid, void *arg);

/* "pid 812 nv-hostengine (root) has /dev/nvidia0 open: DCGM; systemctl stop nvidia-dcgm ends it" */
void opener_format(struct text *t, const struct opener *h, opener_user_fn user, void *arg);

/* What else may hold the card: hidden processes, where they block, and nvidia_drm. */
void openers_format_notes(struct text *t, const struct openers *h);

/*
 * All of it in one line, for an error's text; nothing when nobody is there. Only here is a
 * user told of the processes that are hidden from him: one of them may be the reason.
 */
void openers_format_summary(struct text *t, const struct openers *h, opener_user_fn user,
                            void *arg);

/* New reference: {"processes": [...], "hidden": 0, "nvidia_drm": false}. */
json_t *openers_json(const struct openers *h, opener_user_fn user, void *arg);

#endif
