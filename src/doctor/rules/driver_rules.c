/* Rules about the driver: it must be installed, start, and report every GPU. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/macros.h"
#include "doctor/rules/rules.h"

#define LOG "sudo dmesg | grep -iE 'nvrm|xid' | tail"

/* 0 if the driver works, or was not queried. */
static int driver_error(const struct facts *f)
{
    return f->driver_queried ? f->driver_code : 0;
}

/* True if the driver was queried and failed with `code`, and the library path is not why. */
static bool failed(const struct facts *f, int code)
{
    return driver_error(f) == code && !f->driver_directory[0];
}

/* True if the PCI bus has an NVIDIA GPU, or could not be read. */
static bool has_gpu(const struct facts *f)
{
    return !f->devices_known || facts_count_pci_gpus(f, NULL);
}

static void library_path(const struct facts *f, struct findings *ret)
{
    if (!f->driver_directory[0])
        return;
    struct finding *x = finding_add(ret, "the NVIDIA driver is not on the library path");
    finding_why(x, "Its libraries are in %s, which this shell does not search.",
                f->driver_directory);
    finding_next(x, "export LD_LIBRARY_PATH=%s${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}",
                 f->driver_directory);
}

static void no_gpu(const struct facts *f, struct findings *ret)
{
    if (!driver_error(f) || has_gpu(f) || f->driver_directory[0])
        return;
    struct finding *x = finding_add(ret, "Linux sees no NVIDIA GPU on this machine");
    finding_why(x, "In a virtual machine, the host must pass a GPU through. On a physical machine, "
                   "the GPU has no power, is badly seated, or is disabled in the firmware.");
    finding_next(x, "lspci -d 10de:");
}

static void passed_through(const struct facts *f, struct findings *ret)
{
    size_t away = facts_count_pci_gpus(f, "vfio-pci");
    if (!f->driver_queried || !f->driver_code || !away || away != facts_count_pci_gpus(f, NULL))
        return;
    struct finding *x = finding_add(ret, "all NVIDIA GPUs are reserved for virtual machines");
    finding_why(x, "They are bound to the kernel driver vfio-pci, so programs on this machine "
                   "cannot use them.");
    finding_next(x, "lspci -nnk -d 10de:");
}

static bool all_passed_through(const struct facts *f)
{
    return facts_count_pci_gpus(f, "vfio-pci") &&
           facts_count_pci_gpus(f, "vfio-pci") == facts_count_pci_gpus(f, NULL);
}

/* A container has only the driver files that its runtime mounts, and cannot load modules. */
static void container_without_gpu(const struct facts *f, struct findings *ret)
{
    if (f->contained != FACT_YES || !has_gpu(f) || !(failed(f, -ENOENT) || failed(f, -ENODEV)))
        return;
    struct finding *x = finding_add(ret, "this container has no GPU");
    finding_why(x, "Start it on the host with one of these options:");
    finding_next(x, "docker run --gpus all …");
    finding_next(x, "podman run --device nvidia.com/gpu=all …");
}

static void no_driver(const struct facts *f, struct findings *ret)
{
    if (!failed(f, -ENOENT) || !has_gpu(f) || all_passed_through(f) || f->contained == FACT_YES)
        return;
    struct finding *x = finding_add(ret, "the NVIDIA driver is not installed");
    finding_why(x, "There is no libnvidia-ml.so.1.");
    if (facts_installed(f, "ubuntu-drivers"))
        finding_next(x, "sudo ubuntu-drivers install");
    else if (facts_installed(f, "apt"))
        finding_next(x, "sudo apt install nvidia-driver");
    else if (facts_installed(f, "dnf"))
        finding_next(x, "sudo dnf install cuda-drivers");
}

static void nouveau(const struct facts *f, struct findings *ret)
{
    if (!driver_error(f) || driver_error(f) == -ENOENT || !facts_count_pci_gpus(f, "nouveau"))
        return;
    struct finding *x =
        finding_add(ret, "the GPU is bound to nouveau, so NVIDIA's driver cannot use it");
    finding_why(x, "Linux loads nouveau at boot unless it is blacklisted.");
    finding_next(x, "echo blacklist nouveau | sudo tee /etc/modprobe.d/no-nouveau.conf");
    finding_next(x,
                 facts_installed(f, "dracut") ? "sudo dracut --force" : "sudo update-initramfs -u");
    finding_next(x, "sudo reboot");
}

