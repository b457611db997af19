/*
 * outside_use.h - what uses a GPU besides Divvy's jobs and leases, and which jobs start beside it.
 *
 * The GPU's own figure for used memory decides, because the process list may omit other containers
 * and Windows, or have no sizes. The list only says whose the memory is. GPUs whose memory Linux
 * manages count their page cache as used, so there the list decides. Does no I/O.
 *
 *     outside_use_update(&use, &gpu, &sample);    // with each snapshot
 *     if (outside_verdict(&use) == OUTSIDE_LEAVES_GPU) …
 *
 * In a container, the managed memory of a job without the shim can count as outside memory, so
 * fewer jobs start there. The driver's own memory in a slice is 512 MiB, and in a VM an eighth of
 * the vGPU's memory more.
 */
#ifndef DIVVY_CORE_SHARING_OUTSIDE_USE_H
#define DIVVY_CORE_SHARING_OUTSIDE_USE_H

#include "core/gpu/gpu.h"

enum outside_role {
    ROLE_INSIDE = 0, /* of a job, a lease or their MPS server, or presumably so */
    ROLE_TOLERATED,  /* a window, a monitor, or expected by divvy.yaml */
    ROLE_COMPUTE,    /* any other process */
};

/* What divvyd knows about a snapshot. */
struct outside_sample {
    const enum outside_role *roles; /* of each process */
    bool has_jobs;
    bool owns_unlisted; /* a lease, or a job under the shim, which counts its managed memory */
    int64_t now_us;
    bool jobs_exited; /* the processes of all its jobs had exited before the snapshot */
};

/* All zero before the first snapshot. */
struct outside_use {
    uint64_t bytes;          /* all outside memory */
    uint64_t unlisted_bytes; /* the part that the process list does not explain */
    bool computes;           /* there is a process of ROLE_COMPUTE */
    bool busy;               /* such a process had 10% load within the last 30 seconds */
    bool large;              /* see outside_is_large; without tolerated processes */
    int64_t large_since_us;  /* the first snapshot in a row with `large` */
    /* For the next update: */
    uint64_t unexplained_bytes;
    int64_t sampled_us, held_us, busy_us;
};

/* Not for a GPU in MIG mode. */
void outside_use_update(struct outside_use *u, const struct gpu *c, const struct outside_sample *s);

/* The memory in use by everything on the GPU. */
uint64_t outside_gpu_used_bytes(const struct gpu *c);
/* False if processes that the driver does not list, as in a container, may have memory on the GPU. */
bool outside_gpu_is_explained(const struct gpu *c);
/* What is left for a new process; 0 if that is unknown. */
uint64_t outside_gpu_free_bytes(const struct gpu *c);
/* True for more than both 2 GiB and a tenth of the GPU. */
bool outside_is_large(uint64_t bytes, uint64_t gpu_bytes);

/*
 * The memory in use in the slice's GPU instance, if the driver lists no process there and it is more
 * than the driver's own. Otherwise 0.
 */
uint64_t outside_slice_unlisted_bytes(const struct gpu *c, const struct slice *s);

enum outside_verdict {
    OUTSIDE_LEAVES_GPU = 0, /* a job can have the whole GPU */
    OUTSIDE_LEAVES_MEMORY,  /* only shares start, in the memory that is left */
    OUTSIDE_WORKS,          /* likewise, but `--gpu-mem auto` does not measure a job there */
};

/*
 *     graphics, little unlisted memory, or small idle compute processes   LEAVES_GPU
 *     large and idle, listed or not                                       LEAVES_MEMORY
 *     busy                                                                WORKS
 */
enum outside_verdict outside_verdict(const struct outside_use *u);
/* True for OUTSIDE_LEAVES_GPU, unless the compute mode admits only the process that is there. */
bool outside_leaves_gpu(const struct outside_use *u, const struct gpu *c);

#endif
