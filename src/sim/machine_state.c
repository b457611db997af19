#include "sim/machine_state.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "host/nvml/nvml.h"
#include "sim/uuid.h"

uint32_t sim_branch_of(const char *driver_version)
{
    return (uint32_t)strtoul(driver_version, NULL, 10);
}

uint32_t sim_branch(const struct sim_state *st)
{
    return sim_branch_of(st->driver_version);
}

void sim_event_add(struct sim_state *st, uint32_t gpu, uint64_t type, uint64_t data, uint32_t gi,
                   uint32_t ci)
{
    st->last_event++;
    st->events[st->last_event % SIM_EVENTS_MAX] = (struct sim_event){
        .seq = st->last_event, .type = type, .data = data, .gpu = gpu, .gi = gi, .ci = ci
    };
}

static void config_changed(struct sim_state *st, uint32_t gpu)
{
    sim_event_add(st, gpu, nvmlEventMigConfigChange, 0, SIM_NO_INSTANCE, SIM_NO_INSTANCE);
}

uint32_t sim_gpu_instances(const struct sim_gpu *c)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < SIM_GI_MAX; i++)
        n += c->gi[i].used;
    return n;
}

static void forget_instances(struct sim_gpu *c)
{
    memset(c->gi, 0, sizeof c->gi);
}

int sim_gpu_set_mig(struct sim_state *st, const struct sim_gpu_model *gpu_models, uint32_t gpu,
                    bool on, bool busy)
{
    struct sim_gpu *c = &st->gpus[gpu];
    if (gpu_models[c->gpu_model].mig_enable == SIM_MIG_NONE)
        return -EOPNOTSUPP;
    c->mig_pending = on;
    if (c->mig_current == on)
        return 0;
    bool held_by_vgpus = sim_vgpu_count(st, gpu) > 0 || (!on && c->vgpu.vfs_enabled);
    bool in_use = busy || (c->faults & SIM_FAULT_IN_USE);
    if (in_use || sim_gpu_instances(c) > 0 || held_by_vgpus)
        return -EBUSY;
    bool pends = c->faults & SIM_FAULT_PASSTHROUGH &&
                 gpu_models[c->gpu_model].mig_enable == SIM_MIG_GPU_RESET;
    if (c->faults & SIM_FAULT_RESET_REQUIRED || pends)
        return -EINPROGRESS;
    c->mig_current = on;
    config_changed(st, gpu);
    return 0;
}

int sim_gpu_reset(struct sim_state *st, uint32_t gpu, bool busy)
{
    struct sim_gpu *c = &st->gpus[gpu];
    if (busy || (c->faults & SIM_FAULT_IN_USE) || sim_vgpu_count(st, gpu) > 0)
        return -EBUSY;
    if (c->faults & SIM_FAULT_PASSTHROUGH || st->host.vgpu == SIM_VGPU_GUEST)
        return -EOPNOTSUPP;
    bool changes = c->mig_current != c->mig_pending || sim_gpu_instances(c) > 0;
    forget_instances(c);
    c->leak_mib = 0;
    sim_fault_clear_after(c, SIM_RECOVERY_RESET);
    c->mig_current = c->mig_pending;
    if (changes)
        config_changed(st, gpu);
    return 0;
}

void sim_profile_name(const struct sim_profile_rename *renames, uint32_t count, const char *name,
                      char ret_name[64])
{
    const char *part = strstr(name, "c.");
    size_t skip = part ? (size_t)(part + 2 - name) : 0;
    (void)snprintf(ret_name, 64, "%s", name); /* fits */
    for (uint32_t i = 0; i < count; i++)
        if (strcmp(name + skip, renames[i].from) == 0)
            (void)snprintf(ret_name, 64, "%.*s%s", (int)skip, name, renames[i].to); /* fits */
}

static void load_driver(struct sim_state *st)
{
    const struct sim_driver_package *p = &st->installed;
    memcpy(st->driver_version, p->version, sizeof st->driver_version);
    st->cuda_version = p->cuda_version;
    memcpy(st->renames, p->renames, sizeof st->renames);
    st->rename_count = p->rename_count;
    for (uint32_t i = 0; i < st->gpu_count; i++)
        st->gpus[i].uuid_series = p->uuid_series;
}

void sim_reload(struct sim_state *st, const struct sim_gpu_model *gpu_models)
{
    st->boot++;
    load_driver(st);
    for (uint32_t i = 0; i < st->gpu_count; i++) {
        struct sim_gpu *c = &st->gpus[i];
        c->leak_mib = 0;
        sim_fault_clear_after(c, SIM_RECOVERY_RELOAD);
        sim_vgpu_unbind(st, i);
        if (st->host.vgpu != SIM_VGPU_GUEST) { /* a guest's GPU instance belongs to its host */
            bool kept = gpu_models[c->gpu_model].mig_enable == SIM_MIG_GPU_RESET && c->mig_pending;
            forget_instances(c);
            c->mig_current = c->mig_pending = kept;
        }
        c->persistence = false;
        c->compute_mode = NVML_COMPUTEMODE_DEFAULT;
        c->power_limit_mw = 0;
        c->clock_lock_mhz = 0;
        c->app_sm_mhz = c->app_mem_mhz = 0;
        c->timeslice = 0;
    }
}

void sim_reboot(struct sim_state *st, const struct sim_gpu_model *gpu_models)
{
    sim_reload(st, gpu_models);
    for (uint32_t i = 0; i < st->gpu_count; i++) {
        struct sim_gpu *c = &st->gpus[i];
        sim_fault_clear_after(c, SIM_RECOVERY_REBOOT);
        c->slow_ms = 0;
        c->fail_create_nth = 0;
        c->last_xid = 0;
        c->checkpoint = (struct sim_checkpoint_faults){};
    }
}

bool sim_create_fails(struct sim_gpu *c)
{
    return c->fail_create_nth > 0 && --c->fail_create_nth == 0;
}

void sim_mig_uuid(const struct sim_gpu *c, uint32_t gi, uint32_t ci, char ret_uuid[48])
{
    char identity[128];
    char text[UUID_TEXT_SIZE];
    (void)snprintf(identity, sizeof identity, "%s/%u/%u", c->uuid, gi, ci); /* fits: 48 + 22 */
    if (c->uuid_series)
        (void)snprintf(identity + strlen(identity), 16, "/%u", c->uuid_series); /* also fits */
    uuid_v5(identity, text);
    (void)snprintf(ret_uuid, 48, "MIG-%s", text); /* 40 characters */
}
