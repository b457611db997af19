/*
 * ram_record.h - what divvyd keeps about the RAM of one attempt; see attempts/ram_growth.h.
 */
#ifndef DIVVY_DAEMON_JOBS_RAM_RECORD_H
#define DIVVY_DAEMON_JOBS_RAM_RECORD_H

#include "host/cgroup/cgroup.h"
#include "host/jobdir/ram_file.h"

struct job;

struct ram_record {
    struct jobdir_ram saved; /* as in the job directory */
    int64_t sampled_boot_us; /* 0: never */
    bool open;               /* the next two are set */
    uint64_t limit_bytes;    /* the soft limits of all tasks; 0: none, and no cgroup is open */
    struct cgroup cgroup;
};

/*
 * Reserves `bytes` of RAM for a running job, and stores its owner's usage so far. Requires an open
 * transaction. On failure, the reservation has grown all the same.
 */
int job_resize_ram(struct job *j, uint64_t bytes, struct err *e);

#endif
