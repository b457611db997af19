#include "sim/lib/cuda/checkpoint/target.h"

#include "base/cleanup.h"
#include "base/clock.h"
#include "sim/driver_root.h"
#include "sim/lib/cuda/checkpoint/image.h"
#include "sim/lib/cuda/memory/interprocess.h"
#include "sim/lib/cuda/work_queue.h"

#define MEASURED_OUT_MS 770 /* for a GiB on an H200; only the ratio matters here */
#define MEASURED_BACK_MS 330
#define DEFAULT_MIB_PER_GIB 1
#define FIRST_BRANCH_WITH_FILTER 580
#define LOCK_POLL_MS 1
#define HANG_POLL_MS 100
#define COPY_STEP_PERCENT 5

static struct target {
    CUprocessState state;
    bool restore_failed;
    struct image image;
} target;

static void sleep_unlocked(uint32_t ms)
{
    library_unlock();
    machine_sleep(ms);
    library_lock();
}

/* ---- faults ---- */

static uint32_t first_gpu(void)
{
    const struct device *d;
    for (CUdevice i = 0; (d = device_at(i)); i++)
        if (d->use.memory_bytes)
            return d->place.ordinal;
    return device_at(0)->place.ordinal;
}

static struct sim_checkpoint_faults read_faults(void)
{
    struct sim_gpu gpu;
    machine_gpu(library_machine(), first_gpu(), &gpu);
    return gpu.checkpoint;
}

/* Sleeps while the call is to hang. Returns false if it is to fail. */
static bool survives_faults(enum sim_checkpoint_call call)
{
    const struct machine *m = library_machine();
    uint32_t ordinal = first_gpu();
    struct sim_gpu gpu;
    library_unlock();
    machine_apply_delay_faults(m, ordinal, &gpu);
    for (uint64_t seen = UINT64_MAX; (gpu.checkpoint.hangs >> call & 1) && !machine_is_gone(m);) {
        machine_wait(m, seen, HANG_POLL_MS);
        seen = machine_version(m);
        machine_gpu(m, ordinal, &gpu);
    }
    library_lock();
    return !(gpu.checkpoint.fails >> call & 1);
}

/* ---- locking ---- */

static bool is_idle(void)
{
    struct device *d;
    for (CUdevice i = 0; (d = device_at(i)); i++)
        if (!work_queue_is_idle(d))
            return false;
    return !library_has_running_calls();
}

static CUresult lock(uint32_t timeout_ms)
{
    if (!survives_faults(SIM_CALL_LOCK))
        return CUDA_ERROR_UNKNOWN;
    int64_t end_us = clock_now().boot_us + (int64_t)timeout_ms * 1000;
    library_block_calls(true);
    while (!is_idle()) {
        if (timeout_ms && clock_now().boot_us >= end_us) {
            library_block_calls(false);
            return CUDA_ERROR_NOT_READY;
        }
        sleep_unlocked(LOCK_POLL_MS);
    }
    target.state = CU_PROCESS_STATE_LOCKED;
    return CUDA_SUCCESS;
}

static CUresult unlock(void)
{
    if (!survives_faults(SIM_CALL_UNLOCK))
        return CUDA_ERROR_UNKNOWN;
    library_block_calls(false);
    target.state = CU_PROCESS_STATE_RUNNING;
    return CUDA_SUCCESS;
}

/* ---- copying ---- */

static uint64_t used_mib(void)
{
    uint64_t bytes = 0;
    const struct device *d;
    for (CUdevice i = 0; (d = device_at(i)); i++)
        bytes += d->use.memory_bytes;
    return bytes >> 20;
}

/* Takes the time and the RAM of a copy. Faults strike in its middle, and a failure is final. */
static bool copy(enum sim_checkpoint_call call)
{
    uint64_t ms = used_mib() * read_faults().ms_per_gib / 1024;
    if (call == SIM_CALL_RESTORE)
        ms = ms * MEASURED_BACK_MS / MEASURED_OUT_MS;
    for (uint32_t done = 0; done < 100; done += COPY_STEP_PERCENT) {
        if (done == 50 && !survives_faults(call)) {
            target.state = CU_PROCESS_STATE_FAILED;
            return false;
        }
        uint32_t next = done + COPY_STEP_PERCENT;
        sleep_unlocked((uint32_t)(ms * next / 100 - ms * done / 100));
        if (call == SIM_CALL_CHECKPOINT)
            image_grow(&target.image, next);
    }
    return true;
}

