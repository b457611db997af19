/*
 * gpu_selection.h - translates the GPU options of `docker run` and `podman run` for a job.
 *
 * A container can open all of its job's GPUs, and CUDA_VISIBLE_DEVICES selects among them. Indexes
 * count within the job, and those in the user's own CUDA_VISIBLE_DEVICES within the selection:
 *
 *     --gpus '"device=1,2"' -e CUDA_VISIBLE_DEVICES=1  ->  CUDA_VISIBLE_DEVICES=2
 *
 * A list that names any other GPU was written for the whole server, and is ignored with a note.
 */
#ifndef DIVVY_SUPERVISE_CONTAINER_GPU_SELECTION_H
#define DIVVY_SUPERVISE_CONTAINER_GPU_SELECTION_H

#include "base/text.h"

/* Starts zeroed, and borrows the options' values. The caller releases `devices` and `notes`. */
struct gpu_selection {
    struct text devices;      /* of --gpus and --device, each list after a comma */
    unsigned long count;      /* of --gpus N; 0: no limit */
    const char *nvidia;       /* -e NVIDIA_VISIBLE_DEVICES */
    const char *cuda;         /* -e CUDA_VISIBLE_DEVICES */
    const char *capabilities; /* the value of --gpus, which may name some */
    char **notes;             /* for the user, from gpu_selection_resolve; may be NULL */
};

/* Returns true if the option is about GPUs, and so must not reach the runtime. */
bool gpu_selection_read(struct gpu_selection *s, const char *name, const char *value);

/*
 * Returns the container's CUDA_VISIBLE_DEVICES, in the form of the job's value `bound`, or NULL for
 * none. `uuids` lists the job's GPUs. The caller frees.
 */
char *gpu_selection_resolve(struct gpu_selection *s, const char *uuids, const char *bound);

/* Returns the option that sets NVIDIA_DRIVER_CAPABILITIES, or NULL. The caller frees. */
char *gpu_selection_capabilities(const struct gpu_selection *s);

#endif
