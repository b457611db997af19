/* Rules about vGPU hosts and their guests. */
#include "base/cleanup.h"
#include "base/parse/pci_address.h"
#include "doctor/rules/rules.h"

#define FIRST_SRIOV_CC_MAJOR 8u /* from Ampere on, a vGPU needs a virtual function */
#define PCI_DISPLAY_CONTROLLER 3u
#define PCI_DRIVERS "/sys/bus/pci/drivers"
#define GUEST_LOG "sudo journalctl -u nvidia-gridd"

static const struct gpu *gpu_at(const struct facts *f, size_t i)
{
    return &f->inv.gpus[i].gpu;
}

static bool is_in_vgpu_pool(const struct facts *f, size_t i)
{
    const struct inventory_gpu *own = inventory_gpu_by_uuid(&f->managed, gpu_at(f, i)->uuid);
    return own && own->pool == POOL_VGPU;
}

static bool has_host_gpu(const struct facts *f)
{
    for (size_t i = 0; i < f->inv.gpu_count; i++)
        if (gpu_at(f, i)->vgpu)
            return true;
    return false;
}

/* Beside a GPU that hosts vGPUs, another one may simply not support them. */
static bool lacks_manager(const struct facts *f, size_t i)
{
    const struct gpu *c = gpu_at(f, i);
    bool intended = (f->vgpu.requested || f->vgpu.installed) && !has_host_gpu(f);
    return c->health == GPU_OK && !c->vgpu && !c->vgpu_guest && (intended || is_in_vgpu_pool(f, i));
}

static void no_manager(const struct facts *f, struct findings *ret)
{
    AUTO(gpu_selection) struct gpu_selection s = GPU_SELECTION_INIT;
    if (!gpu_selection_find(f, lacks_manager, &s))
        return;
    struct finding *x = finding_add(ret, "%s %s not under NVIDIA's vGPU manager", s.names.buf,
                                    ONE_OR_MORE(s.count, "is", "are"));
    if (f->vgpu.installed) {
        finding_why(x, "The manager is installed, but another driver is loaded, or it does not "
                       "support this GPU model.");
        finding_next(x, "sudo modprobe nvidia_vgpu_vfio");
        finding_next(x, "sudo journalctl -b -u nvidia-vgpud -u nvidia-vgpu-mgr");
        return;
    }
    finding_why(x, "The ordinary driver cannot create vGPUs. Replace it with the vGPU host driver "
                   "for KVM from NVIDIA's licensing portal, and reboot. This must then show Host "
                   "VGPU:");
    finding_next(x, "nvidia-smi -q -i %s | grep 'Virtualization Mode'", s.numbers.buf);
}

static void manager_stopped(const struct facts *f, struct findings *ret)
{
    if (!has_host_gpu(f) || !f->programs_known || f->contained != FACT_NO ||
        facts_is_running(f, "nvidia-vgpu-mgr"))
        return;
    struct finding *x = finding_add(ret, "nvidia-vgpu-mgr is not running");
    finding_why(x, "Without this service, no VM can start on a vGPU.");
    finding_next(x, "sudo systemctl enable --now nvidia-vgpu-mgr");
}

/* NVML does not list such a GPU. */
static void unbound(const struct facts *f, struct findings *ret)
{
    if (!f->vgpu.installed || !f->driver_queried || f->driver_code)
        return;
    for (const struct pci_device *d = f->devices; d < f->devices + f->device_count; d++) {
        bool stub = text_same(d->driver, "pci-pf-stub");
        bool is_gpu = d->pci_class >> 8 == PCI_DISPLAY_CONTROLLER;
        bool is_bound = (d->driver[0] && !stub) || pci_address_in(f->bound, d->bus_id);
        if (!is_gpu || is_bound || facts_is_switching(f, d->bus_id))
            continue;
        struct finding *x =
            finding_add(ret, "the GPU at %s is not bound to the nvidia driver", d->bus_id);
        finding_why(x, "sriov-manage leaves it so if it fails midway. Reboot, or bind it again:");
        if (stub)
            finding_next(x, "echo %s | sudo tee " PCI_DRIVERS "/pci-pf-stub/unbind", d->bus_id);
        finding_next(x, "echo %s | sudo tee " PCI_DRIVERS "/nvidia/bind", d->bus_id);
    }
}

static bool needs_vfs(const struct gpu *c)
{
    return c->gpu_model.cc_major >= FIRST_SRIOV_CC_MAJOR;
}

static bool lacks_sriov(const struct facts *f, size_t i)
{
    const struct gpu *c = gpu_at(f, i);
    return c->vgpu && needs_vfs(c) && c->vgpu->vfs_total == 0 && f->devices_known;
}

static void no_sriov(const struct facts *f, struct findings *ret)
{
    AUTO(gpu_selection) struct gpu_selection s = GPU_SELECTION_INIT;
    if (!gpu_selection_find(f, lacks_sriov, &s))
        return;
    struct finding *x = finding_add(ret, "SR-IOV is disabled for %s", s.names.buf);
    finding_why(x, "Each vGPU needs a virtual function, and the kernel offers none. Enable SR-IOV, "
                   "ARI and Above 4G Decoding in the firmware setup. A GPU with display outputs "
                   "must also be in its displayless mode.");
    finding_next(x, "sudo lspci -vv -d 10de: | grep -A9 SR-IOV");
}

