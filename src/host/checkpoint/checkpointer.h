/*
 * checkpointer.h - moves the GPU memory of some processes to RAM and back, through a child.
 *
 * The driver's calls can hang, and must come from the processes' own user. The child, divvy-checkpoint,
 * makes them, and the caller waits for a limited time. It lives until the memory is back, so that an
 * upgrade of the driver's packages cannot change its libcuda. If it dies, another takes its place and
 * asks the driver how far the first had come.
 *
 *     AUTO(checkpointer) struct checkpointer c = { .pids = …, .child = TIMED_CHILD_INIT, … };
 *     if (checkpointer_move_out(&c, e) == CHECKPOINT_DONE)
 *         checkpointer_move_back(&c, e);
 *
 * The driver works through a thread of each process, so both functions send them SIGCONT. The child's
 * socket is its standard input and output. It gets one byte for each move, and answers with one line.
 */
#ifndef DIVVY_HOST_CHECKPOINT_CHECKPOINTER_H
#define DIVVY_HOST_CHECKPOINT_CHECKPOINTER_H

#include <stdint.h>

#include "base/timed_child.h"

/* Each answer begins with one of these bytes, and goes on with the cause. */
enum checkpoint_result : char {
    CHECKPOINT_DONE = '+',
    CHECKPOINT_REFUSED = '-', /* the processes are on the GPU, and unharmed */
    CHECKPOINT_FAILED = '!',  /* they can only be killed */
};

enum checkpoint_request : char { CHECKPOINT_OUT = 'o', CHECKPOINT_BACK = 'b' };

/* Everything but `child` is borrowed. */
struct checkpointer {
    const pid_t *pids;
    size_t pid_count;
    const char *driver_root;
    const char *gpu_uuid;
    uint32_t gpu_minor;
    const char *library; /* their libcuda; NULL: the one that they have mapped */
    char *const *env;    /* theirs */
    int64_t limit_us;    /* of each move */
    /* Called in the child, to become their user; may be NULL. */
    int (*prepare)(const void *arg, struct err *e);
    const void *arg;
    struct timed_child child;
};

/* Both block, for at most twice `limit_us`. Unless the result is CHECKPOINT_DONE, `e` says why. */
enum checkpoint_result checkpointer_move_out(struct checkpointer *c, struct err *e);
/* Never CHECKPOINT_REFUSED. Without room on the GPU, it fails. */
enum checkpoint_result checkpointer_move_back(struct checkpointer *c, struct err *e);

/* Ends the child. May be repeated. */
void checkpointer_done(struct checkpointer *c);

#endif
