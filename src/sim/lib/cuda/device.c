/* CUDA initialization, device enumeration and device queries. */
#include "sim/lib/cuda/device.h"

#include <ctype.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/macros.h"
#include "base/text.h"
#include "sim/lib/cuda/checkpoint/channel.h"
#include "sim/lib/cuda/mps_client.h"
#include "sim/cgroup_memory_limits.h"
#include "sim/mig_placement.h"
#include "sim/driver_root.h"
#include "sim/gpu_holders.h"

#define DEFAULT_CONTEXT_MIB 128
#define ATTRIBUTE_MAX 255 /* above those of CUDA 13 */

static struct {
    bool ready;
    uint32_t boot; /* of the machine, when cuInit ran */
    uint32_t cuda_version;
    size_t count;
    struct device *devices;
    struct sim_holder holder; /* until the process exits or is checkpointed */
} cuda;

uint32_t device_count(void)
{
    return (uint32_t)cuda.count;
}

struct device *device_at(CUdevice ordinal)
{
    return ordinal >= 0 && (size_t)ordinal < cuda.count ? &cuda.devices[ordinal] : NULL;
}

CUresult device_find(CUdevice ordinal, struct device **ret)
{
    if (!cuda.ready)
        return CUDA_ERROR_NOT_INITIALIZED;
    *ret = device_at(ordinal);
    return *ret ? CUDA_SUCCESS : CUDA_ERROR_INVALID_DEVICE;
}

/* ---- validity ---- */

static CUresult check_place(const struct device *d)
{
    struct sim_gpu gpu;
    machine_gpu(library_machine(), d->place.ordinal, &gpu);
    if (gpu.faults & SIM_FAULT_LOST)
        return CUDA_ERROR_LAUNCH_FAILED;
    if (d->place.gi == VISIBLE_WHOLE_GPU)
        return gpu.mig_current ? CUDA_ERROR_UNKNOWN : CUDA_SUCCESS;
    const struct sim_gi *g = &gpu.gi[d->place.gi];
    bool same =
        gpu.mig_current && g->used && g->ci[d->place.ci].used &&
        g->ci[d->place.ci].incarnation == d->gpu.gi[d->place.gi].ci[d->place.ci].incarnation;
    return same ? CUDA_SUCCESS : CUDA_ERROR_UNKNOWN;
}

/* Every call comes here, so a success holds until the machine's state changes. */
CUresult device_check(struct device *d)
{
    const struct machine *m = library_machine();
    uint64_t version = machine_version(m);
    if (machine_is_gone(m))
        return CUDA_ERROR_UNKNOWN;
    if (mps_client_error())
        return mps_client_error();
    if (version == d->checked_version)
        return CUDA_SUCCESS;
    CUresult rc = machine_boot(m) == cuda.boot ? check_place(d) : CUDA_ERROR_UNKNOWN;
    if (rc == CUDA_SUCCESS)
        d->checked_version = version;
    return rc;
}

/* ---- enumeration ---- */

static void list_mig_devices(const struct sim_gpu *c, const char *root, struct visible_gpu *ret)
{
    uint32_t gi, ci;
    for (uint32_t i = 0; mig_device_at(c, i, &gi, &ci); i++) {
        if (ret->part_count == VISIBLE_MIG_DEVICES_MAX)
            return;
        if (sim_root_may_use_instance(root, c->minor, gi, ci) < 0)
            continue;
        struct visible_mig_device *p = &ret->parts[ret->part_count++];
        p->gi = gi;
        p->ci = ci;
        sim_mig_uuid(c, gi, ci, p->uuid);
    }
}

static void list_gpus(const struct sim_state *st, const char *root, struct visible_machine *w)
{
    for (uint32_t i = 0; i < st->gpu_count; i++) {
        const struct sim_gpu *c = &st->gpus[i];
        const struct sim_gpu_model *b = &machine_gpu_models(library_machine())[c->gpu_model];
        if ((c->faults & SIM_FAULT_LOST) || sim_root_may_use_gpu(root, c->minor) < 0)
            continue;
        struct visible_gpu *v = &w->gpus[w->gpu_count++];
        *v = (struct visible_gpu){
            .ordinal = i,
            .speed = (uint64_t)b->sm * b->cores_per_sm * b->clock_sm_max_mhz,
            .mig = c->mig_current,
        };
        memcpy(v->uuid, c->uuid, sizeof v->uuid);
        if (c->mig_current)
            list_mig_devices(c, root, v);
    }
}

