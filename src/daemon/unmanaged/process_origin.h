/*
 * process_origin.h - where a process comes from, as the kernel tells.
 *
 * In a user namespace any number can be made up; whoever made the namespace is its owner, and so
 * is known here by his own number. What may not be read is left as it is not known.
 */
#ifndef DIVVY_DAEMON_UNMANAGED_PROCESS_ORIGIN_H
#define DIVVY_DAEMON_UNMANAGED_PROCESS_ORIGIN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct process_origin {
    uid_t uid;
    gid_t gid;
    gid_t *groups; /* owned */
    size_t group_count;
    char *cgroups;    /* /proc/PID/cgroup; owned, "" when not readable */
    bool container;   /* of one that root made: it has its own processes, and no user namespace */
    char attempt[32]; /* the mark that it carries, "41.1"; "" */
};

#define PROCESS_ORIGIN_INIT                                                                        \
    {                                                                                              \
        .uid = (uid_t)-1                                                                           \
    }

/* False: that process has ended. `start_ticks` as in struct gpu_process. */
bool process_origin_read(pid_t pid, uint64_t start_ticks, struct process_origin *ret);
void process_origin_done(struct process_origin *o);

#endif
