/*
 * pause_record.h - what divvyd knows about the pause of an attempt. It exists from the first one on.
 *
 * paused.h says who wants the pause, off_gpu.h keeps the books while the job has left its GPU, and
 * daemon/pauses/ takes the steps.
 */
#ifndef DIVVY_DAEMON_JOBS_PAUSE_RECORD_H
#define DIVVY_DAEMON_JOBS_PAUSE_RECORD_H

#include "core/job/reason.h"
#include "core/job/stop.h"
#include "host/jobdir/pause_file.h"

struct job;

struct pause_record {
    /* Stored. */
    struct stop stop; /* that the pause replaces, until the job is placed again; or STOP_NONE */
    json_t *why;      /* of that stop; owned */
    enum pause_obstacle refusal; /* of the last try to leave */
    char refusal_text[JOBDIR_TEXT_MAX];
    bool away;          /* its clock stands still: it has been released, and is not back yet */
    bool released;      /* it waits for its GPU; its placement has no items meanwhile */
    int64_t run_us;     /* of the attempt, while it is away */
    int64_t off_gpu_us; /* a copy of the job's, which its next attempt resets */
    uint64_t ram_bytes; /* that it holds meanwhile */
    int64_t returned_wall_us; /* 0: it has never been away */
    bool told_estimate;
    /* The two files. */
    struct jobdir_pause request;
    struct jobdir_pause_state state;
    bool is_read;      /* both, by this divvyd */
    bool is_unwritten; /* the request */
    /* Of this divvyd. */
    int64_t changed_boot_us; /* the next step needs a later snapshot */
    bool lacks_room;         /* in the last one */
    bool is_abandoned;       /* it is stopped without a return */
};

/* Returns the record of a job that has an attempt, and creates it if missing. */
struct pause_record *pause_record_get(struct job *j);
/* Also stores the job's facts. If a write fails, the state is reloaded. */
void pause_record_save(struct job *j);
int pause_record_load(struct job *j, struct err *e);
void pause_record_free(struct job *j);

#endif
