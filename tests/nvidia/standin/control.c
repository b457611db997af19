#include "control.h"

#include <request_flags.h>

#include "base/macros.h"

#include "trace.h"

static const struct description {
    NvU32 command, flags;
    const char *name;
} descriptions[] = {
#include <request_table.h>
};

static const struct description *describe(NvU32 command)
{
    for (size_t i = 0; i < ARRAY_LEN(descriptions); i++)
        if (descriptions[i].command == command)
            return &descriptions[i];
    return NULL;
}

static const struct control *find_in(const struct control *table, NvU32 command)
{
    while (table->handler && table->command != command)
        table++;
    return table->handler ? table : NULL;
}

static const struct control *find_control(const struct object *o, NvU32 command, bool for_cuda)
{
    static const struct control *const tables[] = { gpu_controls, memory_controls, health_controls,
                                                    gpu_instance_controls };
    if (o->gpu == NO_GPU)
        return find_in(client_controls, command);
    if (o->gi != SIM_NO_INSTANCE)
        return find_in(compute_instance_controls, command);
    const struct control *found = for_cuda ? find_in(cuda_controls, command) : NULL;
    for (size_t i = 0; !found && i < ARRAY_LEN(tables); i++)
        found = find_in(tables[i], command);
    return found;
}

NV_STATUS control_accept(const struct request *r)
{
    (void)r;
    return NV_OK;
}

/* serverControl_ValidateCookie and rmControlCmdExecute */
static NV_STATUS dispatch(const NVOS54_PARAMETERS *p, NvU32 flags, bool for_cuda)
{
    const struct object *o = objects_find(p->hClient, p->hObject);
    if (!o)
        return NV_ERR_INVALID_OBJECT_HANDLE;
    if ((flags & RMCTRL_FLAGS_PRIVILEGED) && !gpus_caller_is_admin(o->gpu))
        return NV_ERR_INSUFFICIENT_PERMISSIONS;
    if (!(flags & RMCTRL_FLAGS_NO_GPUS_ACCESS) && gpus_has_fault(o->gpu, SIM_FAULT_LOST))
        return NV_ERR_GPU_IS_LOST;
    const struct control *control = find_control(o, p->cmd, for_cuda);
    if (!control)
        return for_cuda ? NV_OK : NV_ERR_NOT_SUPPORTED;
    if (p->paramsSize != control->size)
        return NV_ERR_INVALID_PARAM_STRUCT;
    return control->handler(&(struct request){ o, o->gpu, p->params });
}

void control_serve(NVOS54_PARAMETERS *p, bool for_cuda)
{
    const struct object *o = objects_find(p->hClient, p->hObject);
    const struct description *d = describe(p->cmd);
    uint32_t gpu = o ? o->gpu : NO_GPU;
    gpus_wait_while_hanging(gpu);
    p->status = dispatch(p, d ? d->flags : 0, for_cuda);
    if (d)
        trace_add("control", d->name, gpu, p->status);
    else
        trace_add_number("control", p->cmd, gpu, p->status);
}
