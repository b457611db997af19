#include "sim/vgpu/sysfs_tree.h"

#include "base/cleanup.h"
#include "base/macros.h"

#define DEVICES "sys/bus/pci/devices"
#define GROUPS "sys/kernel/iommu_groups"
#define PCI_DRIVERS "sys/bus/pci/drivers"
#define PCI_DRIVER PCI_DRIVERS "/nvidia"
#define MDEV_DRIVER "sys/bus/mdev/drivers/nvidia-vgpu-vfio"

/* IOMMU group numbers: 64 per GPU for its functions, and then one per mdev slot. */
#define GROUPS_PER_GPU 64U
#define FIRST_MDEV_GROUP (GROUPS_PER_GPU * SIM_GPUS_MAX)
#define FIRST_VM_PID 4190000

struct gpu_tree {
    struct file_list *list;
    const struct sim_state *st;
    const struct sim_gpu_model *model;
    uint32_t gpu;
    uint32_t available[SIM_VGPU_TYPES_MAX];
};

static char *device_dir(const struct gpu_tree *t, uint32_t vf)
{
    char address[SIM_PCI_ADDRESS_SIZE];
    sim_vgpu_address(&t->st->gpus[t->gpu], vf, address);
    return text_fmt(DEVICES "/%s", address);
}

static const char *address_of(const char *device_dir)
{
    return device_dir + sizeof DEVICES;
}

static void add_iommu_group(const struct gpu_tree *t, const char *dir, uint32_t number)
{
    auto_free char *group = text_fmt(GROUPS "/%u", number);
    if (t->st->host.no_iommu)
        return;
    file_list_add_directory(t->list, GROUPS, group + sizeof GROUPS);
    file_list_add_link(t->list, dir, "iommu_group", group);
}

static void add_optional_number(struct file_list *l, const char *dir, const char *name, uint32_t n)
{
    if (n == SIM_NO_INSTANCE)
        file_list_add(l, dir, name, "Not Applicable\n");
    else
        file_list_add(l, dir, name, "%u\n", n);
}

static void add_location(struct file_list *l, const char *dir, const struct sim_vgpu *v)
{
    add_optional_number(l, dir, "nvidia/placement_id", v ? v->placement : SIM_NO_INSTANCE);
    if (v)
        add_optional_number(l, dir, "nvidia/gpu_instance_id", v->gi);
    else
        file_list_add(l, dir, "nvidia/gpu_instance_id", "%s", "")->kind = LISTED_UNREADABLE;
}

static void add_vendor_vfio(const struct gpu_tree *t, const char *dir, uint32_t vf)
{
    const struct sim_vgpu_type *types = t->model->vgpu.types;
    const struct sim_vgpu *v = sim_vgpu_on_vf(t->st, t->gpu, vf);
    AUTO(text) struct text lines = TEXT_INIT;
    for (uint32_t i = 0; !v && i < t->model->vgpu.type_count; i++)
        if (t->available[i])
            text_addf(&lines, "%-5u : %s\n", types[i].id, types[i].name);
    file_list_add(t->list, dir, "nvidia/creatable_vgpu_types", "ID    : vGPU Name\n%s", lines.buf);
    add_location(t->list, dir, v);
    struct listed_file *f =
        file_list_add(t->list, dir, "nvidia/current_vgpu_type", "%u\n", v ? types[v->type].id : 0);
    f->control = (struct control){ CONTROL_VGPU_TYPE, .guarded = true, .gpu = t->gpu, .vf = vf };
    f->announces = true;
}

static char *type_dir(const char *parent, const struct sim_vgpu_type *type)
{
    return text_fmt("%s/mdev_supported_types/nvidia-%u", parent, type->id);
}

static void add_mdev_type(const struct gpu_tree *t, const char *parent, uint32_t vf,
                          const struct sim_vgpu_type *type, uint32_t available)
{
    auto_free char *dir = type_dir(parent, type);
    file_list_add(t->list, dir, "name", "%s\n", type->name);
    file_list_add(t->list, dir, "device_api", "vfio-pci\n");
    file_list_add(t->list, dir, "available_instances", "%u\n", available);
    file_list_add(t->list, dir, "description",
                  "num_heads=%u, frl_config=%u, framebuffer=%uM, max_resolution=%ux%u, "
                  "max_instance=%u\n",
                  type->heads, type->fps, type->memory_mib, type->width, type->height,
                  type->max_instances);
    file_list_add_directory(t->list, dir, "devices");
    /* A VF takes only one mdev, so its many types need no guard against quick writes. */
    file_list_add(t->list, dir, "create", "%s", "")->control =
        (struct control){ CONTROL_MDEV_CREATE, .guarded = vf == SIM_NO_VF, .gpu = t->gpu, .vf = vf,
                          .id = type->id };
}