static void fill_device(struct device *d, const struct visible_device *place,
                        const struct sim_state *st)
{
    d->ordinal = (CUdevice)(d - cuda.devices);
    d->place = *place;
    d->checked_version = UINT64_MAX;
    d->context_bytes = (uint64_t)(st->host.context_mib ? st->host.context_mib : DEFAULT_CONTEXT_MIB)
                       << 20;
    d->gpu = st->gpus[place->ordinal];
    d->gpu_model = &machine_gpu_models(library_machine())[d->gpu.gpu_model];
    d->total_bytes = sim_memory_usable(d->gpu_model, &d->gpu, place->gi);
    if (place->gi == VISIBLE_WHOLE_GPU)
        memcpy(d->uuid, d->gpu.uuid, sizeof d->uuid);
    else
        sim_mig_uuid(&d->gpu, place->gi, place->ci, d->uuid);
}

/* Adds the devices of GPUs with the seen-by-all fault, regardless of CUDA_VISIBLE_DEVICES. */
static size_t add_seen_by_all(const struct sim_state *st, struct visible_device *found,
                              size_t count)
{
    for (uint32_t i = 0; i < st->gpu_count; i++) {
        const struct sim_gpu *c = &st->gpus[i];
        uint32_t gi = VISIBLE_WHOLE_GPU, ci = VISIBLE_WHOLE_GPU;
        if (!(c->faults & SIM_FAULT_SEEN_BY_ALL))
            continue;
        for (uint32_t k = 0; c->mig_current ? mig_device_at(c, k, &gi, &ci) : k == 0; k++) {
            struct visible_device d = { .ordinal = i, .gi = gi, .ci = ci };
            size_t at = 0;
            while (at < count && memcmp(&found[at], &d, sizeof d) != 0)
                at++;
            if (at == count && count < VISIBLE_MAX)
                found[count++] = d;
        }
    }
    return count;
}

/* The module must be loaded, and its node must have the major number that it got then. */
static bool uvm_works(const char *root)
{
    struct stat st;
    auto_free char *devices = NULL;
    auto_free char *list = file_under(root, "/proc/devices");
    auto_free char *node = file_under(root, "/dev/nvidia-uvm");
    if (text_same(root, "/"))
        return true; /* a container's own nodes: the real kernel lists no simulated module */
    if (stat(node, &st) < 0 || file_read(AT_FDCWD, list, 1 << 20, &devices, NULL, NULL) < 0)
        return true; /* WSL2 has neither */
    auto_free char *line = S_ISCHR(st.st_mode) ? text_fmt("%u nvidia-uvm\n", major(st.st_rdev))
                                               : text_dup(" nvidia-uvm\n");
    return strstr(devices, line);
}

/* Users report this failure for programs that do not select their GPUs. */
static bool fails_for_empty_gpu(const struct sim_state *st, const struct visible_machine *world)
{
    if (!(st->host.mig_traits & SIM_EMPTY_MIG_FAILS) || getenv("CUDA_VISIBLE_DEVICES"))
        return false;
    for (uint32_t i = 0; i < world->gpu_count; i++)
        if (world->gpus[i].mig && world->gpus[i].part_count == 0)
            return true;
    return false;
}

