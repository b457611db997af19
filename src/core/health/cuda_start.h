/*
 * cuda_start.h - what the result of cuInit says about a GPU, and how often to ask.
 *
 * NVML can work while CUDA cannot start: nvidia-uvm is not loaded, Fabric Manager is not running,
 * or libcuda does not match the kernel module. divvyd therefore calls cuInit as a job would
 * (daemon/health/cuda_check.h). Any error is a failure, so that causes which nobody has listed are
 * found too, except for those that can have another explanation.
 *
 * Error 46 is a failure if it comes from creating a context on an idle GPU: a vGPU has no license,
 * or the compute mode prohibits it. The vGPU host driver has no CUDA, so under it every error is a
 * failure unless a check has passed before. A failed check is repeated at least every 10 seconds.
 * While jobs keep failing, one of their failures is checked at least every 15 seconds.
 *
 *     struct cuda_observation o = { .code = 802, .uvm_loaded = true };
 *     cuda_start_diagnose(&o);       // CUDA_START_FAILED, "the NVLink fabric is not ready", …
 */
#ifndef DIVVY_CORE_HEALTH_CUDA_START_H
#define DIVVY_CORE_HEALTH_CUDA_START_H

#include <stdint.h>

#include "core/gpu/health_cause.h"

/* In the output of divvy-check-cuda, these precede the results and the path of libcuda. */
#define CUDA_START_REPORT "cuInit returned "
#define CUDA_CONTEXT_REPORT "cuCtxCreate returned "
#define CUDA_LIBRARY_REPORT "loaded "
/* Replaces CUDA_START_REPORT if a device file is closed to all processes of the check's user. */
#define CUDA_DENIED_REPORT "without access, cuInit gave "
/* Precedes CUDA_PAUSE_WORKS, or why a cycle of its GPU memory to RAM and back has failed. */
#define CUDA_PAUSE_REPORT "a pause gave: "
#define CUDA_PAUSE_WORKS "ok"

#define CUDA_NOT_CALLED (-1) /* there is no libcuda, or the check hung or could not be run */
#define CUDA_STUB_LIBRARY 34

enum cuda_start {
    CUDA_START_UNKNOWN = 0,
    CUDA_START_OK,
    CUDA_START_FAILED,
    /*
     * The error may be the check's own, but jobs fail too. That is reported and closes nothing,
     * because a crashing program looks the same.
     */
    CUDA_START_SUSPECT,
};

struct cuda_observation {
    int code;           /* the result of cuInit, or CUDA_NOT_CALLED */
    bool uvm_loaded;    /* the kernel module nvidia-uvm */
    bool vgpu_host;     /* the GPU is under NVIDIA's vGPU manager */
    bool passed_before; /* an earlier check by this process succeeded on this GPU */
    bool sandboxed;     /* the check runs in divvyd's systemd unit, and jobs run in their own */
    bool of_context;    /* cuInit succeeded, and `code` is from creating a context on an idle GPU */
    bool jobs_fail;     /* several jobs in a row have failed without using the GPU */
    bool denied;        /* a device file cannot be opened, and jobs run as the same user */
    const char *model;  /* the driver's name for the GPU, or NULL */
};

struct cuda_diagnosis {
    enum cuda_start result;
    const char *cause, *remedy; /* static; NULL unless it failed or is suspect */
};

struct cuda_diagnosis cuda_start_diagnose(const struct cuda_observation *o);

/* The delay before the next check, after this many consecutive failures of the check. */
int64_t cuda_start_retry_us(uint32_t failures);

/* The recent jobs that failed on a GPU without having used it. All zero: none. */
struct cuda_failure_run {
    int64_t failed_boot_us, checked_boot_us; /* the last failure, and the last that was checked */
    uint32_t unchecked, gap;                 /* failures since then, and how many cause a check */
    uint64_t program;                        /* of the last failure */
    int64_t changed_boot_us;                 /* the last check for a change of program */
};

/*
 * Counts a failed job, and returns true if CUDA should be checked now. The first failure of a run
 * is checked, so that no job is lost to a broken driver. Later ones are checked at growing
 * intervals, so that a sweep of a crashing program causes few checks. `program` identifies the
 * job's user and name: when another program fails too, that is checked, at a limited rate.
 */
bool cuda_failure_run_add(struct cuda_failure_run *run, uint64_t program, int64_t now_boot_us);
/* Has the run caused more than one check, so that it is not a single job's mistake? */
bool cuda_failure_run_is_long(const struct cuda_failure_run *run);

#endif
