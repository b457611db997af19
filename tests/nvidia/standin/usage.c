#include "usage.h"

#include <fcntl.h>

#include "base/cleanup.h"
#include "sim/driver_root_optional_files.h"
#include "sim/gpu_process_registry.h"
#include "sim/vgpu/open_gpus.h"

#include "gpus.h"

enum { OTHER_NODES = 1024, FIRST_DEVICE, FIRST_INSTANCE = FIRST_DEVICE + SIM_GPUS_MAX };

uint32_t usage_of_node(uint32_t gpu)
{
    return gpu == NO_GPU ? OTHER_NODES : gpu;
}

uint32_t usage_of_device(uint32_t gpu)
{
    return FIRST_DEVICE + gpu;
}

uint32_t usage_of_instance(uint32_t gpu, uint32_t gi, uint32_t ci)
{
    uint32_t first = FIRST_INSTANCE + (gpu * SIM_GI_MAX + gi) * (SIM_CI_MAX + 1);
    return first + (ci == SIM_NO_INSTANCE ? SIM_CI_MAX : ci);
}

int usage_take(uint32_t counter)
{
    int fd = open_gpus_begin(machine_dir(gpus_machine()), false);
    if (fd >= 0)
        open_gpus_add(fd, counter);
    return fd;
}

int usage_exclude(uint32_t counter)
{
    auto_close int fd = open_gpus_begin(machine_dir(gpus_machine()), true);
    return fd >= 0 && open_gpus_lock_out(fd, counter) ? take_fd(fd) : -1;
}

void usage_release(int reference)
{
    struct flock everything = { .l_type = F_UNLCK };
    if (reference < 0)
        return;
    (void)fcntl(reference, F_OFD_SETLK, &everything); /* a child may have a copy until its exec */
    (void)close(reference);                           /* nothing was written */
}

bool usage_exists(uint32_t counter)
{
    auto_close int fd = open_gpus_begin(machine_dir(gpus_machine()), false);
    return open_gpus_has_others(fd, counter);
}

bool usage_gpu_is_attached(uint32_t gpu)
{
    return gpus_at(gpu)->persistence || usage_exists(usage_of_node(gpu));
}

bool usage_gpu_has_clients(uint32_t gpu)
{
    if (gpus_has_fault(gpu, SIM_FAULT_IN_USE) || usage_exists(usage_of_device(gpu)))
        return true;
    return sim_gpu_busy(gpus_machine(), gpu) || sim_root_drm_holds_gpus(gpus_machine());
}
