/* Publishes the process's memory and load on each device. */
#include <errno.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "sim/lib/cuda/device.h"
#include "sim/lib/cuda/mps_client.h"
#include "sim/cgroup_memory_limits.h"

#define MEMORY_MAX_BYTES (UINT64_C(1) << 60) /* sums of this cannot overflow */

static struct sim_registration *registration;

/* OpenGL and Vulkan are not simulated: a CUDA program can pose as their client. */
enum sim_use_kind device_process_kind(void)
{
    const char *kind = getenv("DIVVY_SIM_PROCESS");
    if (mps_client_grant()->server)
        return SIM_USE_MPS;
    return text_same(kind, "graphics")           ? SIM_USE_GRAPHICS
           : text_same(kind, "compute+graphics") ? SIM_USE_COMPUTE_GRAPHICS
           : text_same(kind, "mps")              ? SIM_USE_MPS
                                                 : SIM_USE_COMPUTE;
}

static CUresult code_of(int rc)
{
    switch (rc) {
    case -ENOMEM:
        return CUDA_ERROR_OUT_OF_MEMORY;
    case -EBUSY:
    case -EACCES:
    case -ENODEV:
        return CUDA_ERROR_DEVICE_UNAVAILABLE;
    case -ENOENT:
    case -EINVAL:
        return CUDA_ERROR_INVALID_DEVICE;
    default:
        return rc < 0 ? CUDA_ERROR_UNKNOWN : CUDA_SUCCESS;
    }
}

static CUresult register_all(void)
{
    struct sim_use uses[VISIBLE_MAX];
    struct device *used[VISIBLE_MAX];
    uint32_t count = 0;
    struct device *d;
    for (CUdevice i = 0; (d = device_at(i)); i++) {
        if (!d->use.memory_bytes)
            continue;
        used[count] = d;
        uses[count++] = (struct sim_use){
            .gpu = d->place.ordinal,
            .gi = d->place.gi,
            .ci = d->place.ci,
            .kind = device_process_kind(),
            .load_percent = d->use.load_percent,
            .managed_mib = (uint32_t)(d->use.managed_bytes >> 20),
            .memory_bytes = d->use.memory_bytes,
        };
    }
    if (!registration)
        registration = sim_registration_new(library_machine());
    int rc = sim_registration_set(registration, count ? uses : NULL, count, NULL);
    for (uint32_t i = 0; rc == 0 && i < count; i++)
        used[i]->use.index = i;
    return code_of(rc);
}

CUresult device_charge(struct device *d, uint64_t bytes)
{
    bool registered = d->use.memory_bytes > 0;
    uint64_t mps_limit = mps_client_grant()->mem_limit_bytes;
    if (bytes > MEMORY_MAX_BYTES || (mps_limit && d->use.memory_bytes + bytes > mps_limit))
        return CUDA_ERROR_OUT_OF_MEMORY;
    if (!bytes)
        return CUDA_SUCCESS;
    d->use.memory_bytes += bytes;
    if (registered && sim_registration_resize(registration, d->use.index, d->use.memory_bytes))
        return CUDA_SUCCESS;
    CUresult rc = register_all();
    if (rc != CUDA_SUCCESS)
        d->use.memory_bytes -= bytes;
    return rc;
}

void device_uncharge(struct device *d, uint64_t bytes)
{
    if (!bytes)
        return;
    d->use.memory_bytes -= bytes;
    if (!sim_registration_resize(registration, d->use.index, d->use.memory_bytes) ||
        !d->use.memory_bytes)
        (void)register_all(); /* fails only if a device is lost, which its calls report */
}

void device_add_managed(struct device *d, int64_t bytes)
{
    uint64_t before_mib = d->use.managed_bytes >> 20;
    d->use.managed_bytes += (uint64_t)bytes;
    if (d->use.memory_bytes && d->use.managed_bytes >> 20 != before_mib)
        (void)register_all(); /* fails only if a device is lost, which its calls report */
}

void device_set_load(struct device *d, uint32_t load_percent)
{
    d->use.load_percent = load_percent;
    if (d->use.memory_bytes)
        sim_registration_set_load(registration, d->use.index, load_percent);
}

CUresult device_memory_info(const struct device *d, size_t *ret_free, size_t *ret_total)
{
    struct sim_proc *list = NULL;
    uint32_t count = 0;
    if (sim_procs_read(library_machine(), &list, &count, NULL) < 0)
        return CUDA_ERROR_UNKNOWN;
    auto_free struct sim_proc *procs = list;
    uint64_t total = d->total_bytes;
    uint64_t used = sim_memory_used(procs, count, d->place.ordinal, d->place.gi) +
                    sim_managed_bytes(procs, count, d->place.ordinal, d->place.gi);
    uint64_t free_bytes = used < total ? total - used : 0;
    if (d->place.gi == VISIBLE_WHOLE_GPU &&
        sim_limit_shown(library_machine(), d->place.ordinal, procs, count, &total, &used))
        free_bytes = used >= total ? 0 : total - used < free_bytes ? total - used : free_bytes;
    *ret_free = free_bytes;
    *ret_total = total < d->total_bytes ? total : d->total_bytes;
    return CUDA_SUCCESS;
}

void device_leave_all(void)
{
    if (registration)
        (void)sim_registration_set(registration, NULL, 0, NULL); /* only if the machine is down */
}

CUresult device_return_to_all(void)
{
    return register_all();
}

void device_forget_all(void)
{
    static __attribute__((used)) struct device_use inherited[VISIBLE_MAX]; /* for leak checkers */
    struct device *d;
    for (CUdevice i = 0; (d = device_at(i)); i++) {
        inherited[i] = d->use;
        d->use = (struct device_use){};
    }
    sim_registration_free(take_ptr(registration));
}

/* Other threads may still be in a call, so nothing is freed. */
static __attribute__((destructor)) void unregister(void)
{
    if (registration)
        (void)sim_use_set(library_machine(), NULL, 0, NULL); /* errors cannot be reported */
}
