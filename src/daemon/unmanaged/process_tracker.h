/*
 * process_tracker.h - tracks GPU processes that are outside a job's allocation, across snapshots.
 *
 * A process is identified by its PID and start time. If a user restarts the same program on the
 * same allocation within ten minutes, it inherits the old record: it is not reported again, and its
 * grace period keeps running. No I/O.
 *
 *     process_tracker_begin(&all);
 *     v = process_tracker_observe(&all, &part, process, began_us, now_us);   // for each process
 *     process_tracker_end(&all, now_us);
 */
#ifndef DIVVY_DAEMON_UNMANAGED_PROCESS_TRACKER_H
#define DIVVY_DAEMON_UNMANAGED_PROCESS_TRACKER_H

#include <jansson.h>

#include "daemon/unmanaged/policy.h"
#include "core/gpu/allocation.h"

#define PROCESS_RESTART_WINDOW_US (10 * CLOCK_MINUTE)

/* Times are CLOCK_BOOTTIME; 0 means that the event has not happened. */
struct tracked_process {
    struct allocation part;
    pid_t pid;
    uint64_t start_ticks; /* 0: not readable */
    uid_t uid;            /* its real owner, as far as known */
    uid_t shown_uid;      /* as in the driver's process list */
    char name[64];        /* printable */
    enum process_class whose;
    uint64_t job_id;  /* the job that started it but does not hold this allocation; 0: none */
    bool looked_up;   /* `uid` and the following fields were read from /proc */
    bool service;     /* part of a service: never terminated */
    bool was_managed; /* it has belonged to a job or lease */
    bool stopped_by_maintenance; /* part of a service under `maintenance` in divvy.yaml */
    bool container, slurm, kubernetes, dynamic_user;
    uint32_t slurm_job;  /* 0: none */
    char attempt[32];    /* the attempt ID that it is tagged with, such as "41.1"; or "" */
    bool much_memory;    /* uses too much memory to run beside a job */
    uint64_t mem_bytes;  /* in the last snapshot; UINT64_MAX: not reported */
    uint64_t peak_bytes; /* while it worked */
    bool load_known;
    uint32_t load_percent;
    int64_t met_us;    /* first seen by this divvyd */
    int64_t began_us;  /* process start */
    int64_t since_us;  /* first on this allocation */
    int64_t seen_us;   /* last seen */
    int64_t worked_us; /* last seen as more than a small idle context */
    int64_t unpaid_us; /* the time from here to `seen_us` is not charged yet */
    int64_t reported_us, warned_us, ended_us, killed_us;
    int64_t left_us;
    bool here; /* present in the current snapshot */
};

struct process_tracker {
    struct tracked_process **list;
    size_t count, alloc;
    int64_t polled_us; /* time of the last snapshot */
};

void process_tracker_done(struct process_tracker *all);

void process_tracker_begin(struct process_tracker *all);
/* Records a sighting. `began_us` is 0 if unknown. The result is valid until process_tracker_end. */
struct tracked_process *process_tracker_observe(struct process_tracker *all,
                                                const struct allocation *part,
                                                const struct gpu_process *p, int64_t began_us,
                                                int64_t now_us);
/* Was the process on that allocation in the previous snapshot? */
bool process_tracker_has(const struct process_tracker *all, const struct allocation *part,
                         const struct gpu_process *p);
/* For a GPU that cannot be queried: assumes that its processes are still there. */
void process_tracker_keep_gpu(struct process_tracker *all, const char *gpu_uuid);
/* Returns true if an unmanaged process has left since the last snapshot. */
bool process_tracker_end(struct process_tracker *all, int64_t now_us);

/* Is the process still present, and of class PROCESS_CLASS_UNMANAGED? */
bool tracked_process_is_unmanaged(const struct tracked_process *v);
/* Is it still present, and on that GPU or one of its slices? */
bool tracked_process_is_on(const struct tracked_process *v, const char *uuid);
/* Is it a display server, a monitor or another program that never keeps a job waiting? */
bool tracked_process_is_tolerated(const struct tracked_process *v);

/* Serializes the present and recently exited unmanaged processes, for a restart in this boot. */
json_t *process_tracker_to_json(const struct process_tracker *all);
/* Adds the saved processes, skipping invalid entries. False if there were any. */
bool process_tracker_from_json(json_t *j, struct process_tracker *ret);

#endif
