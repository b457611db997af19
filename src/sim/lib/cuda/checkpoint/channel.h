/*
 * channel.h - carries the calls of host/cuda/checkpoint.h to a thread of their target.
 *
 * The thread listens on an abstract socket that is named after the PID, so nothing remains of a
 * killed target. It serves one call at a time, and completes a call whose caller was killed.
 *
 * Unlike with the real driver, a killed caller never shifts later answers, and both processes must
 * be in the same PID and network namespaces. These errors are assumptions:
 *
 *     NOT_PERMITTED      the target is another user's, even if the caller is root
 *     NOT_SUPPORTED      the target is the caller
 *     OPERATING_SYSTEM   the target exited during the call
 */
#ifndef DIVVY_SIM_LIB_CUDA_CHECKPOINT_CHANNEL_H
#define DIVVY_SIM_LIB_CUDA_CHECKPOINT_CHANNEL_H

/* Starts the thread, unless it runs or the driver lacks these calls. Needs the library's lock. */
void checkpoint_channel_open(void);
/* In a forked child, which has no such thread. */
void checkpoint_channel_forget(void);

#endif
