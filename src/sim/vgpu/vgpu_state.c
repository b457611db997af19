#include "sim/vgpu/vgpu_state.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "sim/machine_state.h"

#define FIRST_VF_FUNCTION 4U
#define FIRST_ID 0xC1D00001U

const char *sim_pci_driver_name(enum sim_pci_driver d)
{
    static const char *const names[] = { "nvidia", "none", "pci-pf-stub", "vfio-pci" };
    return names[d];
}

bool sim_vgpu_is_host(enum sim_vgpu_role role)
{
    return role == SIM_VGPU_VFIO || role == SIM_VGPU_MDEV;
}

bool sim_vgpu_uses_mdev(enum sim_vgpu_role role, const struct sim_gpu_model *b)
{
    return role == SIM_VGPU_MDEV || b->vgpu.vfs == 0;
}

void sim_vgpu_address(const struct sim_gpu *c, uint32_t vf, char ret[SIM_PCI_ADDRESS_SIZE])
{
    uint32_t function = vf == SIM_NO_VF ? 0 : FIRST_VF_FUNCTION + vf;
    (void)snprintf(ret, SIM_PCI_ADDRESS_SIZE, "%04x:%02x:%02x.%u", c->pci_domain, c->pci_bus & 0xFF,
                   (c->pci_device + function / 8) & 0xFF, function % 8); /* fits */
}

const struct sim_vgpu_type *sim_vgpu_type(const struct sim_gpu_model *b, uint32_t id)
{
    for (uint32_t i = 0; i < b->vgpu.type_count; i++)
        if (b->vgpu.types[i].id == id)
            return &b->vgpu.types[i];
    return NULL;
}

/* The GPU's next vGPU after `v`, or its first if `v` is NULL. */
static const struct sim_vgpu *next(const struct sim_state *st, uint32_t gpu,
                                   const struct sim_vgpu *v)
{
    for (v = v ? v + 1 : st->vgpus; v < st->vgpus + SIM_VGPUS_MAX; v++)
        if (v->id && v->gpu == gpu)
            return v;
    return NULL;
}

uint32_t sim_vgpu_count(const struct sim_state *st, uint32_t gpu)
{
    uint32_t n = 0;
    for (const struct sim_vgpu *v = NULL; (v = next(st, gpu, v));)
        n++;
    return n;
}

uint32_t sim_vgpu_running(const struct sim_state *st, uint32_t gpu)
{
    uint32_t n = 0;
    for (const struct sim_vgpu *v = NULL; (v = next(st, gpu, v));)
        n += v->vm.name[0] != '\0';
    return n;
}

const struct sim_vgpu *sim_vgpu_on_vf(const struct sim_state *st, uint32_t gpu, uint32_t vf)
{
    for (const struct sim_vgpu *v = NULL; (v = next(st, gpu, v));)
        if (v->vf == vf)
            return v;
    return NULL;
}

const struct sim_vgpu *sim_vgpu_on_instance(const struct sim_state *st, uint32_t gpu, uint32_t gi)
{
    for (const struct sim_vgpu *v = NULL; (v = next(st, gpu, v));)
        if (v->gi == gi)
            return v;
    return NULL;
}

bool sim_vgpu_runs_on_instance(const struct sim_state *st, uint32_t gpu, uint32_t gi)
{
    for (const struct sim_vgpu *v = NULL; (v = next(st, gpu, v));)
        if (v->gi == gi && v->vm.name[0])
            return true;
    return false;
}

bool sim_vgpu_lacks_compute_instance(const struct sim_state *st, const struct sim_vgpu *v,
                                     const struct sim_vgpu_type *t)
{
    if (!t->mig_backed || t->per_instance == 1)
        return false;
    for (uint32_t ci = 0; ci < SIM_CI_MAX; ci++)
        if (st->gpus[v->gpu].gi[v->gi].ci[ci].used)
            return false;
    return true;
}

const struct sim_vgpu *sim_vgpu_with_id(const struct sim_state *st, uint32_t id)
{
    for (uint32_t i = 0; id && i < SIM_VGPUS_MAX; i++)
        if (st->vgpus[i].id == id)
            return &st->vgpus[i];
    return NULL;
}

static uint64_t span_bits(const struct sim_vgpu_type *t, uint32_t start)
{
    return ((1ULL << (t->memory_mib >> 10)) - 1) << start;
}

uint64_t sim_vgpu_free_placements(const struct sim_state *st, const struct sim_gpu_model *b,
                                  uint32_t gpu, const struct sim_vgpu_type *t)
{
    uint64_t taken = 0, starts = 0;
    for (const struct sim_vgpu *v = NULL; (v = next(st, gpu, v));)
        if (v->placement != SIM_NO_INSTANCE)
            taken |= span_bits(&b->vgpu.types[v->type], v->placement);
    for (uint32_t start = 0; start < 64; start++)
        if ((t->placements >> start & 1) && !(span_bits(t, start) & taken))
            starts |= 1ULL << start;
    return starts;
}

/* How many more vGPUs of the type fit into a GPU instance. Those that share one have equal sizes. */
static uint32_t room_in_instance(const struct sim_state *st, const struct sim_gpu_model *b,
                                 uint32_t gpu, uint32_t gi, const struct sim_vgpu_type *t)
{
    const struct sim_gi *g = &st->gpus[gpu].gi[gi];
    if (!g->used || g->profile != t->profile)
        return 0;
    uint32_t room = t->per_instance;
    for (const struct sim_vgpu *v = NULL; room && (v = next(st, gpu, v));)
        if (v->gi == gi)
            room = b->vgpu.types[v->type].memory_mib == t->memory_mib ? room - 1 : 0;
    return room;
}

