#include "sim/lib/cuda/context.h"

#include <string.h>

#include "sim/lib/cuda/checkpoint/channel.h"
#include "sim/lib/cuda/graph/capture.h"
#include "sim/lib/cuda/work_queue.h"
#include "sim/lib/cuda/mps_client.h"

#define STACK_MAX 32
#define GRAPHICS_CONTEXT_BYTES (UINT64_C(2) << 20)
#define API_VERSION 3020

/* The thread's contexts; the first is current. */
static __thread CUcontext stack[STACK_MAX];

/* ---- life cycle ---- */

static CUresult activate(CUcontext c)
{
    static const size_t limits[CONTEXT_LIMIT_COUNT] = { 1024, 1 << 20, 8 << 20, 2, 2048, 64, 0 };
    CUresult rc = device_check(c->device);
    if (rc == CUDA_SUCCESS)
        rc = mps_client_connect(c->device->place.ordinal);
    if (rc == CUDA_SUCCESS)
        rc = device_charge(c->device, c->own_bytes);
    if (rc == CUDA_SUCCESS) {
        c->state.active = true;
        memcpy(c->state.limits, limits, sizeof limits);
        c->device->use.active_contexts++;
        checkpoint_channel_open(); /* a forked child need not call cuInit */
    }
    return rc;
}

static void deactivate(void *context)
{
    CUcontext c = context;
    if (!c->state.active)
        return;
    object_destroy_all_of(c);
    map_done(&c->state.thread_streams);
    c->state = (struct context_state){};
    if (--c->device->use.active_contexts == 0)
        work_queue_discard(c->device);
    device_uncharge(c->device, c->own_bytes);
}

const struct object_type context_type = { sizeof(struct CUctx_st), deactivate };

static CUcontext new_inactive(struct device *d, uint64_t bytes)
{
    CUcontext c = object_new(&context_type, NULL);
    c->device = d;
    c->own_bytes = bytes;
    return c;
}

CUresult context_new(struct device *d, uint64_t bytes, CUcontext *ret)
{
    CUcontext c = new_inactive(d, bytes);
    CUresult rc = activate(c);
    if (rc == CUDA_SUCCESS)
        *ret = c;
    else
        object_destroy(c);
    return rc;
}

static uint64_t empty_context_bytes(const struct device *d)
{
    return device_process_kind() == SIM_USE_GRAPHICS ? GRAPHICS_CONTEXT_BYTES : d->context_bytes;
}

static CUresult context_check(CUcontext handle)
{
    if (!object_find(&context_type, handle))
        return device_count() ? CUDA_ERROR_INVALID_CONTEXT : CUDA_ERROR_NOT_INITIALIZED;
    return handle->state.active ? device_check(handle->device) : CUDA_ERROR_CONTEXT_IS_DESTROYED;
}

CUresult context_current(CUcontext *ret)
{
    *ret = stack[0];
    return context_check(*ret);
}

/* ---- the thread's stack ---- */

/* A full stack loses its oldest context. */
static void push(CUcontext c)
{
    memmove(stack + 1, stack, (STACK_MAX - 1) * sizeof(CUcontext));
    stack[0] = c;
}

static void pop(void)
{
    memmove(stack, stack + 1, (STACK_MAX - 1) * sizeof(CUcontext));
    stack[STACK_MAX - 1] = NULL;
}

CUDA(cuCtxPushCurrent_v2, CUcontext context)
{
    if (!object_find(&context_type, context))
        return CUDA_ERROR_INVALID_CONTEXT;
    push(context);
    return CUDA_SUCCESS;
}
CUDA_ALIAS(cuCtxPushCurrent, cuCtxPushCurrent_v2)

CUDA(cuCtxPopCurrent_v2, CUcontext *ret_context)
{
    if (!stack[0])
        return CUDA_ERROR_INVALID_CONTEXT;
    if (ret_context)
        *ret_context = stack[0];
    pop();
    return CUDA_SUCCESS;
}
CUDA_ALIAS(cuCtxPopCurrent, cuCtxPopCurrent_v2)

CUDA(cuCtxSetCurrent, CUcontext context)
{
    if (context && !object_find(&context_type, context))
        return CUDA_ERROR_INVALID_CONTEXT;
    if (context)
        stack[0] = context;
    else
        pop();
    return CUDA_SUCCESS;
}

CUDA(cuCtxGetCurrent, CUcontext *ret_context)
{
    if (!ret_context)
        return CUDA_ERROR_INVALID_VALUE;
    *ret_context = object_find(&context_type, stack[0]);
    return CUDA_SUCCESS;
}

/* ---- ordinary contexts ---- */

