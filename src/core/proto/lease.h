/*
 * lease.h - a part that somebody has whom Divvy does not run: a Slurm job, a pod, a
 * virtual machine, a colleague who needs a card by hand.
 *
 * What is asked for is a struct lease_request, as POST /v1/leases has it; what came of it
 * is a struct lease, as GET /v1/leases tells it and the store keeps it: one JSON form
 * for both.
 *
 * Whoever is served by another scheduler names himself by `kind` and `ref`, his number
 * there: asked for again, it is the same lease. Without `ref` each order is a new one.
 */
#ifndef DIVVY_CORE_PROTO_LEASE_H
#define DIVVY_CORE_PROTO_LEASE_H

#include <jansson.h>

#include "core/job/job.h"

#define LEASE_KIND_SIZE 17u
#define LEASE_REF_SIZE 129u
#define LEASE_REASON_SIZE 201u
#define LEASE_ADDRESS_SIZE 64u /* an address */
#define LEASE_CGROUP_SIZE 1025u
#define LEASE_REQUESTS_MAX 8u /* different profiles in one lease */

#define LEASE_KIND_MANUAL "hand" /* the kind of one that a person asked for */

/* It lasts as long as this lives; neither: until its time is over, or it is given back. */
struct lease_lifetime {
    pid_t pid;            /* 0: no process */
    uint64_t start_ticks; /* which tells it from later ones of that number */
    char boot[40];
    char cgroup[LEASE_CGROUP_SIZE]; /* absolute, as in /proc/PID/cgroup; "": none */
};

/* Whose it is, as another scheduler names him. */
struct lease_key {
    char kind[LEASE_KIND_SIZE]; /* "slurm", "kubernetes", "vm", "hand" … */
    char ref[LEASE_REF_SIZE];   /* "": none */
};

struct lease_request {
    union {
        struct lease_key; /* its members are ours, too */
        struct lease_key key;
    };
    char user[33];                     /* who it is for; "": nobody who has a name here */
    uid_t uid;                         /* the same; -1: not told, and nobody is charged */
    char account[JOB_ACCOUNT_MAX + 1]; /* who pays; "": his own */
    char name[JOB_NAME_MAX + 1];       /* of the job or pod, for people */
    char reason[LEASE_REASON_SIZE];
    int64_t until_wall_us;  /* 0: without end */
    int64_t duration_us;    /* elapsed time, from which divvyd derives until_wall_us; 0: none */
    struct request request; /* what is wanted; kind REQUEST_NOTHING: `part` says it */
    char part[LEASE_ADDRESS_SIZE]; /* "gpu3", "gpu0/2g.20gb@4"; "": any that will do */
    struct lease_lifetime lives;
    bool end; /* when its time is over, its user's programs on it are ended */

    /* For slices of kind "slurm" only: */
    struct request also[LEASE_REQUESTS_MAX - 1]; /* further profiles, granted with `request` */
    size_t also_count;
    bool wait;           /* if the slices are not free, queue the lease instead of refusing it */
    int64_t expected_us; /* the job's time limit, for planning; it ends nothing. 0: none */
};

/* A job step that asks to be confined: the body of POST /v1/leases/confine. */
struct lease_step {
    struct lease_key key;
    bool parts[REQUEST_TASKS_MAX]; /* which parts of the lease it gets; by default all */
};

enum lease_state {
    LEASE_PREPARING = 0, /* its slice is being cut */
    LEASE_HELD,
    LEASE_WAITING, /* queued, or its slice went away (as with a reboot) and is not back yet */
};

struct lease {
    union {
        struct lease_request; /* its members are ours, too */
        struct lease_request order;
    };
    uint64_t id;
    enum lease_state state;
    char by[33]; /* who asked for it */
    uid_t by_uid;
    int64_t since_wall_us;
    int64_t charged_wall_us; /* up to then it was paid for */
    /* Only in the database: the boot that it was created in, and wall minus boot time then. */
    char boot_id[BOOT_ID_SIZE];
    int64_t clock_offset_us;
    bool used;              /* a process of its holder was told of it */
    struct placement place; /* owned */
};

void lease_done(struct lease *l);

/*
 * If the wall clock was set during the lease's boot, shifts the timestamps that measure elapsed
 * time; an end that was given as a date stays. True: they were shifted.
 */
bool lease_follow_clock(struct lease *l, struct now now, const char *boot_id);

const char *lease_state_name(enum lease_state s);

/* {"kind": "slurm", "id": "4711"}, strictly; both are needed. -EINVAL. */
int lease_key_from_json(json_t *j, struct lease_key *ret, struct err *e);

/* The same with an optional list "parts" of indexes. -EINVAL. */
int lease_step_from_json(json_t *j, struct lease_step *ret, struct err *e);

/* Copies `request` and `also` into one array, and returns their number. */
size_t lease_gpu_requests(const struct lease_request *o, struct request ret[LEASE_REQUESTS_MAX]);

/* A body of POST /v1/leases, strictly. -EINVAL with a sentence. */
int lease_request_from_json(json_t *j, struct lease_request *ret, struct err *e);

json_t *lease_to_json(const struct lease *l);
/* `ret` is filled only on success, and is for lease_done. -EINVAL. */
int lease_from_json(json_t *j, struct lease *ret, struct err *e);

#endif