static CUresult enumerate(const struct sim_state *st)
{
    auto_free char *root = sim_root_path(library_machine());
    if (sim_vgpu_is_host(machine_vgpu_role(library_machine())))
        return CUDA_ERROR_NO_DEVICE; /* the vGPU host driver has no CUDA */
    if (sim_root_may_open(root, "dev/nvidia-uvm") < 0 || !uvm_works(root))
        return CUDA_ERROR_UNKNOWN;
    auto_free struct visible_gpu *gpus = mem_new(SIM_GPUS_MAX * sizeof *gpus);
    struct visible_machine world = { .branch = sim_branch(st), .gpus = gpus };
    struct visible_device found[VISIBLE_MAX];
    list_gpus(st, root, &world);
    size_t count =
        visible_devices(&world, getenv("CUDA_VISIBLE_DEVICES"), getenv("CUDA_DEVICE_ORDER"), found);
    count = add_seen_by_all(st, found, count);
    if (count == 0 || fails_for_empty_gpu(st, &world))
        return CUDA_ERROR_NO_DEVICE;
    for (size_t i = 0; i < count; i++)
        if (st->gpus[found[i].ordinal].fabric != SIM_FABRIC_READY)
            return CUDA_ERROR_SYSTEM_NOT_READY;
    free(cuda.devices); /* left by a failed cuInit */
    cuda.devices = mem_new(count * sizeof *cuda.devices);
    cuda.count = count;
    for (size_t i = 0; i < count; i++)
        fill_device(&cuda.devices[i], &found[i], st);
    return CUDA_SUCCESS;
}

static CUresult initialise(void)
{
    auto_free struct sim_state *st = mem_new(sizeof *st);
    if (!library_machine())
        return CUDA_ERROR_NO_DEVICE;
    machine_read(library_machine(), st);
    if (!machine_library_is_compatible(library_machine(), st->installed.version))
        return CUDA_ERROR_SYSTEM_DRIVER_MISMATCH;
    cuda.boot = st->boot;
    cuda.cuda_version = st->cuda_version;
    return enumerate(st);
}

/* A CUDA call concerns every GPU that the process can see. */
uint32_t entry_gpus(const struct entry_call *call)
{
    uint32_t gpus = 0;
    library_lock();
    if (!cuda.ready && text_same(call->function, "cuInit"))
        (void)initialise(); /* cuInit reports the error */
    for (size_t i = 0; i < cuda.count; i++)
        gpus |= 1u << cuda.devices[i].place.ordinal;
    if (!cuda.ready)
        cuda.count = 0;
    library_unlock();
    return gpus;
}

void device_open_nodes(void)
{
    if (!(machine_host(library_machine()).mig_traits & SIM_HOLDERS))
        return;
    for (size_t i = 0; i < cuda.count; i++)
        sim_holder_add(&cuda.holder, library_machine(), cuda.devices[i].place.ordinal);
}

void device_close_nodes(void)
{
    sim_holder_done(&cuda.holder);
}

CUDA(cuInit, unsigned int flags)
{
    if (flags != 0)
        return CUDA_ERROR_INVALID_VALUE;
    CUresult rc = cuda.ready ? CUDA_SUCCESS : initialise();
    cuda.ready = rc == CUDA_SUCCESS;
    if (cuda.ready) {
        device_open_nodes();
        checkpoint_channel_open();
    }
    library_unlock();
    for (uint32_t i = 0; rc == CUDA_SUCCESS && i < device_count(); i++) {
        struct sim_gpu gpu;
        machine_apply_delay_faults(library_machine(), cuda.devices[i].place.ordinal, &gpu);
    }
    library_lock();
    return rc;
}

uint32_t device_cuda_version(void)
{
    if (cuda.cuda_version == 0 && library_machine()) {
        auto_free struct sim_state *st = mem_new(sizeof *st);
        machine_read(library_machine(), st);
        cuda.cuda_version = st->cuda_version;
    }
    return cuda.cuda_version;
}

CUDA(cuDriverGetVersion, int *ret_version)
{
    if (!ret_version)
        return CUDA_ERROR_INVALID_VALUE;
    if (device_cuda_version() == 0)
        return CUDA_ERROR_NO_DEVICE;
    *ret_version = (int)cuda.cuda_version;
    return CUDA_SUCCESS;
}

/* ---- queries ---- */

static CUresult find_device(CUdevice ordinal, const void *ret, const struct device **ret_device)
{
    if (!cuda.ready)
        return CUDA_ERROR_NOT_INITIALIZED;
    if (!ret)
        return CUDA_ERROR_INVALID_VALUE;
    *ret_device = device_at(ordinal);
    return *ret_device ? CUDA_SUCCESS : CUDA_ERROR_INVALID_DEVICE;
}

