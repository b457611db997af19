#include "pci.h"

#include <fcntl.h>
#include <linux/pci_regs.h>
#include <string.h>
#include <sys/mman.h>

#include "base/cleanup.h"
#include "base/file.h"

#include "gpus.h"
#include "trace.h"
#include "usage.h"

#define DEVICES "/sys/bus/pci/devices/"
#define DRIVER "/sys/bus/pci/drivers/nvidia"
#define UNBIND_POLL_MS 20
#define CLASS_3D_CONTROLLER 0x0302

static char *drain_marker(uint32_t gpu)
{
    return text_fmt("%s/drained-gpu%u-boot%u", gpus_root(), gpu, gpus_state()->boot);
}

bool pci_is_drained(uint32_t gpu)
{
    auto_free char *marker = drain_marker(gpu);
    return access(marker, F_OK) == 0;
}

void pci_set_drained(uint32_t gpu, bool drained)
{
    auto_free char *marker = drain_marker(gpu);
    if (drained)
        (void)file_rewrite(marker, "", 0, 0644, NULL); /* the caller owns the machine */
    else
        (void)unlink(marker); /* it may not exist */
}

/* The GPU whose address is at the start of `text`, bound or not. */
static uint32_t gpu_addressed(const char *text)
{
    for (uint32_t gpu = 0; gpu < gpus_state()->gpu_count; gpu++) {
        char address[SIM_PCI_ADDRESS_SIZE];
        sim_vgpu_address(gpus_at(gpu), SIM_NO_VF, address);
        if (text_starts(text, address))
            return gpu;
    }
    return NO_GPU;
}

static uint32_t gpu_with_file(const char *path, const char *name)
{
    bool matches = text_starts(path, DEVICES) && text_same(file_base_name(path), name);
    return matches ? gpu_addressed(path + strlen(DEVICES)) : NO_GPU;
}

static int set_driver(uint32_t gpu, enum sim_pci_driver driver)
{
    struct machine_edit edit = MACHINE_EDIT_INIT;
    int rc = gpus_begin_change(&edit, gpu);
    if (rc == 0) {
        struct sim_gpu *c = &edit.state->gpus[gpu];
        c->vgpu.pci_driver = driver;
        c->persistence = false;
        memset(c->gi, 0, sizeof c->gi);
    }
    gpus_end_change(&edit, rc);
    return rc;
}

static void sleep_without_mutex(uint32_t ms)
{
    gpus_leave();
    machine_sleep(ms);
    gpus_enter();
}

/* nv_pci_remove */
static int unbind_gpu(uint32_t gpu)
{
    if (gpu == NO_GPU || !gpus_is_bound(gpu))
        return -ENODEV;
    int exclusion;
    while ((exclusion = usage_exclude(usage_of_node(gpu))) < 0) {
        if (machine_is_gone(gpus_machine()))
            return -ENODEV;
        sleep_without_mutex(UNBIND_POLL_MS);
    }
    pci_set_drained(gpu, false); /* first: an unbound GPU is never drained, even after a kill */
    int rc = set_driver(gpu, SIM_PCI_NONE);
    usage_release(exclusion);
    return rc;
}

static int bind_gpu(uint32_t gpu)
{
    if (gpu == NO_GPU)
        return -ENODEV;
    bool is_free = gpus_at(gpu)->vgpu.pci_driver == SIM_PCI_NONE;
    return is_free ? set_driver(gpu, SIM_PCI_NVIDIA) : -EBUSY;
}

static int reset_gpu(uint32_t gpu)
{
    sleep_without_mutex(gpus_state()->host.mig_switch_s * 1000U);
    gpus_leave();
    trace_hold_reset();
    gpus_enter();
    struct machine_edit edit = MACHINE_EDIT_INIT;
    int rc = gpus_begin_change(&edit, gpu);
    if (rc == 0)
        rc = sim_gpu_reset(edit.state, gpu, false);
    gpus_end_change(&edit, rc);
    return rc;
}

static ssize_t write_control_file(void *cookie, const char *bytes, size_t size)
{
    const char *path = cookie, *name = file_base_name(path);
    auto_free char *written = text_ndup(bytes, size);
    gpus_enter();
    bool resets = text_same(name, "reset");
    uint32_t gpu = resets ? gpu_with_file(path, name) : gpu_addressed(written);
    int rc;
    if (resets)
        rc = reset_gpu(gpu);
    else
        rc = text_same(name, "bind") ? bind_gpu(gpu) : unbind_gpu(gpu);
    trace_add("write", name, gpu, (uint32_t)-rc);
    gpus_leave();
    errno = -rc;
    return rc < 0 ? 0 : (ssize_t)size;
}

static int close_control_file(void *cookie)
{
    free(cookie);
    return 0;
}

bool pci_is_control_file(const char *path)
{
    uint32_t gpu = gpu_with_file(path, "reset");
    if (gpu != NO_GPU)
        return !gpus_has_fault(gpu, SIM_FAULT_PASSTHROUGH | SIM_FAULT_RESET_REQUIRED);
    return text_same(path, DRIVER "/bind") || text_same(path, DRIVER "/unbind");
}

FILE *pci_open_control_file(const char *path)
{
    if (!machine_is_writable(gpus_machine())) {
        errno = EACCES;
        return NULL;
    }
    cookie_io_functions_t functions = { .write = write_control_file, .close = close_control_file };
    return fopencookie(text_dup(path), "w", functions);
}

int pci_open_config(const char *path)
{
    uint32_t gpu = gpu_with_file(path, "config");
    if (gpu == NO_GPU)
        return -1;
    uint16_t words[PCI_CFG_SPACE_EXP_SIZE / 2] = {
        [PCI_VENDOR_ID / 2] = (uint16_t)gpus_model(gpu)->pci_device_id,
        [PCI_DEVICE_ID / 2] = (uint16_t)(gpus_model(gpu)->pci_device_id >> 16),
        [PCI_CLASS_DEVICE / 2] = CLASS_3D_CONTROLLER,
    };
    auto_close int fd = memfd_create("config", MFD_CLOEXEC);
    return pwrite(fd, words, sizeof words, 0) > 0 ? take_fd(fd) : -1;
}

const char *pci_driver_link(const char *path)
{
    uint32_t gpu = gpu_with_file(path, "driver");
    return gpu != NO_GPU && gpus_is_bound(gpu) ? DRIVER : NULL;
}
