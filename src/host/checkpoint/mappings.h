/*
 * mappings.h - what the text of /proc/PID/maps says about a process that is to be checkpointed. Pure.
 */
#ifndef DIVVY_HOST_CHECKPOINT_MAPPINGS_H
#define DIVVY_HOST_CHECKPOINT_MAPPINGS_H

/* The path of its libcuda, or NULL. A file that has been replaced since does not count. Caller frees. */
char *mappings_find_libcuda(const char *maps);

/*
 * True if both have mapped the same shared memory, other than a semaphore. Nothing shows directly
 * that two processes share GPU memory, but CUDA's IPC, PyTorch and NCCL all keep such an object for it.
 */
bool mappings_may_share_gpu_memory(const char *maps, const char *other_maps);

#endif