CUDA(cuDeviceGetCount, int *ret_count)
{
    if (!cuda.ready)
        return CUDA_ERROR_NOT_INITIALIZED;
    if (!ret_count)
        return CUDA_ERROR_INVALID_VALUE;
    *ret_count = (int)cuda.count;
    return CUDA_SUCCESS;
}

CUDA(cuDeviceGet, CUdevice *ret_device, int ordinal)
{
    const struct device *d;
    CUresult rc = find_device(ordinal, ret_device, &d);
    if (rc == CUDA_SUCCESS)
        *ret_device = ordinal;
    return rc;
}

CUDA(cuDeviceGetName, char *ret_name, int len, CUdevice device)
{
    const struct device *d;
    CUresult rc = find_device(device, ret_name, &d);
    if (rc != CUDA_SUCCESS)
        return rc;
    if (len <= 0)
        return CUDA_ERROR_INVALID_VALUE;
    const char *profile = d->place.gi == VISIBLE_WHOLE_GPU
                              ? NULL
                              : mig_device_profile(d->gpu_model, &d->gpu, d->place.gi, d->place.ci);
    char renamed[64] = "";
    if (profile)
        machine_ci_profile_name(library_machine(), profile, renamed);
    (void)snprintf(ret_name, (size_t)len, "%s%s%s", d->gpu_model->name, profile ? " MIG " : "",
                   renamed); /* CUDA also truncates */
    return CUDA_SUCCESS;
}

static void uuid_bytes(const char *text, CUuuid *ret)
{
    static const char digits[] = "0123456789abcdef";
    const char *p = strchr(text, '-') + 1;
    for (size_t i = 0; i < 32 && *p; p++) {
        const char *digit = *p == '-' ? NULL : strchr(digits, tolower((unsigned char)*p));
        if (!digit)
            continue;
        unsigned value = (unsigned)(digit - digits);
        unsigned byte = i % 2 ? (unsigned char)ret->bytes[i / 2] | value : value << 4;
        ret->bytes[i / 2] = (char)byte;
        i++;
    }
}

/* Version 1 returns the GPU's UUID, and version 2 the MIG device's. */
CUDA(cuDeviceGetUuid, CUuuid *ret_uuid, CUdevice device)
{
    const struct device *d;
    CUresult rc = find_device(device, ret_uuid, &d);
    if (rc == CUDA_SUCCESS)
        uuid_bytes(d->gpu.uuid, ret_uuid);
    return rc;
}

CUDA(cuDeviceGetUuid_v2, CUuuid *ret_uuid, CUdevice device)
{
    const struct device *d;
    CUresult rc = find_device(device, ret_uuid, &d);
    if (rc == CUDA_SUCCESS)
        uuid_bytes(d->uuid, ret_uuid);
    return rc;
}

/* Programs size their allocations by this value, so it reflects their cgroup's limit. */
CUDA(cuDeviceTotalMem_v2, size_t *ret_bytes, CUdevice device)
{
    const struct device *d;
    uint64_t total, used;
    CUresult rc = find_device(device, ret_bytes, &d);
    if (rc != CUDA_SUCCESS)
        return rc;
    *ret_bytes = d->total_bytes;
    if (d->place.gi == VISIBLE_WHOLE_GPU &&
        sim_limit_shown(library_machine(), d->place.ordinal, NULL, 0, &total, &used) &&
        total < d->total_bytes)
        *ret_bytes = total;
    return CUDA_SUCCESS;
}

CUDA(cuDeviceTotalMem, unsigned int *ret_bytes, CUdevice device)
{
    size_t bytes;
    CUresult rc = cuDeviceTotalMem_v2(ret_bytes ? &bytes : NULL, device);
    if (rc == CUDA_SUCCESS && ret_bytes)
        *ret_bytes = bytes > UINT32_MAX ? UINT32_MAX : (unsigned int)bytes;
    return rc;
}

