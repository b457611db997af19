/*
 * target.h - what the calls of host/cuda/checkpoint.h do in their target.
 *
 * Lock waits for the running calls and the queued work. The process has its GPU memory during the
 * whole of each copy: Checkpoint frees it last, and Restore takes it first. The copy's time and RAM
 * and the injected failures are the checkpoint faults of the first GPU that the process uses.
 *
 * An H200 with driver 580 showed the refusal of managed memory, and the failure of a Restore without
 * room. The rest is assumed:
 *  - Checkpoint refuses MIG, MPS and shared memory in the same way.
 *  - Before driver 580, it returns OPERATING_SYSTEM unless the process may open every GPU.
 *  - A Restore is also final if it fails because the GPU is lost, in MIG mode or inaccessible.
 */
#ifndef DIVVY_SIM_LIB_CUDA_CHECKPOINT_TARGET_H
#define DIVVY_SIM_LIB_CUDA_CHECKPOINT_TARGET_H

#include "host/cuda/checkpoint.h"
#include "sim/machine_state.h"

/* For one thread only. Needs the library's lock, and releases it to sleep. */
CUresult checkpoint_target_run(enum sim_checkpoint_call call, uint32_t lock_timeout_ms);
CUprocessState checkpoint_target_state(void);
/* In a forked child, which is running whatever the state of its parent. */
void checkpoint_target_forget(void);

#endif