CUDA(cuCtxCreate_v2, CUcontext *ret_context, unsigned int flags, CUdevice device)
{
    struct device *d;
    CUresult rc = ret_context ? device_find(device, &d) : CUDA_ERROR_INVALID_VALUE;
    if (rc == CUDA_SUCCESS)
        rc = context_new(d, empty_context_bytes(d), ret_context);
    if (rc != CUDA_SUCCESS)
        return rc;
    (*ret_context)->flags = flags;
    push(*ret_context);
    return CUDA_SUCCESS;
}
CUDA_ALIAS(cuCtxCreate, cuCtxCreate_v2)
CUDA_ALIAS(cuGLCtxCreate, cuCtxCreate_v2)
CUDA_ALIAS(cuGLCtxCreate_v2, cuCtxCreate_v2)
CUDA_ALIAS(cuVDPAUCtxCreate, cuCtxCreate_v2) /* the further parameters name the VDPAU device */
CUDA_ALIAS(cuVDPAUCtxCreate_v2, cuCtxCreate_v2)

CUDA(cuCtxCreate_v3, CUcontext *ret_context, const void *affinities, int affinity_count,
     unsigned int flags, CUdevice device)
{
    if (affinities && affinity_count > 0)
        return CUDA_ERROR_UNSUPPORTED_EXEC_AFFINITY;
    return cuCtxCreate_v2(ret_context, flags, device);
}

struct create_params {
    const void *affinities;
    int affinity_count;
};

CUDA(cuCtxCreate_v4, CUcontext *ret_context, const struct create_params *params, unsigned int flags,
     CUdevice device)
{
    return cuCtxCreate_v3(ret_context, params ? params->affinities : NULL,
                          params ? params->affinity_count : 0, flags, device);
}

CUDA(cuCtxDestroy_v2, CUcontext context)
{
    if (!object_find(&context_type, context) || context == context->device->use.primary ||
        context->green_multiprocessors)
        return CUDA_ERROR_INVALID_CONTEXT;
    if (stack[0] == context)
        pop();
    object_destroy(context);
    return CUDA_SUCCESS;
}
CUDA_ALIAS(cuCtxDestroy, cuCtxDestroy_v2)

CUDA(cuCtxAttach, CUcontext *ret_context, unsigned int flags)
{
    CUcontext c;
    CUresult rc = ret_context && !flags ? context_current(&c) : CUDA_ERROR_INVALID_VALUE;
    if (rc == CUDA_SUCCESS) {
        c->attachments++;
        *ret_context = c;
    }
    return rc;
}

/* Creation counts as the first attachment, and the last detach destroys the context. */
CUDA(cuCtxDetach, CUcontext context)
{
    if (context != stack[0] || !object_find(&context_type, context))
        return CUDA_ERROR_INVALID_CONTEXT;
    if (!context->attachments)
        return cuCtxDestroy_v2(context);
    context->attachments--;
    return CUDA_SUCCESS;
}

/* ---- primary contexts: the handle stays the same across resets and releases ---- */

static CUcontext primary_of(struct device *d)
{
    if (!d->use.primary)
        d->use.primary = new_inactive(d, empty_context_bytes(d));
    return d->use.primary;
}

CUresult context_retain_primary(struct device *d, CUcontext *ret)
{
    CUcontext c = primary_of(d);
    CUresult rc = c->state.active ? CUDA_SUCCESS : activate(c);
    if (rc == CUDA_SUCCESS) {
        c->primary_refs++;
        *ret = c;
    }
    return rc;
}

CUresult context_release_primary(struct device *d)
{
    CUcontext c = primary_of(d);
    if (!c->primary_refs)
        return CUDA_ERROR_INVALID_CONTEXT;
    if (--c->primary_refs == 0)
        deactivate(c);
    return CUDA_SUCCESS;
}

CUDA(cuDevicePrimaryCtxRetain, CUcontext *ret_context, CUdevice device)
{
    struct device *d;
    CUresult rc = ret_context ? device_find(device, &d) : CUDA_ERROR_INVALID_VALUE;
    return rc == CUDA_SUCCESS ? context_retain_primary(d, ret_context) : rc;
}

CUDA(cuDevicePrimaryCtxRelease_v2, CUdevice device)
{
    struct device *d;
    CUresult rc = device_find(device, &d);
    return rc == CUDA_SUCCESS ? context_release_primary(d) : rc;
}
CUDA_ALIAS(cuDevicePrimaryCtxRelease, cuDevicePrimaryCtxRelease_v2)

/* The references remain, and the next retain makes the context usable again. */
CUDA(cuDevicePrimaryCtxReset_v2, CUdevice device)
{
    struct device *d;
    CUresult rc = device_find(device, &d);
    if (rc == CUDA_SUCCESS)
        deactivate(primary_of(d));
    return rc;
}
CUDA_ALIAS(cuDevicePrimaryCtxReset, cuDevicePrimaryCtxReset_v2)

