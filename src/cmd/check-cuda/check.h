/*
 * check.h - calls cuInit on one GPU or slice, under a job's restrictions.
 *
 * It first prepares what a job cannot: it loads nvidia-uvm, and creates missing or stale device
 * nodes. cuInit then runs behind a device filter for that allocation, without capabilities and
 * with no_new_privs. It creates a context, which takes GPU memory, only on request. The user ID
 * stays divvyd's, whose unit cannot change it.
 *
 * It forks, instead of using base/subprocess.h, to save a second exec: one process enters the
 * cgroup, and the other removes the cgroup afterwards.
 */
#ifndef DIVVY_CMD_CHECK_CUDA_CHECK_H
#define DIVVY_CMD_CHECK_CUDA_CHECK_H

#include <stdint.h>

struct cuda_request {
    const char *driver_root;
    const char *cgroup_root; /* "": jobs have no device filter */
    const char *nvml;        /* libcuda is looked for beside it first; or "" */
    const char *uuid;        /* of the GPU or the slice */
    uint32_t minor;          /* of the GPU */
    uint32_t gi, ci;         /* NOT_AN_INSTANCE: the whole GPU */
    bool await_uvm;          /* systemd has been asked to load nvidia-uvm */
    bool context;            /* also create a context */
    bool pause;              /* also try a pause (pause_proof.h) */
};

/*
 * Prints the reports of core/health/cuda_start.h, one in each line, and returns 0. If
 * cuInit cannot be called, prints why and returns 1.
 */
int cuda_check_run(const struct cuda_request *r);

#endif