CUDA(cuDeviceGetPCIBusId, char *ret_id, int len, CUdevice device)
{
    const struct device *d;
    CUresult rc = find_device(device, ret_id, &d);
    if (rc != CUDA_SUCCESS)
        return rc;
    if (len < 13)
        return CUDA_ERROR_INVALID_VALUE;
    (void)snprintf(ret_id, (size_t)len, "%04X:%02X:%02X.0", d->gpu.pci_domain, d->gpu.pci_bus,
                   d->gpu.pci_device); /* 12 characters */
    return CUDA_SUCCESS;
}

uint32_t device_multiprocessors(const struct device *d)
{
    if (d->place.gi == VISIBLE_WHOLE_GPU)
        return d->gpu_model->sm;
    const struct sim_gi *g = &d->gpu.gi[d->place.gi];
    return d->gpu_model->profiles[g->profile].ci[g->ci[d->place.ci].profile].sm;
}

/* Of one multiprocessor, from the table of compute capabilities in the CUDA Programming Guide. */
static uint32_t device_shared_bytes(const struct device *d)
{
    uint32_t major = d->gpu_model->cc_major, minor = d->gpu_model->cc_minor;
    if (major < 8)
        return (minor < 5 ? 96u : 64u) << 10;
    if (major == 8 && minor == 0)
        return 164 << 10;
    return (major == 9 || major == 10 ? 228u : 100u) << 10;
}

/* The system's part of each block's shared memory. */
static uint32_t reserved_shared_bytes(const struct device *d)
{
    return d->gpu_model->cc_major < 8 ? 0 : 1024;
}

uint32_t device_resident_blocks(const struct device *d, uint32_t threads, size_t shared_bytes)
{
    if (threads > DEVICE_BLOCK_THREADS_MAX || shared_bytes > device_shared_bytes(d))
        return 0;
    uint32_t blocks = DEVICE_THREADS_PER_SM / threads;
    uint32_t each_bytes = (uint32_t)shared_bytes + reserved_shared_bytes(d);
    if (each_bytes && device_shared_bytes(d) / each_bytes < blocks)
        blocks = device_shared_bytes(d) / each_bytes;
    return blocks < DEVICE_BLOCKS_PER_SM ? blocks : DEVICE_BLOCKS_PER_SM;
}

/* CU_DEVICE_ATTRIBUTE_* by number. The others are 0, which denies a feature. */
static const int common_attributes[ATTRIBUTE_MAX + 1] = {
    [1] = DEVICE_BLOCK_THREADS_MAX,  /* MAX_THREADS_PER_BLOCK */
    [2] = DEVICE_BLOCK_THREADS_MAX,  /* MAX_BLOCK_DIM_X */
    [3] = DEVICE_BLOCK_THREADS_MAX,  /* MAX_BLOCK_DIM_Y */
    [4] = 64,                        /* MAX_BLOCK_DIM_Z */
    [5] = INT32_MAX,                 /* MAX_GRID_DIM_X */
    [6] = DEVICE_GRID_YZ_MAX,        /* MAX_GRID_DIM_Y */
    [7] = DEVICE_GRID_YZ_MAX,        /* MAX_GRID_DIM_Z */
    [8] = DEVICE_BLOCK_SHARED_BYTES, /* MAX_SHARED_MEMORY_PER_BLOCK */
    [9] = 64 << 10,                  /* TOTAL_CONSTANT_MEMORY */
    [10] = 32,                       /* WARP_SIZE */
    [11] = INT32_MAX,                /* MAX_PITCH */
    [12] = 64 << 10,                 /* MAX_REGISTERS_PER_BLOCK */
    [14] = 512,                      /* TEXTURE_ALIGNMENT */
    [19] = 1,                        /* CAN_MAP_HOST_MEMORY */
    [37] = 384,                      /* GLOBAL_MEMORY_BUS_WIDTH */
    [38] = 32 << 20,                 /* L2_CACHE_SIZE */
    [39] = DEVICE_THREADS_PER_SM,    /* MAX_THREADS_PER_MULTIPROCESSOR */
    [41] = 1,                        /* UNIFIED_ADDRESSING */
    [51] = 32,                       /* TEXTURE_PITCH_ALIGNMENT */
    [78] = 1,                        /* STREAM_PRIORITIES_SUPPORTED */
    [82] = 64 << 10,                 /* MAX_REGISTERS_PER_MULTIPROCESSOR */
    [83] = 1,                        /* MANAGED_MEMORY */
    [95] = 1,                        /* COOPERATIVE_LAUNCH */
    [99] = 1,                        /* HOST_REGISTER_SUPPORTED */
    [102] = 1,                       /* VIRTUAL_MEMORY_MANAGEMENT_SUPPORTED */
    [103] = 1,                       /* HANDLE_TYPE_POSIX_FILE_DESCRIPTOR_SUPPORTED */
    [106] = DEVICE_BLOCKS_PER_SM,    /* MAX_BLOCKS_PER_MULTIPROCESSOR */
    [115] = 1,                       /* MEMORY_POOLS_SUPPORTED */
};