CUDA(cuDevicePrimaryCtxSetFlags_v2, CUdevice device, unsigned int flags)
{
    struct device *d;
    CUresult rc = device_find(device, &d);
    if (rc == CUDA_SUCCESS)
        primary_of(d)->flags = flags;
    return rc;
}
CUDA_ALIAS(cuDevicePrimaryCtxSetFlags, cuDevicePrimaryCtxSetFlags_v2)

CUDA(cuDevicePrimaryCtxGetState, CUdevice device, unsigned int *ret_flags, int *ret_active)
{
    struct device *d;
    CUresult rc = ret_flags && ret_active ? device_find(device, &d) : CUDA_ERROR_INVALID_VALUE;
    if (rc == CUDA_SUCCESS) {
        *ret_flags = primary_of(d)->flags;
        *ret_active = primary_of(d)->state.active;
    }
    return rc;
}

/* ---- queries; in the _v2 functions, NULL is the current context ---- */

CUDA(cuCtxGetDevice_v2, CUdevice *ret_device, CUcontext context)
{
    CUcontext c = object_find(&context_type, context ? context : stack[0]);
    if (!ret_device)
        return CUDA_ERROR_INVALID_VALUE;
    if (!c)
        return CUDA_ERROR_INVALID_CONTEXT;
    *ret_device = c->device->ordinal;
    return CUDA_SUCCESS;
}

CUDA(cuCtxGetDevice, CUdevice *ret_device)
{
    return cuCtxGetDevice_v2(ret_device, NULL);
}

CUDA(cuCtxGetFlags, unsigned int *ret_flags)
{
    CUcontext c;
    CUresult rc = ret_flags ? context_current(&c) : CUDA_ERROR_INVALID_VALUE;
    if (rc == CUDA_SUCCESS)
        *ret_flags = c->flags;
    return rc;
}

CUDA(cuCtxGetApiVersion, CUcontext context, unsigned int *ret_version)
{
    CUresult rc =
        ret_version ? context_check(context ? context : stack[0]) : CUDA_ERROR_INVALID_VALUE;
    if (rc == CUDA_SUCCESS)
        *ret_version = API_VERSION;
    return rc;
}

CUDA(cuCtxGetId, CUcontext context, unsigned long long *ret_id)
{
    CUcontext c = context ? context : stack[0];
    CUresult rc = ret_id ? context_check(c) : CUDA_ERROR_INVALID_VALUE;
    if (rc == CUDA_SUCCESS)
        *ret_id = c->object.id;
    return rc;
}

CUDA(cuCtxGetStreamPriorityRange, int *ret_lowest, int *ret_highest)
{
    CUresult rc = context_check(stack[0]);
    if (rc == CUDA_SUCCESS && ret_lowest)
        *ret_lowest = 0;
    if (rc == CUDA_SUCCESS && ret_highest)
        *ret_highest = DEVICE_HIGHEST_PRIORITY;
    return rc;
}

static CUresult check_limit(unsigned int limit)
{
    return limit < CONTEXT_LIMIT_COUNT ? context_check(stack[0]) : CUDA_ERROR_UNSUPPORTED_LIMIT;
}

CUDA(cuCtxGetLimit, size_t *ret_value, unsigned int limit)
{
    CUresult rc = ret_value ? check_limit(limit) : CUDA_ERROR_INVALID_VALUE;
    if (rc == CUDA_SUCCESS)
        *ret_value = stack[0]->state.limits[limit];
    return rc;
}

/* A larger stack or heap takes no memory here. */
CUDA(cuCtxSetLimit, unsigned int limit, size_t value)
{
    CUresult rc = check_limit(limit);
    if (rc == CUDA_SUCCESS)
        stack[0]->state.limits[limit] = value;
    return rc;
}

CUDA(cuCtxEnablePeerAccess, CUcontext peer)
{
    CUresult rc = context_check(peer);
    return rc == CUDA_SUCCESS ? CUDA_ERROR_PEER_ACCESS_UNSUPPORTED : rc;
}

CUDA(cuCtxSynchronize_v2, CUcontext context)
{
    CUcontext c = context ? context : stack[0];
    CUresult rc = context_check(c);
    if (rc == CUDA_SUCCESS)
        rc = capture_forbid_in(c);
    return rc == CUDA_SUCCESS ? stream_synchronize_device(c->device, c->state.position_us) : rc;
}

CUDA(cuCtxSynchronize, void)
{
    return cuCtxSynchronize_v2(NULL);
}