/* True if the kernel module is not loaded, and no earlier rule explains why. */
static bool lacks_module(const struct facts *f)
{
    return failed(f, -ENODEV) && has_gpu(f) && !all_passed_through(f) &&
           !facts_count_pci_gpus(f, "nouveau") && f->contained != FACT_YES && !f->module[0];
}

static void module_not_built(const struct facts *f, struct findings *ret)
{
    if (!lacks_module(f) || f->module_built != FACT_NO)
        return;
    struct finding *x = finding_add(ret, "the running kernel %s has no NVIDIA module", f->kernel);
    finding_why(x, "After a kernel update the module has to be built again, which needs the "
                   "headers of the new kernel.");
    if (facts_installed(f, "apt"))
        finding_next(x, "sudo apt install linux-headers-%s", f->kernel);
    else if (facts_installed(f, "dnf"))
        finding_next(x, "sudo dnf install kernel-devel-%s", f->kernel);
    finding_next(x, "sudo dkms autoinstall -k %s", f->kernel);
    finding_next(x, "sudo modprobe nvidia");
}

static void module_not_loaded(const struct facts *f, struct findings *ret)
{
    if (!lacks_module(f) || f->module_built == FACT_NO)
        return;
    struct finding *x = finding_add(ret, "the NVIDIA kernel module is not loaded");
    if (f->secure_boot == FACT_YES)
        finding_why(x, "Secure Boot is on: the kernel refuses a module that is not signed with a "
                       "key that this machine knows ('Key was rejected by service').");
    finding_next(x, "sudo modprobe nvidia");
    if (f->secure_boot == FACT_YES)
        finding_next(x, "mokutil --list-enrolled | grep Subject:");
}

/* The module is loaded but cannot be reached. */
static void no_device_files(const struct facts *f, struct findings *ret)
{
    if (!failed(f, -ENODEV) || !f->module[0] || f->contained != FACT_NO || f->ctl_mode)
        return;
    struct finding *x = finding_add(ret, "the driver is loaded, but its device files are missing");
    finding_why(x, "There is no /dev/nvidiactl. To create the device files:");
    finding_next(x, "sudo nvidia-modprobe -c 0 -u");
}

static void version_mismatch(const struct facts *f, struct findings *ret)
{
    if (!failed(f, -EPROTO))
        return;
    struct finding *x = finding_add(
        ret, "GPU programs cannot start: the driver's module and library versions differ");
    if (f->module[0] && f->library[0] && strcmp(f->module, f->library) != 0)
        finding_why(x, "The loaded module is %s, the library %s.", f->module, f->library);
    finding_why(x, "%s",
                f->contained == FACT_YES
                    ? "This container has the libraries of an older driver; restart it "
                      "on the host."
                    : "The driver was updated, and the old module stays loaded until "
                      "the next boot.");
    if (f->contained != FACT_YES)
        finding_next_reboot(f, x);
}

static void stub_library(const struct facts *f, struct findings *ret)
{
    if (!failed(f, -ELIBBAD))
        return;
    const char *path = f->session.library_path;
    struct finding *x =
        finding_add(ret, "programs find a libnvidia-ml.so.1 that is not the driver's");
    if (path && strstr(path, "stubs")) {
        finding_why(x, "LD_LIBRARY_PATH includes the CUDA toolkit's 'stubs' directory. Its files "
                       "are for linking programs, not for running them.");
        finding_next(x, "unset LD_LIBRARY_PATH");
    } else {
        finding_why(x, "%s.", f->driver_error_text);
        finding_next(x, "ldconfig -p | grep libnvidia-ml");
    }
}

static void driver_closed(const struct facts *f, struct findings *ret)
{
    if (!failed(f, -EACCES))
        return;
    struct finding *x = finding_add(ret, "you may not open the NVIDIA driver (/dev/nvidiactl)");
    if (f->ctl_mode && !(f->ctl_mode & 06) && f->ctl_group[0]) {
        finding_why(x, "Only root and the group %s have access. Log in again after this change.",
                    f->ctl_group);
        finding_next(x, "sudo usermod -aG %s \"$USER\"", f->ctl_group);
    } else if (f->daemon == FACT_YES) {
        finding_why(x, "On this machine only jobs can open GPUs, each the ones allocated to it.");
        finding_next(x, "divvy run --gpus 1 -- nvidia-smi -L");
    } else if (f->ctl_mode) {
        finding_why(x, "Its permissions allow it, so a device cgroup blocks this session, as in "
                       "Slurm or a container.");
        finding_next(x, "cat /proc/self/cgroup");
    }
}