static int attribute(const struct device *d, int which)
{
    const uint32_t optin_bytes = device_shared_bytes(d) - reserved_shared_bytes(d);
    const struct {
        int which;
        uint32_t value;
    } own[] = {
        { 13, d->gpu_model->clock_sm_max_mhz * 1000 },          /* CLOCK_RATE, kHz */
        { 16, device_multiprocessors(d) },                      /* MULTIPROCESSOR_COUNT */
        { 18, d->gpu_model->memory_kind == SIM_MEMORY_SYSTEM }, /* INTEGRATED */
        { 20, d->gpu.compute_mode },                            /* COMPUTE_MODE */
        { 32, d->gpu_model->ecc },                              /* ECC_ENABLED */
        { 33, d->gpu.pci_bus },                                 /* PCI_BUS_ID */
        { 34, d->gpu.pci_device },                              /* PCI_DEVICE_ID */
        { 36, d->gpu_model->clock_mem_mhz * 1000 },             /* MEMORY_CLOCK_RATE, kHz */
        { 50, d->gpu.pci_domain },                              /* PCI_DOMAIN_ID */
        { 75, d->gpu_model->cc_major },                         /* COMPUTE_CAPABILITY_MAJOR */
        { 76, d->gpu_model->cc_minor },                         /* COMPUTE_CAPABILITY_MINOR */
        { 81, device_shared_bytes(d) },           /* MAX_SHARED_MEMORY_PER_MULTIPROCESSOR */
        { 97, optin_bytes },                      /* MAX_SHARED_MEMORY_PER_BLOCK_OPTIN */
        { 111, reserved_shared_bytes(d) },        /* RESERVED_SHARED_MEMORY_PER_BLOCK */
        { 133, mps_client_grant()->server != 0 }, /* MPS_ENABLED; 0 before the first context */
    };
    for (size_t i = 0; i < ARRAY_LEN(own); i++)
        if (own[i].which == which)
            return (int)own[i].value;
    return common_attributes[which];
}

CUDA(cuDeviceGetAttribute, int *ret_value, int which, CUdevice device)
{
    const struct device *d;
    CUresult rc = find_device(device, ret_value, &d);
    if (rc != CUDA_SUCCESS)
        return rc;
    if (which < 1 || which > ATTRIBUTE_MAX)
        return CUDA_ERROR_INVALID_VALUE;
    *ret_value = attribute(d, which);
    return CUDA_SUCCESS;
}

CUDA(cuDeviceComputeCapability, int *ret_major, int *ret_minor, CUdevice device)
{
    CUresult rc =
        cuDeviceGetAttribute(ret_major, CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY_MAJOR, device);
    return rc == CUDA_SUCCESS ? cuDeviceGetAttribute(
                                    ret_minor, CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY_MINOR, device)
                              : rc;
}

/* Direct links between GPUs are not simulated. */
CUDA(cuDeviceCanAccessPeer, int *ret_possible, CUdevice device, CUdevice peer)
{
    const struct device *d;
    CUresult rc = find_device(device, ret_possible, &d);
    if (rc == CUDA_SUCCESS)
        rc = find_device(peer, ret_possible, &d);
    if (rc == CUDA_SUCCESS)
        *ret_possible = 0;
    return rc;
}