static void add_mdev_parent(const struct gpu_tree *t, const char *dir, uint32_t vf)
{
    uint32_t limit = vf == SIM_NO_VF ? UINT32_MAX : !sim_vgpu_on_vf(t->st, t->gpu, vf);
    for (uint32_t i = 0; i < t->model->vgpu.type_count; i++)
        add_mdev_type(t, dir, vf, &t->model->vgpu.types[i],
                      t->available[i] < limit ? t->available[i] : limit);
    file_list_add_link(t->list, "sys/class/mdev_bus", address_of(dir), dir)->announces = true;
}

static void add_mdev(const struct gpu_tree *t, const struct sim_vgpu *v)
{
    auto_free char *parent = device_dir(t, v->vf);
    auto_free char *type = type_dir(parent, &t->model->vgpu.types[v->type]);
    auto_free char *devices = text_fmt("%s/devices", type);
    auto_free char *dir = text_fmt("%s/%s", parent, v->uuid);
    file_list_add_directory(t->list, parent, v->uuid);
    file_list_add_link(t->list, dir, "mdev_type", type);
    file_list_add_link(t->list, dir, "driver", MDEV_DRIVER);
    add_iommu_group(t, dir, FIRST_MDEV_GROUP + (uint32_t)(v - t->st->vgpus));
    add_location(t->list, dir, v);
    file_list_add(t->list, dir, "nvidia/vm_name", "%s\n", v->vm.name);
    file_list_add(t->list, dir, "remove", "%s", "")->control =
        (struct control){ CONTROL_MDEV_REMOVE, .gpu = t->gpu, .vf = v->vf, .id = v->id };
    file_list_add_link(t->list, devices, v->uuid, dir);
    file_list_add_link(t->list, "sys/bus/mdev/devices", v->uuid, dir)->announces = true;
}

static void add_vf(const struct gpu_tree *t, const char *gpu_dir, uint32_t vf)
{
    auto_free char *dir = device_dir(t, vf);
    auto_free char *link = text_fmt("virtfn%u", vf);
    file_list_add_directory(t->list, DEVICES, address_of(dir));
    file_list_add(t->list, dir, "vendor", "0x%04x\n", t->model->pci_device_id & 0xffff);
    file_list_add(t->list, dir, "device", "0x%04x\n", t->model->pci_device_id >> 16);
    file_list_add(t->list, dir, "class", "0x030200\n");
    file_list_add_link(t->list, dir, "physfn", gpu_dir);
    file_list_add_link(t->list, dir, "driver", PCI_DRIVER);
    add_iommu_group(t, dir, t->gpu * GROUPS_PER_GPU + 1 + vf);
    if (sim_vgpu_uses_mdev(t->st->host.vgpu, t->model))
        add_mdev_parent(t, dir, vf);
    else
        add_vendor_vfio(t, dir, vf);
    file_list_add_link(t->list, gpu_dir, link, dir)->announces = true;
}

static void add_driver(const struct gpu_tree *t, const char *dir)
{
    enum sim_pci_driver d = t->st->gpus[t->gpu].vgpu.pci_driver;
    auto_free char *target = text_fmt(PCI_DRIVERS "/%s", sim_pci_driver_name(d));
    if (d != SIM_PCI_NONE)
        file_list_add_link(t->list, dir, "driver", target);
}

static void add_bind_files(struct file_list *l, const struct sim_state *st)
{
    bool needed = false;
    for (uint32_t i = 0; i < st->gpu_count; i++)
        needed = needed || st->gpus[i].vgpu.pci_driver != SIM_PCI_NVIDIA;
    if (!needed)
        return;
    file_list_add(l, PCI_DRIVER, "bind", "%s", "")->control =
        (struct control){ CONTROL_BIND, .guarded = true };
    file_list_add(l, PCI_DRIVERS "/pci-pf-stub", "unbind", "%s", "")->control =
        (struct control){ CONTROL_UNBIND, .guarded = true };
}

