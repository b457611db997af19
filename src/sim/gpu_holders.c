#include "sim/gpu_holders.h"

#include <fcntl.h>

#include "base/cleanup.h"
#include "sim/driver_root.h"
#include "sim/vgpu/open_gpus.h"

/* No kernel driver is behind a simulated node, so only O_PATH can open it. */
static int open_node(const struct machine *m, uint32_t gpu)
{
    struct sim_gpu c;
    machine_gpu(m, gpu, &c);
    auto_free char *root = sim_root_path(m);
    auto_free char *path = text_fmt("%s/dev/nvidia%u", root, c.minor);
    return open(path, O_PATH | O_CLOEXEC);
}

void sim_holder_add(struct sim_holder *h, const struct machine *m, uint32_t gpu)
{
    if (h->gpus >> gpu & 1)
        return;
    if (!h->gpus)
        h->locks = open_gpus_begin(machine_dir(m), false);
    h->gpus |= 1u << gpu;
    h->nodes[gpu] = machine_host(m).mig_traits & SIM_HOLDERS ? open_node(m, gpu) : -1;
    open_gpus_add(h->locks, gpu);
}

void sim_holder_done(struct sim_holder *h)
{
    if (h->gpus && h->locks >= 0)
        (void)close(h->locks); /* nothing was written */
    for (uint32_t i = 0; i < SIM_GPUS_MAX; i++)
        if ((h->gpus >> i & 1) && h->nodes[i] >= 0)
            (void)close(h->nodes[i]); /* likewise */
    h->gpus = 0;
}

static bool can_be_blocked(const struct machine *m, uint32_t gpu)
{
    struct sim_gpu c;
    machine_gpu(m, gpu, &c);
    if (c.faults & SIM_FAULT_LOST)
        return false; /* its holders have lost it too */
    uint8_t traits = machine_host(m).mig_traits;
    bool needs_reset = machine_gpu_models(m)[c.gpu_model].mig_enable == SIM_MIG_GPU_RESET;
    return traits & (needs_reset ? SIM_HOLDERS : SIM_HOLDERS_BLOCK_ALL);
}

bool sim_holders_block(const struct machine *m, uint32_t gpu, const struct sim_holder *self)
{
    if (!can_be_blocked(m, gpu))
        return false;
    if (self && self->gpus)
        return open_gpus_has_others(self->locks, gpu);
    auto_close int locks = open_gpus_begin(machine_dir(m), false);
    return open_gpus_has_others(locks, gpu);
}

bool sim_holders_exist(const struct machine *m, uint32_t gpu)
{
    if (!(machine_host(m).mig_traits & SIM_HOLDERS))
        return false;
    auto_close int locks = open_gpus_begin(machine_dir(m), false);
    return open_gpus_has_others(locks, gpu);
}