static uint32_t room_in_instances(const struct sim_state *st, const struct sim_gpu_model *b,
                                  uint32_t gpu, const struct sim_vgpu_type *t)
{
    uint32_t room = 0;
    for (uint32_t gi = 0; gi < SIM_GI_MAX; gi++)
        room += room_in_instance(st, b, gpu, gi, t);
    return room;
}

static uint32_t remaining_capacity(const struct sim_state *st, const struct sim_gpu_model *b,
                                   uint32_t gpu, const struct sim_vgpu_type *t)
{
    const struct sim_gpu *c = &st->gpus[gpu];
    if (t->mig_backed != c->mig_current)
        return 0;
    if (t->mig_backed)
        return room_in_instances(st, b, gpu, t);
    if (c->vgpu.heterogeneous)
        return (uint32_t)__builtin_popcountll(sim_vgpu_free_placements(st, b, gpu, t));
    const struct sim_vgpu *first = next(st, gpu, NULL);
    uint32_t count = sim_vgpu_count(st, gpu);
    if (first && b->vgpu.types[first->type].memory_mib != t->memory_mib)
        return 0;
    return t->max_instances > count ? t->max_instances - count : 0;
}

uint32_t sim_vgpu_available(const struct sim_state *st, const struct sim_gpu_model *b, uint32_t gpu,
                            const struct sim_vgpu_type *t)
{
    uint32_t capacity = remaining_capacity(st, b, gpu, t);
    if (b->vgpu.vfs == 0)
        return capacity;
    uint32_t free_vfs = st->gpus[gpu].vgpu.vfs_enabled ? b->vgpu.vfs - sim_vgpu_count(st, gpu) : 0;
    return capacity < free_vfs ? capacity : free_vfs;
}

/* Stores the UUID in lower case, as the kernel names the device. */
static int take_uuid(const struct sim_state *st, const char *uuid, char ret[UUID_TEXT_SIZE])
{
    if (!uuid_normalize(uuid, ret))
        return -EINVAL;
    for (uint32_t i = 0; i < SIM_VGPUS_MAX; i++)
        if (text_same(st->vgpus[i].uuid, ret))
            return -EEXIST;
    return 0;
}

static int add(struct sim_state *st, struct sim_vgpu *v)
{
    v->id = FIRST_ID;
    for (uint32_t i = 0; i < st->gpu_count; i++)
        v->id += st->gpus[i].vgpu.created;
    for (uint32_t i = 0; i < SIM_VGPUS_MAX; i++) {
        if (st->vgpus[i].id == 0) {
            st->vgpus[i] = *v;
            st->gpus[v->gpu].vgpu.created++;
            return 0;
        }
    }
    return -ENOSPC;
}

int sim_vgpu_create(struct sim_state *st, const struct sim_gpu_model *b, uint32_t gpu, uint32_t vf,
                    uint32_t type_id, const char *uuid)
{
    const struct sim_vgpu_type *t = sim_vgpu_type(b, type_id);
    struct sim_vgpu v = {
        .gpu = gpu, .vf = vf, .gi = SIM_NO_INSTANCE, .placement = SIM_NO_INSTANCE
    };
    if (!t || (b->vgpu.vfs ? vf >= b->vgpu.vfs : vf != SIM_NO_VF))
        return -EINVAL;
    int rc = uuid ? take_uuid(st, uuid, v.uuid) : 0;
    if (rc < 0)
        return rc;
    if (vf != SIM_NO_VF && sim_vgpu_on_vf(st, gpu, vf))
        return -EEXIST;
    if (sim_vgpu_available(st, b, gpu, t) == 0)
        return -ENOSPC;
    if (sim_create_fails(&st->gpus[gpu]))
        return -EIO;
    v.type = (uint32_t)(t - b->vgpu.types);
    for (uint32_t gi = SIM_GI_MAX; t->mig_backed && gi-- > 0;)
        if (room_in_instance(st, b, gpu, gi, t))
            v.gi = gi;
    if (!t->mig_backed && st->gpus[gpu].vgpu.heterogeneous)
        v.placement = (uint32_t)__builtin_ctzll(sim_vgpu_free_placements(st, b, gpu, t));
    return add(st, &v);
}

int sim_vgpu_remove(struct sim_state *st, uint32_t id)
{
    const struct sim_vgpu *v = sim_vgpu_with_id(st, id);
    if (!v)
        return -ENOENT;
    if (v->vm.name[0])
        return -EBUSY;
    if (st->gpus[v->gpu].faults & SIM_FAULT_DESTROY_LIES)
        return 0;
    st->gpus[v->gpu].vgpu.removed++;
    st->vgpus[v - st->vgpus] = (struct sim_vgpu){ 0 };
    return 0;
}

void sim_vgpu_unbind(struct sim_state *st, uint32_t gpu)
{
    struct sim_vgpu_settings *s = &st->gpus[gpu].vgpu;
    *s = (struct sim_vgpu_settings){ .created = s->created,
                                     .removed = s->removed,
                                     .refused = s->refused,
                                     .sriov_failures = s->sriov_failures };
    for (uint32_t i = 0; i < SIM_VGPUS_MAX; i++)
        if (st->vgpus[i].gpu == gpu)
            st->vgpus[i] = (struct sim_vgpu){ 0 };
}