static void driver_hangs(const struct facts *f, struct findings *ret)
{
    if (!failed(f, -ETIMEDOUT))
        return;
    struct finding *x = finding_add(ret, "the NVIDIA driver does not respond");
    finding_why(x,
                "A call had not returned after %" PRId64
                " s. Without persistence mode a healthy driver can be that slow to start. Reboot "
                "only if it also hangs with nvidia-persistenced running.",
                f->patience_us / CLOCK_SECOND);
    if (!facts_is_running(f, "nvidia-persiste"))
        finding_next(x, "sudo systemctl start nvidia-persistenced");
    finding_next(x, LOG);
    finding_next(x, "sudo reboot");
}

/* True if the driver reports "not loaded" although its module and device files exist. */
static bool reports_not_loaded(const struct facts *f)
{
    return failed(f, -ENODEV) && has_gpu(f) && !all_passed_through(f) &&
           !facts_count_pci_gpus(f, "nouveau") && f->module[0] && f->contained != FACT_YES &&
           (f->ctl_mode || f->contained == FACT_UNKNOWN);
}

static void driver_fails(const struct facts *f, struct findings *ret)
{
    if (!failed(f, -EIO) && !reports_not_loaded(f))
        return;
    struct finding *x = finding_add(ret, "the NVIDIA driver does not start");
    if (f->driver_error_text[0])
        finding_why(x, "%s.", f->driver_error_text);
    finding_next(x, LOG);
}

static void nodes_missing(const struct facts *f, struct findings *ret)
{
    if (!f->missing_nodes || facts_installed(f, "nvidia-modprobe"))
        return; /* it creates them on demand */
    size_t n = 0;
    while (f->missing_nodes[n])
        n++;
    struct finding *x = finding_add(ret, "%s%s", f->missing_nodes[0],
                                    n > 1 ? " and other device files are missing" : " is missing");
    finding_why(x, "CUDA then fails with 'no CUDA-capable device is detected'. nvidia-modprobe "
                   "creates these files on demand, but is not installed.");
    if (facts_installed(f, "apt"))
        finding_next(x, "sudo apt install nvidia-modprobe");
    else if (facts_installed(f, "dnf"))
        finding_next(x, "sudo dnf install nvidia-modprobe");
}

/* "0000:07:00.0" is "00000000:07:00.0" for NVML. */
static bool is_shown(const struct facts *f, const char *bus_id)
{
    for (size_t i = 0; i < f->inv.gpu_count; i++) {
        const char *own = f->inv.gpus[i].gpu.bus_id;
        size_t more = strlen(own) > strlen(bus_id) ? strlen(own) - strlen(bus_id) : 0;
        if (!own[0] || strcasecmp(own + more, bus_id) == 0)
            return true; /* a GPU without an address could be this one */
    }
    return false;
}

static void gpu_not_shown(const struct facts *f, struct findings *ret)
{
    AUTO(text) struct text t = TEXT_INIT;
    size_t count = 0;
    if (!f->driver_queried || f->driver_code || f->contained != FACT_NO || !f->root)
        return;
    for (size_t i = 0; f->bound && f->bound[i]; i++)
        if (!is_shown(f, f->bound[i]))
            text_addf(&t, "%s%s", count++ ? ", " : "", f->bound[i]);
    if (!count)
        return;
    struct finding *x =
        finding_add(ret, "the driver has %s at %s and does not show %s",
                    ONE_OR_MORE(count, "a GPU", "GPUs"), t.buf, ONE_OR_MORE(count, "it", "them"));
    finding_why(x, "It could not initialize %s; the kernel log has the reason.",
                ONE_OR_MORE(count, "it", "them"));
    finding_next(x, LOG);
}

