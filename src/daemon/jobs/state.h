/* state.h - what the files of jobs/ share. Nobody else includes it. */
#ifndef DIVVY_DAEMON_JOBS_STATE_H
#define DIVVY_DAEMON_JOBS_STATE_H

#include "daemon/daemon.h"
#include "daemon/jobs/jobs.h"

#define PORT_FIRST 25000 /* below those that the kernel gives to clients, and torchrun's 29500 */
#define PORTS 4000

/* Which ports cannot be given now; the first is PORT_FIRST. */
struct ports {
    bool used[PORTS];  /* a job has it */
    bool heard[PORTS]; /* some other program listened there at the last look */
    int64_t sampled_boot_us;
};

struct jobs {
    struct map all;             /* id -> struct job */
    struct map waits;           /* id of a job or of an array's first task -> struct eligibility */
    bool eligibility_stale;     /* somebody's waits are to be looked at in this turn */
    int64_t next_wall_us;       /* the next begin or deadline; INT64_MAX: none */
    uint64_t ended[JOB_STATES]; /* since the start */
    struct estimate_accuracy promises;
    struct ports ports;
    struct job_counts *tally;     /* all rows */
    struct map counts_by_account; /* interned name -> the first row of it */
    struct job **active;          /* those with an attempt, oldest attempt first */
    size_t active_count, active_alloc;
    struct job **todo; /* those with launch, stop or remove set */
    size_t todo_count, todo_alloc;
};

/* ---- jobs.c ---- */

/* Tells the scheduler of one that waits. */
void jobs_queue(const struct job *j);

/* ---- ports.c ---- */

/* It has j->port already. */
void port_reserve(const struct job *j);
void port_release(struct job *j);
/* Adds those where somebody listens, by a file like /proc/net/tcp. */
void ports_read(struct ports *p, const char *path);
/* The first free one, counted from the job's number, so that one that was just left rests. */
uint32_t ports_choose(const struct ports *p, uint64_t id);

/* ---- eligibility.c ---- */

/* It is looked at in this turn. */
void eligibility_invalidate(struct daemon *d, struct eligibility *w);

#endif
