/*
 * stuck_file.h - the file `stuck` of a job directory: a process has outlasted SIGKILL.
 *
 * The supervisor writes it and goes on waiting; after the supervisor's death, divvyd does. It stays
 * when the attempt ends, and is not synced, because a reboot ends the process.
 */
#ifndef DIVVY_HOST_JOBDIR_STUCK_FILE_H
#define DIVVY_HOST_JOBDIR_STUCK_FILE_H

#include "core/job/job.h"

#define JOBDIR_STUCK_WRITE_US CLOCK_SECOND /* from SIGKILL until the file is written */
#define JOBDIR_STUCK_AFTER_US CLOCK_MINUTE /* from SIGKILL until the job counts as stuck */

struct jobdir_stuck {
    int64_t killed_boot_us; /* when SIGKILL was first sent */
    enum job_state verdict; /* the result so far; `exit` has the final one */
    pid_t pid;              /* one of the processes; 0: unknown */
    char name[32];          /* its name, or "" */
    char blocked_in[64];    /* the kernel function in which it waits, or "" */
};

/* Looks up the two texts itself. Does nothing if the file names this process already. */
int jobdir_write_stuck(int dir, const struct jobdir_stuck *s, struct err *e);
/* Returns false if the file is missing or unreadable. The texts are printable. */
bool jobdir_read_stuck(int dir, struct jobdir_stuck *ret);

#endif