static void add_gpu(struct gpu_tree *t)
{
    const struct sim_vgpu_support *support = &t->model->vgpu;
    auto_free char *dir = device_dir(t, SIM_NO_VF);
    uint32_t vfs = t->st->gpus[t->gpu].vgpu.vfs_enabled ? support->vfs : 0;
    for (uint32_t i = 0; i < support->type_count; i++)
        t->available[i] = sim_vgpu_available(t->st, t->model, t->gpu, &support->types[i]);
    add_driver(t, dir);
    add_iommu_group(t, dir, t->gpu * GROUPS_PER_GPU);
    if (support->vfs == 0 && support->type_count && !t->st->gpus[t->gpu].vgpu.pci_driver)
        add_mdev_parent(t, dir, SIM_NO_VF);
    if (support->vfs && !t->st->host.no_sriov) {
        file_list_add(t->list, dir, "sriov_totalvfs", "%u\n", support->vfs);
        file_list_add(t->list, dir, "sriov_numvfs", "%u\n", vfs)->announces = true;
    }
    for (uint32_t vf = 0; vf < vfs; vf++)
        add_vf(t, dir, vf);
    for (const struct sim_vgpu *v = t->st->vgpus; v < t->st->vgpus + SIM_VGPUS_MAX; v++)
        if (v->uuid[0] && v->gpu == t->gpu)
            add_mdev(t, v);
}

static void add_device_option(struct text *words, const struct sim_state *st,
                              const struct sim_vgpu *v)
{
    char address[SIM_PCI_ADDRESS_SIZE];
    sim_vgpu_address(&st->gpus[v->gpu], v->vf, address);
    text_add(words, "-device\n{\"driver\":\"vfio-pci\",");
    if (v->uuid[0])
        text_addf(words, "\"sysfsdev\":\"/sys/bus/mdev/devices/%s\"", v->uuid);
    else
        text_addf(words, "\"host\":\"%s\"", address);
    text_addf(words, ",\"id\":\"hostdev%td\"}\n", v - st->vgpus);
}

/* QEMU's command line, as libvirt writes it. A VM with several vGPUs is listed with its first. */
static void add_vm(struct file_list *l, const struct sim_state *st, const struct sim_vgpu *first)
{
    AUTO(text) struct text devices = TEXT_INIT;
    for (const struct sim_vgpu *v = st->vgpus; v < st->vgpus + SIM_VGPUS_MAX; v++) {
        if (!text_same(v->vm.name, first->vm.name))
            continue;
        if (v < first)
            return;
        add_device_option(&devices, st, v);
    }
    auto_free char *dir = text_fmt("proc/%td", FIRST_VM_PID + (first - st->vgpus));
    file_list_add_directory(l, "proc", dir + sizeof "proc");
    file_list_add(l, dir, "comm", "qemu-system-x86\n");
    file_list_add(l, dir, "cmdline",
                  "/usr/bin/qemu-system-x86_64\n-name\nguest=%s,debug-threads=on\n-uuid\n%s\n%s",
                  first->vm.name, first->vm.uuid, devices.buf)
        ->kind = LISTED_WORDS;
}

void sysfs_tree_list(const struct sim_state *st, const struct sim_gpu_model *gpu_models,
                     struct file_list *ret)
{
    static const char *const fixed[] = { "module/nvidia_vgpu_vfio",
                                         "class/iommu",
                                         "class/mdev_bus",
                                         "kernel/iommu_groups",
                                         "bus/pci/drivers/nvidia",
                                         "bus/pci/drivers/pci-pf-stub",
                                         "bus/pci/drivers/vfio-pci",
                                         "bus/mdev/devices",
                                         "bus/mdev/drivers/nvidia-vgpu-vfio" };
    for (size_t i = 0; i < ARRAY_LEN(fixed); i++)
        file_list_add_directory(ret, "sys", fixed[i]);
    add_bind_files(ret, st);
    if (!st->host.no_iommu)
        file_list_add_directory(ret, "sys/class/iommu", "dmar0");
    for (uint32_t i = 0; i < st->gpu_count; i++)
        add_gpu(&(struct gpu_tree){ ret, st, &gpu_models[st->gpus[i].gpu_model], .gpu = i });
    for (const struct sim_vgpu *v = st->vgpus; v < st->vgpus + SIM_VGPUS_MAX; v++)
        if (v->vm.name[0])
            add_vm(ret, st, v);
}