static bool may_open(uint32_t ordinal)
{
    struct sim_gpu gpu;
    machine_gpu(library_machine(), ordinal, &gpu);
    auto_free char *root = sim_root_path(library_machine());
    return sim_root_may_use_gpu(root, gpu.minor) == 0;
}

static bool is_behind_filter(void)
{
    for (uint32_t i = 0; i < machine_gpu_count(library_machine()); i++)
        if (!may_open(i))
            return true;
    return false;
}

static bool is_supported(void)
{
    const struct device *d;
    for (CUdevice i = 0; (d = device_at(i)); i++)
        if (d->use.managed_bytes || d->place.gi != VISIBLE_WHOLE_GPU)
            return false;
    return device_process_kind() != SIM_USE_MPS && !export_was_used();
}

static CUresult check_used_devices(bool reopen)
{
    struct device *d;
    for (CUdevice i = 0; (d = device_at(i)); i++) {
        if (!d->use.memory_bytes)
            continue;
        CUresult rc = device_check(d);
        if (rc != CUDA_SUCCESS)
            return rc;
        if (reopen && !may_open(d->place.ordinal))
            return CUDA_ERROR_OPERATING_SYSTEM;
    }
    return CUDA_SUCCESS;
}

static CUresult checkpoint(void)
{
    if (!is_supported())
        return CUDA_ERROR_NOT_SUPPORTED;
    if (machine_branch(library_machine()) < FIRST_BRANCH_WITH_FILTER && is_behind_filter())
        return CUDA_ERROR_OPERATING_SYSTEM;
    CUresult rc = check_used_devices(false);
    if (rc != CUDA_SUCCESS)
        return rc;
    uint64_t mib_per_gib = read_faults().mib_per_gib;
    uint64_t padding_kib = used_mib() * (mib_per_gib ? mib_per_gib : DEFAULT_MIB_PER_GIB);
    if (!image_open(padding_kib << 10, &target.image))
        return CUDA_ERROR_OUT_OF_MEMORY;
    if (!copy(SIM_CALL_CHECKPOINT))
        return CUDA_ERROR_UNKNOWN;
    image_save(&target.image);
    device_leave_all();
    device_close_nodes();
    target.state = CU_PROCESS_STATE_CHECKPOINTED;
    return CUDA_SUCCESS;
}

static CUresult restore(void)
{
    if (target.restore_failed)
        return CUDA_ERROR_OPERATING_SYSTEM;
    CUresult rc = check_used_devices(true);
    if (rc == CUDA_SUCCESS)
        rc = device_return_to_all();
    if (rc != CUDA_SUCCESS) {
        target.restore_failed = true;
        return rc;
    }
    device_open_nodes();
    if (!copy(SIM_CALL_RESTORE))
        return CUDA_ERROR_UNKNOWN;
    image_load(&target.image, read_faults().corrupts);
    image_close(&target.image);
    target.state = CU_PROCESS_STATE_LOCKED;
    return CUDA_SUCCESS;
}

CUresult checkpoint_target_run(enum sim_checkpoint_call call, uint32_t lock_timeout_ms)
{
    const CUprocessState state = target.state;
    switch (call) {
    case SIM_CALL_LOCK:
        return state == CU_PROCESS_STATE_RUNNING ? lock(lock_timeout_ms) : CUDA_ERROR_ILLEGAL_STATE;
    case SIM_CALL_CHECKPOINT:
        return state == CU_PROCESS_STATE_LOCKED ? checkpoint() : CUDA_ERROR_ILLEGAL_STATE;
    case SIM_CALL_RESTORE:
        return state == CU_PROCESS_STATE_CHECKPOINTED ? restore() : CUDA_ERROR_ILLEGAL_STATE;
    case SIM_CALL_UNLOCK:
        return state == CU_PROCESS_STATE_LOCKED ? unlock() : CUDA_ERROR_ILLEGAL_STATE;
    default:
        return survives_faults(SIM_CALL_GET_STATE) ? CUDA_SUCCESS : CUDA_ERROR_UNKNOWN;
    }
}

CUprocessState checkpoint_target_state(void)
{
    return target.state;
}

void checkpoint_target_forget(void)
{
    target = (struct target){};
}
