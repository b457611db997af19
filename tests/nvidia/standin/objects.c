#include "objects.h"

#include <stdlib.h>

#include "sim/driver_root.h"

#include "gpus.h"
#include "nodes.h"
#include "usage.h"

#define FIRST_HANDLE 0xc1d00001U
#define NOTIFIER_MASK 0xffffU /* the higher bits are flags */
#define HOPPER 9

static struct object *objects;

struct object *objects_first(void)
{
    return objects;
}

struct object *objects_find(NvHandle client, NvHandle handle)
{
    for (struct object *o = objects; o; o = o->next)
        if (o->client == client && o->handle == handle)
            return o;
    return NULL;
}

static const struct object *find_class(NvHandle client, NvU32 class, uint32_t gpu)
{
    for (const struct object *o = objects; o; o = o->next)
        if (o->client == client && o->class == class && o->gpu == gpu)
            return o;
    return NULL;
}

struct scope objects_scope(const struct object *o)
{
    const struct object *found = find_class(o->client, AMPERE_SMC_EXEC_PARTITION_REF, o->gpu);
    if (!found)
        found = find_class(o->client, AMPERE_SMC_PARTITION_REF, o->gpu);
    if (!found)
        return (struct scope){ SIM_NO_INSTANCE, SIM_NO_INSTANCE };
    return (struct scope){ found->gi, found->ci };
}

/* rmclientIsCapableOrAdmin */
bool objects_may_configure(const struct object *o)
{
    if (gpus_has_fault(o->gpu, SIM_FAULT_NO_ADMIN))
        return false;
    return find_class(o->client, AMPERE_SMC_CONFIG_SESSION, NO_GPU) || gpus_caller_is_admin(o->gpu);
}

bool objects_has_monitor_session(const struct object *o)
{
    return find_class(o->client, AMPERE_SMC_MONITOR_SESSION, NO_GPU) != NULL;
}

/* deviceConstruct */
static NV_STATUS construct_device(struct object *o, const NV0080_ALLOC_PARAMETERS *p)
{
    if (p->deviceId >= gpus_state()->gpu_count)
        return NV_ERR_INVALID_CLASS;
    o->gpu = p->deviceId;
    if (!nodes_has_gpu_open(o->gpu))
        return NV_ERR_INSUFFICIENT_PERMISSIONS;
    o->reference = usage_take(usage_of_device(o->gpu));
    return NV_OK;
}

/* The numbering of /proc/driver/nvidia-caps/mig-minors. */
static uint32_t capability_minor(const struct object *o)
{
    uint32_t gi_minor = 3 + (gpus_at(o->gpu)->minor * SIM_GI_MAX + o->gi) * (SIM_CI_MAX + 1);
    return o->ci == SIM_NO_INSTANCE ? gi_minor : gi_minor + 1 + o->ci;
}

/* The reference comes first, so that the instance cannot go away after the check. */
static NV_STATUS subscribe(struct object *o, NvU64 capability)
{
    o->reference = usage_take(usage_of_instance(o->gpu, o->gi, o->ci));
    gpus_refresh();
    const struct sim_gi *gi = &gpus_at(o->gpu)->gi[o->gi];
    if (!(o->ci == SIM_NO_INSTANCE ? gi->used : gi->ci[o->ci].used))
        return NV_ERR_INVALID_ARGUMENT;
    bool permitted = nodes_is_capability(capability, capability_minor(o));
    return permitted ? NV_OK : NV_ERR_INSUFFICIENT_PERMISSIONS;
}

/* gisubscriptionConstruct */
static NV_STATUS construct_gi_subscription(struct object *o, const NVC637_ALLOCATION_PARAMETERS *p)
{
    if (!gpus_at(o->gpu)->mig_current)
        return NV_ERR_NOT_SUPPORTED;
    if (p->swizzId == NVC637_DEVICE_LEVEL_SWIZZID)
        return NV_OK;
    if (sim_gpu_instances(gpus_at(o->gpu)) == 0)
        return NV_ERR_NOT_SUPPORTED;
    if (p->swizzId >= SIM_GI_MAX)
        return NV_ERR_INVALID_ARGUMENT;
    o->gi = p->swizzId;
    return subscribe(o, p->capDescriptor);
}

/* cisubscriptionConstruct */
static NV_STATUS construct_ci_subscription(struct object *o, const NVC638_ALLOCATION_PARAMETERS *p)
{
    if (p->execPartitionId >= SIM_CI_MAX)
        return NV_ERR_INVALID_ARGUMENT;
    if (o->gi == SIM_NO_INSTANCE)
        return NV_ERR_INVALID_STATE;
    o->ci = p->execPartitionId;
    return subscribe(o, p->capDescriptor);
}