/* In pool vgpu, divvyd enables them when it needs them. */
static bool has_disabled_vfs(const struct facts *f, size_t i)
{
    const struct vgpu_host *h = gpu_at(f, i)->vgpu;
    return h && h->vfs_total && !h->vfs_enabled && !facts_is_managed(f, gpu_at(f, i));
}

static void vfs_disabled(const struct facts *f, struct findings *ret)
{
    AUTO(gpu_selection) struct gpu_selection s = GPU_SELECTION_INIT;
    if (!gpu_selection_find(f, has_disabled_vfs, &s))
        return;
    struct finding *x =
        finding_add(ret, "the SR-IOV virtual functions of %s are disabled", s.names.buf);
    finding_why(
        x, "No vGPU can be created without them, and every reboot disables them. In pool "
           "vgpu, divvyd enables them for its own vGPUs, or when you run divvy vgpu enable GPU.");
    if (f->daemon == FACT_YES)
        finding_next(x, "sudo divvy pool gpu%u vgpu", gpu_at(f, s.first)->ordinal);
    else
        finding_next(x, "sudo /usr/lib/nvidia/sriov-manage -e ALL");
}

static bool needs_iommu(const struct facts *f, size_t i)
{
    return needs_vfs(gpu_at(f, i)) && (gpu_at(f, i)->vgpu || lacks_manager(f, i));
}

static void no_iommu(const struct facts *f, struct findings *ret)
{
    AUTO(gpu_selection) struct gpu_selection s = GPU_SELECTION_INIT;
    if (f->vgpu.iommu != FACT_NO || !gpu_selection_find(f, needs_iommu, &s))
        return;
    struct finding *x =
        finding_add(ret, "the IOMMU is disabled, so no VM can use a vGPU of %s", s.names.buf);
    finding_why(x, "Enable VT-d or AMD-Vi in the firmware setup. With an Intel CPU, also add "
                   "intel_iommu=on to the kernel's command line. Then reboot, and check:");
    finding_next(x, "ls /sys/class/iommu");
}

static void not_restored(const struct facts *f, struct findings *ret)
{
    for (size_t i = 0; i < f->managed.gpu_count; i++) {
        const struct gpu *c = &f->managed.gpus[i].gpu;
        if (!c->vgpu || !c->vgpu->missing || !c->vgpu->restore_error[0])
            continue;
        struct finding *x = finding_add(ret, "gpu%u lacks %u of its persistent vGPUs", c->ordinal,
                                        c->vgpu->missing);
        finding_why(x, "Their VMs cannot start. The last attempt to restore them failed: %s.",
                    c->vgpu->restore_error);
        finding_next(x, "divvy vgpu");
    }
}

static void explain_license(struct finding *x)
{
    finding_why(x, "The driver slows an unlicensed vGPU down after a grace period. The guest gets "
                   "its license through nvidia-gridd, which needs a token in "
                   "/etc/nvidia/ClientConfigToken, a correct clock and a route to the license "
                   "server.");
}

static void vm_unlicensed(const struct facts *f, struct findings *ret)
{
    AUTO(text) struct text names = TEXT_INIT;
    size_t count = 0;
    for (size_t i = 0; i < f->inv.gpu_count; i++) {
        const struct vgpu_host *h = gpu_at(f, i)->vgpu;
        for (size_t k = 0; h && k < h->count; k++) {
            const struct vgpu *v = &h->vgpus[k];
            if (v->active && vgpu_license_is_missing(v->license))
                text_addf(&names, "%s%s (gpu%u)", count++ ? ", " : "",
                          vgpu_vm_label(v)[0] ? vgpu_vm_label(v) : vgpu_id(v),
                          gpu_at(f, i)->ordinal);
        }
    }
    if (!count)
        return;
    struct finding *x = finding_add(ret, "%s no vGPU license: %s",
                                    ONE_OR_MORE(count, "a VM has", "VMs have"), names.buf);
    explain_license(x);
    finding_why(x, "Run this inside the VM:");
    finding_next(x, GUEST_LOG);
}

static bool is_unlicensed(const struct facts *f, size_t i)
{
    return vgpu_license_is_missing(gpu_at(f, i)->guest_license);
}

static void guest_unlicensed(const struct facts *f, struct findings *ret)
{
    AUTO(gpu_selection) struct gpu_selection s = GPU_SELECTION_INIT;
    if (!gpu_selection_find(f, is_unlicensed, &s))
        return;
    struct finding *x = finding_add(ret, "%s %s without a license", s.names.buf,
                                    ONE_OR_MORE(s.count, "is a vGPU", "are vGPUs"));
    explain_license(x);
    finding_next(x, GUEST_LOG);
    finding_next(x, "sudo systemctl restart nvidia-gridd");
}

const struct rule vgpu_rules[] = {
    { "vgpu-no-manager", SEVERITY_TROUBLE, no_manager },
    { "vgpu-manager-stopped", SEVERITY_TROUBLE, manager_stopped },
    { "vgpu-unbound", SEVERITY_TROUBLE, unbound },
    { "vgpu-no-sriov", SEVERITY_TROUBLE, no_sriov },
    { "vgpu-no-iommu", SEVERITY_TROUBLE, no_iommu },
    { "vgpu-vfs-disabled", SEVERITY_NOTE, vfs_disabled },
    { "vgpu-not-restored", SEVERITY_TROUBLE, not_restored },
    { "vgpu-vm-unlicensed", SEVERITY_TROUBLE, vm_unlicensed },
    { "vgpu-unlicensed", SEVERITY_TROUBLE, guest_unlicensed },
    { NULL },
};