static void gpu_unbound(const struct facts *f, struct findings *ret)
{
    for (const struct pci_device *d = f->devices; d < f->devices + f->device_count; d++) {
        if (f->vgpu.installed || !facts_is_unbound(f, d->bus_id)) /* vGPU hosts have their rule */
            continue;
        struct finding *x =
            finding_add(ret, "the GPU at %s is not bound to the nvidia driver", d->bus_id);
        finding_why(x, "A program that is killed while it changes the MIG mode or resets the GPU "
                       "leaves it so. Reboot, or bind it again:");
        finding_next(x, "echo %s | sudo tee /sys/bus/pci/drivers/nvidia/bind", d->bus_id);
    }
}

/* Old mainboards also have NVIDIA bridges, so a GPU that supports NVSwitch is required too. */
static bool has_switches(const struct facts *f)
{
    bool bridge = false, gpu = false;
    for (size_t i = 0; i < f->device_count; i++)
        bridge = bridge || f->devices[i].pci_class == 0x0680;
    for (size_t i = 0; i < f->inv.gpu_count; i++)
        gpu = gpu || f->inv.gpus[i].gpu.mig_capable ||
              strstr(f->inv.gpus[i].gpu.gpu_model.name, "V100");
    return bridge && gpu;
}

static void fabric_manager(const struct facts *f, struct findings *ret)
{
    if (!has_switches(f) || !f->driver_queried || f->driver_code || f->contained != FACT_NO ||
        !f->programs_known || facts_is_running(f, "nv-fabricmanage"))
        return;
    struct finding *x = finding_add(ret, "the fabric manager is not running");
    finding_why(x,
                "The GPUs are connected by NVSwitches. Until it has configured them, CUDA fails "
                "with 'system not yet initialized' (802). Its version must match the driver's, %s.",
                f->inv.driver_version);
    finding_next(x, "sudo systemctl enable --now nvidia-fabricmanager");
}

/* Each major CUDA version requires a minimum driver branch. */
static void cuda_too_new(const struct facts *f, struct findings *ret)
{
    static const struct {
        unsigned cuda, branch;
    } needs[] = { { 13, 580 }, { 12, 525 }, { 11, 450 } };
    unsigned have = f->driver_queried && !f->driver_code ? facts_driver_branch(f) : 0;
    unsigned cuda = (unsigned)strtoul(f->cuda, NULL, 10);
    for (size_t i = 0; have && i < ARRAY_LEN(needs); i++) {
        if (needs[i].cuda != cuda || have >= needs[i].branch)
            continue;
        struct finding *x = finding_add(ret, "CUDA %s in /usr/local/cuda is too new for driver %s",
                                        f->cuda, f->inv.driver_version);
        finding_why(x,
                    "CUDA %u needs driver %u or later; programs that are built with it say "
                    "'CUDA driver version is insufficient for CUDA runtime version'.",
                    cuda, needs[i].branch);
        finding_next(x, "ls -d /usr/local/cuda-*");
    }
}

const struct rule driver_rules[] = {
    { "library-path", SEVERITY_BROKEN, library_path },
    { "no-card", SEVERITY_BROKEN, no_gpu },
    { "passed-through", SEVERITY_BROKEN, passed_through },
    { "container-without-gpu", SEVERITY_BROKEN, container_without_gpu },
    { "no-driver", SEVERITY_BROKEN, no_driver },
    { "nouveau", SEVERITY_BROKEN, nouveau },
    { "module-not-built", SEVERITY_BROKEN, module_not_built },
    { "module-not-loaded", SEVERITY_BROKEN, module_not_loaded },
    { "no-device-files", SEVERITY_BROKEN, no_device_files },
    { "version-mismatch", SEVERITY_BROKEN, version_mismatch },
    { "stub-library", SEVERITY_BROKEN, stub_library },
    { "driver-closed", SEVERITY_BROKEN, driver_closed },
    { "driver-hangs", SEVERITY_BROKEN, driver_hangs },
    { "driver-fails", SEVERITY_BROKEN, driver_fails },
    { "fabric-manager", SEVERITY_BROKEN, fabric_manager },
    { "nodes-missing", SEVERITY_TROUBLE, nodes_missing },
    { "card-unbound", SEVERITY_TROUBLE, gpu_unbound },
    { "card-not-shown", SEVERITY_TROUBLE, gpu_not_shown },
    { "cuda-too-new", SEVERITY_NOTE, cuda_too_new },
    { NULL },
};
