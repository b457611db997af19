/* The subcommand vm, and the vGPU part of status. */
#include <string.h>
#include <strings.h>

#include "base/macros.h"
#include "host/nvml/vgpu.h"
#include "sim/command/command.h"
#include "sim/driver_root.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-"

DEFINE_AUTO_PTR(struct machine, machine_close);

static const char *const license_words[] = {
    [NVML_GRID_LICENSE_STATE_UNKNOWN] = "unknown",
    [NVML_GRID_LICENSE_STATE_UNINITIALIZED] = "uninitialized",
    [NVML_GRID_LICENSE_STATE_UNLICENSED_UNRESTRICTED] = "unrestricted",
    [NVML_GRID_LICENSE_STATE_UNLICENSED_RESTRICTED] = "restricted",
    [NVML_GRID_LICENSE_STATE_UNLICENSED] = "unlicensed",
    [NVML_GRID_LICENSE_STATE_LICENSED] = "licensed",
};

static const char *const policy_words[] = {
    [NVML_VGPU_SCHEDULER_POLICY_UNKNOWN] = "best-effort",
    [NVML_VGPU_SCHEDULER_POLICY_BEST_EFFORT] = "best-effort",
    [NVML_VGPU_SCHEDULER_POLICY_EQUAL_SHARE] = "equal-share",
    [NVML_VGPU_SCHEDULER_POLICY_FIXED_SHARE] = "fixed-share",
};

static const struct sim_vgpu_type *type_of(const struct machine *m, const struct sim_state *st,
                                           const struct sim_vgpu *v)
{
    return &machine_gpu_models(m)[st->gpus[v->gpu].gpu_model].vgpu.types[v->type];
}

static int set_license(struct sim_vm *vm, const char *word, struct err *e)
{
    for (uint32_t i = 0; i < ARRAY_LEN(license_words); i++) {
        if (text_same(word, license_words[i])) {
            vm->license = i;
            return 0;
        }
    }
    return err_set(e, -EINVAL,
                   "'%.32s' is not a license state; use licensed, unlicensed, restricted, "
                   "unrestricted, uninitialized or unknown",
                   word);
}

static int set_number(uint32_t *ret, const char *word, uint32_t max, const char *what,
                      struct err *e)
{
    uint64_t n;
    int rc = text_parse_u64(word, 0, max, what, &n, e);
    if (rc >= 0)
        *ret = (uint32_t)n;
    return rc;
}

static int set_key(struct sim_vm *vm, const struct sim_vgpu_type *t, const char *word,
                   struct err *e)
{
    const char *value = word + strcspn(word, "=") + (strchr(word, '=') != NULL);
    if (text_starts(word, "license="))
        return set_license(vm, value, e);
    if (text_starts(word, "memory="))
        return set_number(&vm->memory_mib, value, t->memory_mib, "memory", e);
    if (text_starts(word, "load="))
        return set_number(&vm->load_percent, value, 100, "load", e);
    if (!text_starts(word, "uuid="))
        return err_set(e, -EINVAL,
                       "'%.64s' is not license=STATE, memory=MIB, load=PERCENT or uuid=UUID", word);
    return uuid_normalize(value, vm->uuid) ? 0
                                           : err_set(e, -EINVAL, "'%.64s' is not a UUID", value);
}

static int set_keys(struct machine_edit *edit, struct sim_vgpu *v, const struct call *c,
                    size_t first, struct err *e)
{
    int rc = 0;
    for (size_t i = first; i < c->count && rc >= 0; i++)
        rc = set_key(&v->vm, type_of(edit->machine, edit->state, v), c->words[i], e);
    return rc;
}

static struct sim_vgpu *find_vgpu(struct sim_state *st, const char *word)
{
    for (struct sim_vgpu *v = st->vgpus; v < st->vgpus + SIM_VGPUS_MAX; v++) {
        char address[SIM_PCI_ADDRESS_SIZE];
        sim_vgpu_address(&st->gpus[v->gpu], v->vf, address);
        if ((v->uuid[0] && strcasecmp(word, v->uuid) == 0) ||
            (v->id && v->vf != SIM_NO_VF && strcasecmp(word, address) == 0))
            return v;
    }
    return NULL;
}

static int start_vm(struct machine_edit *edit, const struct call *c, struct err *e)
{
    const char *name = c->words[1];
    struct sim_vgpu *v = find_vgpu(edit->state, c->words[2]);
    if (!v)
        return err_set(e, -ENOENT, "there is no vGPU %.40s; divvy-sim status lists them",
                       c->words[2]);
    if (v->vm.name[0])
        return err_set(e, -EBUSY, "the VM %s already uses this vGPU", v->vm.name);
    if (edit->state->host.no_iommu && v->vf != SIM_NO_VF)
        return err_set(e, -ENODEV,
                       "a VM cannot use a virtual function while the IOMMU is disabled");
    if (sim_vgpu_lacks_compute_instance(edit->state, v, type_of(edit->machine, edit->state, v)))
        return err_set(e, -ENODEV, "the vGPU shares GPU instance %u, which has no compute instance",
                       v->gi);
    if (strlen(name) >= sizeof v->vm.name || name[strspn(name, NAME_CHARACTERS)])
        return err_set(e, -EINVAL, "a VM's name has at most %zu letters, digits, '_', '.' and '-'",
                       sizeof v->vm.name - 1);
    v->vm = (struct sim_vm){ .license = NVML_GRID_LICENSE_STATE_LICENSED };
    text_fit(v->vm.name, sizeof v->vm.name, name);
    uuid_v5(name, v->vm.uuid);
    return set_keys(edit, v, c, 3, e);
}

