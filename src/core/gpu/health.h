/*
 * health.h - how a card or a slice is, and what can happen to one.
 *
 * What happened is a struct fault: the driver tells it, the kernel's log does, or a
 * counter has grown. What follows from all of it is a struct health, for the card and
 * for each of its slices; health/ decides, and nobody else. An inventory has it beside
 * who holds the part.
 *
 *     struct health h = { .state = HEALTH_SICK, .cause = FAULT_XID, .number = 79 };
 *     if (!health_accepts_jobs(h.state))
 *         ...
 */
#ifndef DIVVY_CORE_GPU_HEALTH_H
#define DIVVY_CORE_GPU_HEALTH_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "core/gpu/gpu.h"

enum health_state {
    HEALTH_OK = 0,
    HEALTH_UNWATCHED, /* it works, and nobody would tell if it did not */
    HEALTH_SUSPECT,   /* something was seen that a person should look at */
    HEALTH_DEGRADED,  /* it works, slower or until its next reset */
    HEALTH_SICK,      /* takes no job until something clears it */
    HEALTH_LOST,      /* does not answer, or is not there */
};

enum fault_kind {
    FAULT_NONE = 0,
    FAULT_XID, /* number */
    FAULT_ECC, /* number: errors that could not be corrected, since the driver was loaded */
    FAULT_REMAP_PENDING,  /* rows of memory are replaced with the next reset */
    FAULT_REMAP_FAILED,   /* and there are none left to replace them */
    FAULT_RECOVERY,       /* number: what the driver asks for (enum gpu_recovery) */
    FAULT_HOT,            /* slower, because it is too hot */
    FAULT_POWER,          /* slower, because its power is braked from outside */
    FAULT_UNRESPONSIVE,   /* the driver does not answer for it */
    FAULT_GONE,           /* fell off the bus, or is not listed any more */
    FAULT_MANUAL,         /* an administrator took it out */
    FAULT_UNREPORTED,     /* nobody would tell of its errors */
    FAULT_FABRIC,         /* number: FABRIC_PENDING or FABRIC_FAILED */
    FAULT_SXID,           /* number: a fatal error of an NVSwitch in this machine */
    FAULT_RETIRE_PENDING, /* faulty memory pages are retired with the next reboot */
    FAULT_KINDS,
};

/* How one XID report is handled. */
enum xid_action {
    XID_BY_CATALOG = 0,
    XID_IGNORED, /* not fatal, or the administrator ignores this number */
    XID_FORCED,  /* the administrator wants a reset after this number */
};

struct fault {
    enum fault_kind kind;
    uint64_t number;
    enum xid_action action;
    char gpu_uuid[GPU_UUID_SIZE];
    uint32_t gi, ci; /* NOT_AN_INSTANCE: the whole card */
    pid_t pid;       /* of the process that it names; 0: none */
    int64_t wall_us; /* when it happened, or was seen first */
};

struct health {
    enum health_state state;
    enum fault_kind cause;
    uint64_t number;       /* of the cause */
    int64_t since_wall_us; /* 0: it has always been so */
};

/* "ok", "unwatched", "suspect", "degraded", "sick", "lost". */
const char *health_state_name(enum health_state s);
/* NULL: ok. One of a later version: suspect. */
enum health_state health_state_from_name(const char *word);
bool health_accepts_jobs(enum health_state s);

/* "xid", "ecc", "remap_pending" …: in JSON, the store and metrics. */
const char *fault_kind_name(enum fault_kind k);
/* NULL, or one of a later version: none. */
enum fault_kind fault_kind_from_name(const char *word);

/* Whether this XID is a fault only if the kernel log marks the report as fatal (NVLink 5). */
bool xid_has_severity(uint64_t number);

#endif
