/*
 * process_tracker.h - processes on parts that their job does not have, from one snapshot to the next.
 * Pure.
 *
 * A number that came back is another process: its start tells. Whoever starts the same program
 * on the same part again within ten minutes is taken for the one who left: nobody is told twice,
 * and the time until he is ended goes on.
 *
 *     process_tracker_begin(&all);
 *     v = process_tracker_observe(&all, &part, process, began_us, now_us);     // for each that is there
 *     process_tracker_end(&all, now_us);
 */
#ifndef DIVVY_DAEMON_UNMANAGED_PROCESS_TRACKER_H
#define DIVVY_DAEMON_UNMANAGED_PROCESS_TRACKER_H

#include <jansson.h>

#include "daemon/unmanaged/policy.h"
#include "core/gpu/allocation.h"

#define PROCESS_RESTART_WINDOW_US (10 * CLOCK_MINUTE)

/* Times are those of the boot; 0: it did not happen. */
struct tracked_process {
    struct allocation part;
    pid_t pid;
    uint64_t start_ticks; /* 0: not readable */
    uid_t uid;            /* whose it is, as far as known */
    uid_t shown_uid;      /* as the driver's process list has it */
    char name[64];        /* printable */
    enum process_class whose;
    uint64_t job_id; /* that started it, and does not have this part; 0: none */
    bool looked_up;  /* what follows, and `uid` */
    bool service;    /* it belongs to a service: never ended */
    bool container, slurm, kubernetes;
    uint32_t slurm_job; /* 0: none */
    char attempt[32];   /* "41.1": the mark that it carries; "" */
    bool much_memory;   /* more than what runs beside a job */
    int64_t met_us;     /* by this divvyd */
    int64_t began_us;   /* the process */
    int64_t since_us;   /* it is on the part */
    int64_t seen_us;    /* last */
    int64_t unpaid_us;  /* from then to `seen_us` nobody has paid */
    int64_t told_us, warned_us, ended_us, killed_us;
    int64_t left_us;
    bool here; /* in the snapshot that is being looked at */
};

struct process_tracker {
    struct tracked_process **list;
    size_t count, alloc;
    int64_t looked_us; /* the last snapshot */
};

void process_tracker_done(struct process_tracker *all);

void process_tracker_begin(struct process_tracker *all);
/* `began_us` 0: not known. Valid until process_tracker_end. */
struct tracked_process *process_tracker_observe(struct process_tracker *all,
                                                const struct allocation *part,
                                                const struct gpu_process *p, int64_t began_us,
                                                int64_t now_us);
/* Was the process on that allocation in the previous snapshot? */
bool process_tracker_has(const struct process_tracker *all, const struct allocation *part,
                         const struct gpu_process *p);
/* Nothing is known of that card now: whoever was there is. */
void process_tracker_keep_gpu(struct process_tracker *all, const char *gpu_uuid);
/* True: a stranger has left. */
bool process_tracker_end(struct process_tracker *all, int64_t now_us);

/* Is he there, and does nobody account for him? */
bool tracked_process_is_unmanaged(const struct tracked_process *v);

/* For the next divvyd of this boot: the strangers, and those who may come back. */
json_t *process_tracker_to_json(const struct process_tracker *all);
/* Adds them. What is not readable is left out. */
void process_tracker_from_json(json_t *j, struct process_tracker *ret);

#endif
