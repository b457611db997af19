/*
 * moves.h - the driver's calls that move the GPU memory of several processes together.
 *
 * All are locked before the first checkpoint, and restored before the first unlock. A process that
 * has exited is left out, but one that has crashed fails the move.
 */
#ifndef DIVVY_CMD_CHECKPOINT_MOVES_H
#define DIVVY_CMD_CHECKPOINT_MOVES_H

#include "host/checkpoint/checkpointer.h"
#include "host/cuda/checkpoint.h"

struct moves {
    cuda_checkpoint_step_fn lock, checkpoint, restore, unlock;
    cuda_checkpoint_state_fn get_state;
    const pid_t *pids;
    size_t count;
};

enum checkpoint_result moves_out(const struct moves *m, struct err *e);
/* It goes by each process's state, so it also undoes or completes a move that was interrupted. */
enum checkpoint_result moves_back(const struct moves *m, struct err *e);

#endif
