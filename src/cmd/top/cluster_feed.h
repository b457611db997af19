/*
 * cluster_feed.h - keeps the model up to date with a Slurm cluster or several servers.
 *
 * Every CLUSTER_FEED_EVERY_US it runs `divvy gpus` and `divvy queue`, which call Slurm's programs or
 * ssh. It never waits for them. If they fail, the model keeps its contents and records since when.
 * On a large cluster, the pause grows to 30 times the CPU time of a refresh.
 */
#ifndef DIVVY_CMD_TOP_CLUSTER_FEED_H
#define DIVVY_CMD_TOP_CLUSTER_FEED_H

#include "cmd/top/model/model.h"

#define CLUSTER_FEED_EVERY_US (10 * CLOCK_SECOND)

struct cluster_query {
    pid_t pid; /* 0: not running, and then the descriptors are closed */
    int out, errors, status;
};

/* A zeroed feed with `hosts` set is ready. */
struct cluster_feed {
    const char *hosts; /* of --host; NULL: Slurm */
    const char *root;  /* of --root, for Slurm; may be NULL */
    struct cluster_query query;
    bool reads_keys, interrupted; /* interrupted: the child is reaped, but its answer unread */
    json_t *nodes;                /* the first answer, while the second is awaited */
    int64_t start_at_boot_us;
    int64_t cpu_before_us; /* a refresh that takes much CPU time lengthens the next pause */
};

void cluster_feed_done(struct cluster_feed *f);

/* Makes whatever progress is possible. Returns true if the state has changed. */
bool cluster_feed_step(struct cluster_feed *f, struct server_state *s);
/* When cluster_feed_step must run again. */
int64_t cluster_feed_deadline(const struct cluster_feed *f, int64_t now_boot_us);

#endif