/* migconfigsessionConstruct and migmonitorsessionConstruct, whose parameters are the same */
static NV_STATUS construct_session(const NVC639_ALLOCATION_PARAMETERS *p, uint32_t minor)
{
    return nodes_is_capability(p->capDescriptor, minor) ? NV_OK : NV_ERR_INSUFFICIENT_PERMISSIONS;
}

static NV_STATUS construct_event(struct object *o, const NV0005_ALLOC_PARAMETERS *p)
{
    o->class = NV01_EVENT_OS_EVENT;
    o->listener.fd = (int)(intptr_t)p->data;
    o->listener.notifier = p->notifyIndex & NOTIFIER_MASK;
    return NV_OK;
}

static NV_STATUS construct_on_gpu(struct object *o, const void *parameters)
{
    switch (o->class) {
    case NV20_SUBDEVICE_0:
    case NV2081_BINAPI:
        return NV_OK;
    case AMPERE_SMC_PARTITION_REF:
        return construct_gi_subscription(o, parameters);
    case AMPERE_SMC_EXEC_PARTITION_REF:
        return construct_ci_subscription(o, parameters);
    case NV01_EVENT:
    case NV01_EVENT_OS_EVENT:
        return construct_event(o, parameters);
    case NV_COUNTER_COLLECTION_UNIT:
        return gpus_model(o->gpu)->cc_major >= HOPPER ? NV_OK : NV_ERR_NOT_SUPPORTED;
    default:
        return nodes_find(o->fd)->for_cuda ? NV_OK : NV_ERR_NOT_SUPPORTED;
    }
}

static NV_STATUS construct(struct object *o, const void *parameters)
{
    if (o->gpu != NO_GPU)
        return construct_on_gpu(o, parameters);
    switch (o->class) {
    case NV01_ROOT_CLIENT:
        return NV_OK;
    case NV01_DEVICE_0:
        return construct_device(o, parameters);
    case AMPERE_SMC_CONFIG_SESSION:
        return construct_session(parameters, SIM_CAP_CONFIG);
    case AMPERE_SMC_MONITOR_SESSION:
        return construct_session(parameters, SIM_CAP_MONITOR);
    default:
        return nodes_find(o->fd)->for_cuda ? NV_OK : NV_ERR_NOT_SUPPORTED;
    }
}

static NV_STATUS place(struct object *o, const NVOS21_PARAMETERS *p)
{
    static NvHandle next_handle = FIRST_HANDLE;
    if (o->class == NV01_ROOT || o->class == NV01_ROOT_NON_PRIV || o->class == NV01_ROOT_CLIENT) {
        o->class = NV01_ROOT_CLIENT;
        o->client = o->handle = next_handle++;
        return NV_OK;
    }
    o->parent = objects_find(p->hRoot, p->hObjectParent);
    if (!o->parent)
        return NV_ERR_INVALID_OBJECT_PARENT;
    if (objects_find(p->hRoot, p->hObjectNew))
        return NV_ERR_INSERT_DUPLICATE_NAME;
    o->client = p->hRoot;
    o->handle = p->hObjectNew ? p->hObjectNew : next_handle++;
    o->gpu = o->parent->gpu;
    o->gi = o->parent->gi;
    o->ci = o->parent->ci;
    return NV_OK;
}

NV_STATUS objects_allocate(int fd, NVOS21_PARAMETERS *p, uint32_t *ret_gpu)
{
    struct object o = { .next = objects,
                        .class = p->hClass,
                        .gpu = NO_GPU,
                        .gi = SIM_NO_INSTANCE,
                        .ci = SIM_NO_INSTANCE,
                        .reference = -1,
                        .fd = fd };
    NV_STATUS status = place(&o, p);
    if (status == NV_OK)
        status = construct(&o, p->pAllocParms);
    *ret_gpu = o.gpu;
    if (status != NV_OK) {
        usage_release(o.reference);
        return status;
    }
    objects = mem_dup(&o, sizeof o);
    p->hObjectNew = o.handle;
    return NV_OK;
}

static bool is_within(const struct object *o, const struct object *top)
{
    while (o && o != top)
        o = o->parent;
    return o != NULL;
}

/* Children come before their parents in the list, so `o` is the last to go. */
void objects_free(struct object *o)
{
    bool done = false;
    for (struct object **link = &objects; !done;) {
        struct object *one = *link;
        if (!is_within(one, o)) {
            link = &one->next;
            continue;
        }
        done = one == o;
        *link = one->next;
        usage_release(one->reference);
        free(one);
    }
}

static struct object *client_made_through(int fd)
{
    for (struct object *o = objects; o; o = o->next)
        if (!o->parent && o->fd == fd)
            return o;
    return NULL;
}

/* rm_cleanup_file_private */
void objects_free_descriptor(int fd)
{
    for (struct object *client; (client = client_made_through(fd));)
        objects_free(client);
    for (struct object *o = objects; o; o = o->next)
        if (o->listener.fd == fd)
            o->listener.enabled = false;
}