/* A VM may have several vGPUs. */
static int change_vm(struct machine_edit *edit, const struct call *c, bool stop, struct err *e)
{
    int rc = err_set(e, -ENOENT, "no VM named %.48s is running", c->words[1]);
    for (struct sim_vgpu *v = edit->state->vgpus; v < edit->state->vgpus + SIM_VGPUS_MAX; v++) {
        if (!text_same(v->vm.name, c->words[1]))
            continue;
        if (stop)
            v->vm = (struct sim_vm){ 0 };
        if ((rc = set_keys(edit, v, c, 2, e)) < 0)
            break;
    }
    return rc;
}

int command_vm(const struct call *c, struct err *e)
{
    AUTO_PTR(machine_close) struct machine *m = NULL;
    AUTO(machine_edit) struct machine_edit edit = MACHINE_EDIT_INIT;
    bool start = c->count >= 3 && text_same(c->words[0], "start");
    bool set = c->count >= 3 && text_same(c->words[0], "set");
    bool stop = c->count == 2 && text_same(c->words[0], "stop");
    if (!(start || set || stop) || !c->words[1][0])
        return err_set(e, -EINVAL, "use vm start NAME VGPU, vm set NAME KEY=VALUE or vm stop NAME");
    int rc = machine_open(c->dir, &m, e);
    if (rc >= 0 && !sim_vgpu_is_host(machine_vgpu_role(m)))
        rc = err_set(e, -EINVAL, "this machine is not a vGPU host; create one with up --vgpu vfio");
    if (rc >= 0 && machine_is_writable(m))
        rc = sim_root_sync(m, e); /* the vGPU may have been written just now */
    if (rc >= 0)
        rc = machine_edit_begin(m, &edit, e);
    if (rc >= 0)
        rc = start ? start_vm(&edit, c, e) : change_vm(&edit, c, stop, e);
    if (rc >= 0)
        rc = machine_edit_commit(&edit);
    return rc < 0 ? rc : sim_root_sync(m, e);
}

static json_t *optional_number(uint32_t n)
{
    return n == SIM_NO_INSTANCE ? json_null() : json_integer(n);
}

static json_t *vgpu_json(const struct machine *m, const struct sim_state *st,
                         const struct sim_vgpu *v)
{
    const struct sim_vgpu_type *t = type_of(m, st, v);
    bool runs = v->vm.name[0];
    char address[SIM_PCI_ADDRESS_SIZE];
    sim_vgpu_address(&st->gpus[v->gpu], v->vf, address);
    return json_pack("{s:s, s:i, s:s, s:s?, s:o, s:o, s:s?, s:s?, s:s?}", "type", t->name,
                     "type_id", t->id, "address", address, "uuid", v->uuid[0] ? v->uuid : NULL,
                     "placement", optional_number(v->placement), "gpu_instance",
                     optional_number(v->gi), "vm", runs ? v->vm.name : NULL, "vm_uuid",
                     runs ? v->vm.uuid : NULL, "license",
                     runs ? license_words[v->vm.license] : NULL);
}

json_t *command_vgpu_json(const struct machine *m, const struct sim_state *st, uint32_t gpu)
{
    const struct sim_gpu_model *b = &machine_gpu_models(m)[st->gpus[gpu].gpu_model];
    const struct sim_vgpu_settings *s = &st->gpus[gpu].vgpu;
    if (!sim_vgpu_is_host(st->host.vgpu) || b->vgpu.type_count == 0)
        return NULL;
    json_t *vgpus = json_array();
    for (const struct sim_vgpu *v = st->vgpus; v < st->vgpus + SIM_VGPUS_MAX; v++)
        if (v->id && v->gpu == gpu)
            json_array_append_new(vgpus, vgpu_json(m, st, v));
    return json_pack("{s:s, s:i, s:b, s:s, s:i, s:i, s:i, s:o}", "interface",
                     sim_vgpu_uses_mdev(st->host.vgpu, b) ? "mdev" : "vfio", "vfs",
                     s->vfs_enabled ? b->vgpu.vfs : 0, "heterogeneous", s->heterogeneous,
                     "scheduler", policy_words[s->policy], "created", s->created, "removed",
                     s->removed, "refused", s->refused, "vgpus", vgpus);
}

static void print_vgpu(const struct machine *m, const struct sim_state *st,
                       const struct sim_vgpu *v)
{
    char address[SIM_PCI_ADDRESS_SIZE];
    sim_vgpu_address(&st->gpus[v->gpu], v->vf, address);
    printf("        %-20s %s", type_of(m, st, v)->name, v->uuid[0] ? v->uuid : address);
    if (v->vm.name[0])
        printf("  VM %s, %s", v->vm.name, license_words[v->vm.license]);
    putchar('\n');
}

void command_vgpu_print(const struct machine *m, const struct sim_state *st, uint32_t gpu)
{
    const struct sim_gpu_model *b = &machine_gpu_models(m)[st->gpus[gpu].gpu_model];
    const struct sim_vgpu_settings *s = &st->gpus[gpu].vgpu;
    if (!sim_vgpu_is_host(st->host.vgpu) || b->vgpu.type_count == 0)
        return;
    printf("      vGPU host: %s, %s, %s%s\n",
           sim_vgpu_uses_mdev(st->host.vgpu, b) ? "mdev" : "vfio",
           b->vgpu.vfs == 0 ? "no SR-IOV"
           : s->vfs_enabled ? "VFs enabled"
                            : "VFs disabled",
           policy_words[s->policy], s->heterogeneous ? ", heterogeneous" : "");
    for (const struct sim_vgpu *v = st->vgpus; v < st->vgpus + SIM_VGPUS_MAX; v++)
        if (v->id && v->gpu == gpu)
            print_vgpu(m, st, v);
}
