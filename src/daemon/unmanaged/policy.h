/*
 * policy.h - who is a stranger, and what is due about one. Pure.
 */
#ifndef DIVVY_DAEMON_UNMANAGED_POLICY_H
#define DIVVY_DAEMON_UNMANAGED_POLICY_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/clock.h"
#include "core/gpu/inventory.h"
#include "core/proto/lease.h"

/* Who accounts for a process on a card. */
enum process_class {
    PROCESS_CLASS_UNMANAGED = 0, /* nobody */
    PROCESS_CLASS_JOB,           /* a job, and it has the part */
    PROCESS_CLASS_LEASE,
    PROCESS_CLASS_SCHEDULER, /* the other one, to which the card was given */
    PROCESS_CLASS_SERVICE,   /* a display server, a window, a monitor, an MPS server, divvyd */
    PROCESS_CLASS_EXPECTED,  /* divvy.yaml */
};

/* What is known of a process. */
struct process_observation {
    bool of_job;    /* its job has the part */
    bool leased;    /* somebody has a lease of the part */
    bool scheduled; /* the scheduler that has the card runs it */
    bool service;   /* it has the name of a display server or monitor */
    bool graphics;  /* type G or C+G in nvidia-smi */
    bool mps_server;
    bool small;    /* it leaves nearly all of the GPU memory to jobs */
    bool expected; /* its user or its name is in divvy.yaml */
    uid_t uid;
};

enum process_class process_class(const struct process_observation *s);
/* Can others have the part that it is on? `much_memory`: it leaves them too little. */
enum process_ownership process_standing(enum process_class whose, bool much_memory);

/*
 * Is that a person's number? Services have those below 1000, those that systemd gives them for a
 * while, and that of nobody.
 */
bool uid_is_regular_user(uid_t uid);

/*
 * Could a process of `uid` (-1: unknown) be the lease holder's? Root and containers may act for
 * anybody, and other schedulers run their workloads as system users, too.
 */
bool lease_admits(const struct lease_request *l, uid_t uid, bool container);

/* By /proc/PID/cgroup. A service of the machine; cron and ssh start programs of persons. */
bool cgroup_is_service(const char *cgroups);
/* A container that docker, containerd or a kubelet made. */
bool cgroup_is_container(const char *cgroups);
/* Does the scheduler that has cards of this pool run it? */
bool cgroup_is_of_pool(const char *cgroups, enum gpu_pool pool);
/* The ID in Slurm's job_ID directory, on cgroup v1 and v2; 0: there is none. */
uint32_t cgroup_slurm_job(const char *cgroups);

/* ---- what is due ---- */

struct unmanaged_observation {
    bool named;        /* who he is, is known; or nobody can say */
    bool told;         /* log and hook know of him */
    bool may_end;      /* a person's program, on a card of the queue, and divvy.yaml says `end` */
    int64_t after_us;  /* so long after he was told on his terminals */
    int64_t warned_us; /* since that; -1: he was not */
    int64_t ended_us;  /* since TERM; -1: it was not sent */
    int64_t kill_wait_us; /* between TERM and KILL */
    bool killed;
};

enum unmanaged_action {
    UNMANAGED_KEEP = 0,
    UNMANAGED_NOTIFY, /* log, hook, feed */
    UNMANAGED_WARN,   /* him, on his terminals */
    UNMANAGED_TERM,
    UNMANAGED_KILL,
};

enum unmanaged_action unmanaged_next_action(const struct unmanaged_observation *s);

#endif
