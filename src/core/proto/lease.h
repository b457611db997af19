/*
 * lease.h - allocations held outside the job queue, by a Slurm job, a pod, a VM or a user.
 *
 * A struct lease_request is the body of POST /v1/leases. A struct lease is the result, and has the
 * same JSON form in GET /v1/leases and in the database.
 *
 * Another scheduler identifies the holder by `kind` and `ref`, its own ID for the job, so repeating
 * a request returns the same lease. Without `ref`, every request creates a new lease.
 */
#ifndef DIVVY_CORE_PROTO_LEASE_H
#define DIVVY_CORE_PROTO_LEASE_H

#include <jansson.h>

#include "base/parse/group_list.h"
#include "core/job/job.h"

#define LEASE_KIND_SIZE 17u
#define LEASE_REF_SIZE 129u
#define LEASE_REASON_SIZE 201u
#define LEASE_ADDRESS_SIZE 64u /* bytes in a GPU or slice address */
#define LEASE_CGROUP_SIZE 1025u
#define LEASE_REQUESTS_MAX 8u      /* different profiles in one lease */
#define LEASE_MPS_REPLICAS_MAX 48u /* the clients that an MPS server accepts */

#define LEASE_KIND_MANUAL "hand" /* the kind of a lease that a user requested directly */
#define LEASE_KIND_VGPU "vgpu"   /* that of a virtual machine on a vGPU */

/*
 * A process or cgroup whose end releases the lease. With neither, it lasts until expiry or release.
 */
struct lease_lifetime {
    pid_t pid;            /* 0: no process */
    uint64_t start_ticks; /* start time of the process, to detect PID reuse */
    char boot[40];
    char cgroup[LEASE_CGROUP_SIZE]; /* absolute, as in /proc/PID/cgroup; "": none */
};

/* Identifies the holder in another scheduler. */
struct lease_key {
    char kind[LEASE_KIND_SIZE]; /* "slurm", "kubernetes", "vm", "hand" … */
    char ref[LEASE_REF_SIZE];   /* "": none */
};

struct lease_request {
    union {
        struct lease_key; /* embeds its members */
        struct lease_key key;
    };
    char user[33];                     /* the user it is for; "": no local user */
    uid_t uid;                         /* that user's UID; -1: unknown, and nobody is charged */
    struct group_list groups;          /* that user's groups; not stored */
    char account[JOB_ACCOUNT_MAX + 1]; /* the account to charge; "": the user's default */
    char name[JOB_NAME_MAX + 1];       /* job or pod name, for display */
    char reason[LEASE_REASON_SIZE];
    int64_t until_wall_us;  /* 0: no expiry */
    int64_t duration_us;    /* elapsed time, from which divvyd derives until_wall_us; 0: none */
    struct request request; /* kind is REQUEST_NOTHING if `part` is set */
    char part[LEASE_ADDRESS_SIZE]; /* a specific address: "gpu3", "gpu0/2g.20gb@4"; or "" */
    struct lease_lifetime lives;
    bool end;              /* on expiry, terminate the user's processes on the allocation */
    uint32_t mps_replicas; /* for a whole GPU of kind "kubernetes": its pods use MPS; 0: no */

    /* For holders of kind "slurm" only: */
    struct request also[LEASE_REQUESTS_MAX - 1]; /* further profiles, granted with `request` */
    size_t also_count;
    bool wait;           /* if the slices are not free, queue the lease instead of refusing it */
    int64_t expected_us; /* the job's time limit, for planning; it ends nothing. 0: none */
};

/* A job step that asks to be confined: the body of POST /v1/leases/confine. */
struct lease_step {
    struct lease_key key;
    bool parts[REQUEST_TASKS_MAX]; /* which allocations of the lease it gets; by default all */
    bool shared_gpus; /* Divvy also allocates the GPUs of pool slurm that are in mode shared */
};

enum lease_state {
    LEASE_PREPARING = 0, /* its slice is being created */
    LEASE_HELD,
    LEASE_WAITING, /* queued, or its slice went away (as with a reboot) and is not back yet */
};

struct lease {
    union {
        struct lease_request; /* embeds its members */
        struct lease_request order;
    };
    uint64_t id;
    enum lease_state state;
    char by[33]; /* the user who requested it */
    uid_t by_uid;
    int64_t since_wall_us;
    int64_t charged_wall_us; /* usage is charged up to this time */
    /* Only in the database: the boot that it was created in, and wall minus boot time then. */
    char boot_id[BOOT_ID_SIZE];
    int64_t clock_offset_us;
    int64_t deferred_boot_us; /* only in the database: it is not granted before this time */
    bool used;                /* a process of the holder has been given the allocation */
    struct placement place;   /* owned */
};

void lease_done(struct lease *l);

/*
 * If the wall clock was set during the lease's boot, shifts the timestamps that measure elapsed
 * time; an end that was given as a date stays. True: they were shifted.
 */
bool lease_follow_clock(struct lease *l, struct now now, const char *boot_id);

/*
 * Parses {"kind": "slurm", "id": "4711"}. Both are required, and no other key is allowed. -EINVAL.
 */
int lease_key_from_json(json_t *j, struct lease_key *ret, struct err *e);

/* The same with an optional list "parts" of indexes. -EINVAL. */
int lease_step_from_json(json_t *j, struct lease_step *ret, struct err *e);

/* Copies `request` and `also` into one array, and returns their number. */
size_t lease_gpu_requests(const struct lease_request *o, struct request ret[LEASE_REQUESTS_MAX]);

/* Parses and validates the body of POST /v1/leases. Unknown keys are errors. -EINVAL. */
int lease_request_from_json(json_t *j, struct lease_request *ret, struct err *e);

json_t *lease_to_json(const struct lease *l);
/* On success, fills `ret`, which the caller releases with lease_done. -EINVAL. */
int lease_from_json(json_t *j, struct lease *ret, struct err *e);

#endif
