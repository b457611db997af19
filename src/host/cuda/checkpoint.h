/*
 * checkpoint.h - the ABI of the CUDA functions that move a process's GPU memory to RAM and back.
 *
 * Another process of the same user calls them, after cuInit. They exist from driver 570.
 *
 *     running --Lock--> locked --Checkpoint--> checkpointed --Restore--> locked --Unlock--> running
 *
 * A thread of the target does the work, so a call hangs while the target is stopped. The target's
 * own CUDA calls block unless its state is "running". The errors are:
 *
 *     ILLEGAL_STATE     the call does not fit the state
 *     NOT_INITIALIZED   the caller has not called cuInit, or the PID is not that of a CUDA process
 *     NOT_READY         Lock reached its time limit, and the target keeps running
 *     NOT_SUPPORTED     Checkpoint refused, as for managed memory; the target is still locked
 *     OUT_OF_MEMORY     Restore found no room. This is final: the target stays checkpointed, and
 *                       every later Restore returns OPERATING_SYSTEM
 */
#ifndef DIVVY_HOST_CUDA_CHECKPOINT_H
#define DIVVY_HOST_CUDA_CHECKPOINT_H

#include "host/cuda/cuda.h"

typedef enum {
    CU_PROCESS_STATE_RUNNING = 0,
    CU_PROCESS_STATE_LOCKED = 1,
    CU_PROCESS_STATE_CHECKPOINTED = 2,
    CU_PROCESS_STATE_FAILED = 3,
} CUprocessState;

typedef struct {
    unsigned int timeoutMs; /* 0: no limit */
    unsigned int reserved0;
    cuuint64_t reserved1[7];
} CUcheckpointLockArgs;
CUDA_SIZE(CUcheckpointLockArgs, 64);

/* The arguments of Checkpoint, Restore and Unlock. All zero selects the defaults. */
typedef struct {
    cuuint64_t reserved[8];
} CUcheckpointCheckpointArgs, CUcheckpointRestoreArgs, CUcheckpointUnlockArgs;
CUDA_SIZE(CUcheckpointCheckpointArgs, 64);

/* cuCheckpointProcessLock, cuCheckpointProcessCheckpoint, ...Restore and ...Unlock. */
typedef CUresult (*cuda_checkpoint_step_fn)(int pid, void *arguments);
/* cuCheckpointProcessGetState. */
typedef CUresult (*cuda_checkpoint_state_fn)(int pid, CUprocessState *ret_state);

#endif
