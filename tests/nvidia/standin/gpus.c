#include "gpus.h"

#include <linux/capability.h>
#include <pthread.h>
#include <string.h>
#include <sys/syscall.h>

#include "base/cleanup.h"
#include "sim/driver_root.h"

#define HANG_POLL_MS 100

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct machine *machine;
static char *root;
static struct sim_state state;
static uint64_t state_version = UINT64_MAX;

bool gpus_enter(void)
{
    pthread_mutex_lock(&mutex);
    if (!machine && machine_open(NULL, &machine, NULL) < 0) {
        pthread_mutex_unlock(&mutex);
        return false;
    }
    if (!root)
        root = sim_root_path(machine);
    gpus_refresh();
    return true;
}

void gpus_leave(void)
{
    pthread_mutex_unlock(&mutex);
}

void gpus_refresh(void)
{
    uint64_t version = machine_version(machine);
    if (version != state_version)
        machine_read(machine, &state);
    state_version = version;
}

struct machine *gpus_machine(void)
{
    return machine;
}

const char *gpus_root(void)
{
    return root;
}

const struct sim_state *gpus_state(void)
{
    return &state;
}

const struct sim_gpu *gpus_at(uint32_t gpu)
{
    return &state.gpus[gpu];
}

const struct sim_gpu_model *gpus_model(uint32_t gpu)
{
    return &machine_gpu_models(machine)[state.gpus[gpu].gpu_model];
}

bool gpus_has_fault(uint32_t gpu, enum sim_fault fault)
{
    return gpu != NO_GPU && (state.gpus[gpu].faults & fault);
}

bool gpus_is_bound(uint32_t gpu)
{
    return state.gpus[gpu].vgpu.pci_driver == SIM_PCI_NVIDIA;
}

/* gpuGenerate32BitId */
NvU32 gpus_id(uint32_t gpu)
{
    const struct sim_gpu *c = gpus_at(gpu);
    return c->pci_domain << 16 | c->pci_bus << 8 | c->pci_device;
}

uint32_t gpus_find_id(NvU32 id)
{
    for (uint32_t gpu = 0; gpu < state.gpu_count; gpu++)
        if (gpus_is_bound(gpu) && gpus_id(gpu) == id)
            return gpu;
    return NO_GPU;
}

uint32_t gpus_find_minor(uint32_t minor)
{
    for (uint32_t gpu = 0; gpu < state.gpu_count; gpu++)
        if (gpus_is_bound(gpu) && gpus_at(gpu)->minor == minor)
            return gpu;
    return NO_GPU;
}

void gpus_parse_uuid(const char *text, NvU8 ret_bytes[16])
{
    const char *next = strchr(text, '-');
    for (size_t i = 0; i < 16; i++, next += 2) {
        next += *next == '-';
        const char digits[] = { next[0], next[1], '\0' };
        ret_bytes[i] = (NvU8)strtoul(digits, NULL, 16);
    }
}

static bool has_sys_admin(void)
{
    struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = { { 0 } };
    return syscall(SYS_capget, &header, sets) == 0 &&
           (sets[CAP_TO_INDEX(CAP_SYS_ADMIN)].effective & CAP_TO_MASK(CAP_SYS_ADMIN));
}

bool gpus_caller_is_admin(uint32_t gpu)
{
    if (gpus_has_fault(gpu, SIM_FAULT_NO_ADMIN))
        return false;
    return geteuid() == 0 ? has_sys_admin() : machine_is_writable(machine);
}

int gpus_begin_change(struct machine_edit *ret_edit, uint32_t gpu)
{
    if (gpus_at(gpu)->slow_ms)
        machine_sleep(gpus_at(gpu)->slow_ms);
    return machine_edit_begin(machine, ret_edit, NULL);
}

static NV_STATUS status_of(int rc)
{
    switch (rc) {
    case 0:
        return NV_OK;
    case -EACCES:
        return NV_ERR_INSUFFICIENT_PERMISSIONS;
    case -EBUSY:
        return NV_ERR_STATE_IN_USE;
    case -ENOSPC:
        return NV_ERR_INSUFFICIENT_RESOURCES;
    case -EOPNOTSUPP:
        return NV_ERR_NOT_SUPPORTED;
    default:
        return NV_ERR_INVALID_ARGUMENT;
    }
}

NV_STATUS gpus_end_change(struct machine_edit *edit, int rc)
{
    if (edit->machine) {
        machine_edit_commit(edit);
        (void)sim_root_sync(machine, NULL); /* the next one repairs what this one misses */
        gpus_refresh();
    }
    return status_of(rc);
}

void gpus_wait_while_hanging(uint32_t gpu)
{
    while (gpus_has_fault(gpu, SIM_FAULT_HANG) && !machine_is_gone(machine)) {
        uint64_t seen = state_version;
        pthread_mutex_unlock(&mutex);
        machine_wait(machine, seen, HANG_POLL_MS);
        pthread_mutex_lock(&mutex);
        gpus_refresh();
    }
}
