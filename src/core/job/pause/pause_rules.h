/*
 * pause_rules.h - who can leave a GPU for a pause, what comes next, and when it can return. Pure.
 *
 * A paused job's GPU memory moves to RAM, and its GPU and CPUs go to other jobs. It continues on the
 * same GPU, where it left off. divvyd compares what is wanted with what the supervisor has reported,
 * and takes one step at a time:
 *
 *     tell (suspend) -> ask out -> release -> (the scheduler places it) -> ask back -> finish
 *
 * A restore without room destroys the process, so the last check before it is pause_has_room.
 */
#ifndef DIVVY_CORE_JOB_PAUSE_PAUSE_RULES_H
#define DIVVY_CORE_JOB_PAUSE_PAUSE_RULES_H

#include "core/job/job.h"

#define PAUSE_DRIVER_MIN 580 /* older ones fail behind a device filter */
#define PAUSE_PROCESSES_MAX 64

/* Why a paused job stays on its GPU. The names are stored, and are those of REASON_PAUSE_STAYS. */
enum pause_obstacle : uint32_t {
    PAUSE_POSSIBLE = 0,
    PAUSE_SIGNAL, /* it got SIGSTOP, and not `divvy pause` */
    PAUSE_NO_GPU,
    PAUSE_SLICE,
    PAUSE_SEVERAL,
    PAUSE_MPS,
    PAUSE_CONTAINER,
    PAUSE_DRIVER,
    PAUSE_SUPERVISOR,
    PAUSE_OWN_JOB,
    PAUSE_UNPROVEN,
    PAUSE_BARRED,
    PAUSE_MAINTENANCE,
    /* These show only in a try. */
    PAUSE_UNKNOWN,
    PAUSE_REFUSED,
};
const char *pause_obstacle_name(enum pause_obstacle obstacle);

struct pause_subject {
    const struct placement *place;
    uint32_t tasks;
    bool mps, container;
    bool own_job;        /* divvyd runs it for a service, a benchmark or a test */
    bool old_supervisor; /* of the previous release */
    const char *driver_version;
    bool proven;      /* a cycle has succeeded on its GPU model, with this driver */
    bool barred;      /* one has failed on its GPU */
    bool maintenance; /* of its GPU has begun */
};
enum pause_obstacle pause_find_obstacle(const struct pause_subject *job);
bool pause_driver_suffices(const char *version);

struct pause_facts {
    /* What divvyd wants, and has stored. */
    bool wants_off; /* the job is to give up its GPU */
    bool has_news;  /* the supervisor's request lacks a change of the pause */
    bool released;  /* the job holds no placement */
    bool away;      /* it has been released, and its return is not complete */
    /* The latest request, and what the supervisor has reported. */
    bool asked_out;
    bool answered;
    bool out;          /* the memory is in RAM */
    bool failed;       /* for good */
    bool has_new_time; /* it has been out for longer than divvyd has counted */
};

enum pause_step {
    PAUSE_STEP_NONE = 0,
    PAUSE_STEP_TELL,     /* suspend or continue its processes */
    PAUSE_STEP_ASK_OUT,  /* once a snapshot shows its suspended processes */
    PAUSE_STEP_REFUSED,  /* it stays on its GPU */
    PAUSE_STEP_RELEASE,  /* once a snapshot shows that it has left */
    PAUSE_STEP_RECLAIM,  /* a restored database says that it has left, but it is back */
    PAUSE_STEP_ASK_BACK, /* once a snapshot shows room */
    PAUSE_STEP_FINISH,   /* it is back, and its clock runs again */
    PAUSE_STEP_FAIL,
};
enum pause_step pause_next_step(const struct pause_facts *f);

/* A GPU, as a fresh snapshot shows it. */
struct pause_room {
    uint64_t free_bytes;
    uint64_t promised_bytes; /* the unused part of other holders' shares */
    bool is_empty;           /* it has no process */
};
/* The free memory that the return of `bytes` needs. */
uint64_t pause_needed_bytes(const struct pause_room *room, uint64_t bytes);
bool pause_has_room(const struct pause_room *room, uint64_t bytes);

/* How long the driver may take to copy this much, in either direction. */
int64_t pause_copy_limit_us(uint64_t bytes);
/* How long it usually takes to copy it to RAM, and back. */
int64_t pause_leave_us(uint64_t bytes);
int64_t pause_return_us(uint64_t bytes);

#endif
