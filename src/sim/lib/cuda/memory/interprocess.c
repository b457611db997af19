/* The format of exports, and the functions for IPC handles and external memory. */
#include "sim/lib/cuda/memory/interprocess.h"

#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/cleanup.h"

#define EXPORT_MAGIC 0x50585644u /* "DVXP" */

static bool was_used;

bool export_was_used(void)
{
    return was_used;
}

void export_forget_all(void)
{
    was_used = false;
}

struct export_token export_describe(enum export_kind kind, const struct device *d,
                                    CUdeviceptr address, uint64_t bytes)
{
    return (struct export_token){ EXPORT_MAGIC, kind, getpid(), d ? d->place.ordinal : UINT32_MAX,
                                  address,      bytes };
}

struct device *export_device(const struct export_token *e)
{
    struct device *d;
    for (CUdevice i = 0; (d = device_at(i)) && d->place.ordinal != e->gpu; i++)
        ;
    return d;
}

void export_to_bytes(const struct export_token *e, void *ret_bytes)
{
    memset(ret_bytes, 0, sizeof(CUipcMemHandle));
    memcpy(ret_bytes, e, sizeof *e);
    was_used = true;
}

bool export_from_bytes(const void *bytes, enum export_kind kind, struct export_token *ret)
{
    memcpy(ret, bytes, sizeof *ret);
    bool valid =
        ret->magic == EXPORT_MAGIC && ret->kind == kind && ret->bytes <= MEMORY_REQUEST_MAX_BYTES;
    was_used |= valid;
    return valid;
}

CUresult export_to_descriptor(const struct export_token *e, int type, int *ret_fd)
{
    if (!ret_fd || type != CU_MEM_HANDLE_TYPE_POSIX_FILE_DESCRIPTOR)
        return ret_fd ? CUDA_ERROR_NOT_SUPPORTED : CUDA_ERROR_INVALID_VALUE;
    auto_close int fd = memfd_create("cuda-export", MFD_CLOEXEC);
    if (fd < 0 || write(fd, e, sizeof *e) != sizeof *e)
        return CUDA_ERROR_OPERATING_SYSTEM;
    *ret_fd = take_fd(fd);
    was_used = true;
    return CUDA_SUCCESS;
}

CUresult export_from_descriptor(const void *handle, int type, enum export_kind kind,
                                struct export_token *ret)
{
    char bytes[sizeof *ret];
    if (!device_count())
        return CUDA_ERROR_NOT_INITIALIZED;
    if (type != CU_MEM_HANDLE_TYPE_POSIX_FILE_DESCRIPTOR)
        return CUDA_ERROR_NOT_SUPPORTED;
    return pread((int)(intptr_t)handle, bytes, sizeof bytes, 0) == sizeof bytes &&
                   export_from_bytes(bytes, kind, ret)
               ? CUDA_SUCCESS
               : CUDA_ERROR_INVALID_VALUE;
}

/* ---- IPC handles ---- */

struct opened {
    struct object object;
    struct export_token token;
    CUdeviceptr address;
    uint32_t references;
};

static const struct object_type opened_type = { sizeof(struct opened), NULL };

CUDA(cuIpcGetMemHandle, CUipcMemHandle *ret_handle, CUdeviceptr address)
{
    const struct allocation *a = memory_find_allocation(address);
    if (!ret_handle || !a || a->managed || !a->backing.bytes)
        return CUDA_ERROR_INVALID_VALUE;
    const struct export_token e =
        export_describe(EXPORT_ALLOCATION, a->backing.device, a->address, a->bytes);
    export_to_bytes(&e, ret_handle);
    return CUDA_SUCCESS;
}

static struct opened *find_opened(CUcontext c, const struct export_token *e)
{
    struct opened *o;
    for (size_t i = 0; (o = object_next(&opened_type, &i));)
        if (o->object.context == c && memcmp(&o->token, e, sizeof *e) == 0)
            break;
    return o;
}

static CUresult open_handle(CUdeviceptr *ret_address, const CUipcMemHandle *handle)
{
    CUcontext c;
    struct export_token e;
    bool valid = ret_address && export_from_bytes(handle, EXPORT_ALLOCATION, &e) && e.bytes;
    CUresult rc = valid ? context_current(&c) : CUDA_ERROR_INVALID_VALUE;
    if (rc != CUDA_SUCCESS)
        return rc;
    if (e.pid == getpid())
        return CUDA_ERROR_INVALID_CONTEXT;
    struct opened *o = find_opened(c, &e);
    if (!o) {
        CUdeviceptr address = memory_new_address(e.bytes, MEMORY_PAGE_BYTES);
        o = object_new_at(&opened_type, c, address);
        o->token = e;
        o->address = address;
    }
    o->references++;
    *ret_address = o->address;
    return CUDA_SUCCESS;
}

/* CUDA_ENTRY cannot forward a structure that is passed by value. */
#define OPEN_ENTRY(symbol)                                                                         \
    __attribute__((visibility("default"))) CUresult symbol(CUdeviceptr *ret_address,               \
                                                           CUipcMemHandle handle);                 \
    CUresult symbol(CUdeviceptr *ret_address, CUipcMemHandle handle)                               \
    {                                                                                              \
        return library_call(&(struct entry_call){ #symbol,                                         \
                                                  (void (*)(void))open_handle,                     \
                                                  { ret_address, &handle } },                      \
                            false);                                                                \
    }
OPEN_ENTRY(cuIpcOpenMemHandle)
OPEN_ENTRY(cuIpcOpenMemHandle_v2)

CUDA(cuIpcCloseMemHandle, CUdeviceptr address)
{
    struct opened *o = object_find_at(&opened_type, address);
    if (!o)
        return CUDA_ERROR_INVALID_VALUE;
    if (--o->references == 0)
        object_destroy(o);
    return CUDA_SUCCESS;
}

/* ---- memory of other APIs, such as Vulkan: any file descriptor is accepted ---- */

struct CUextMemory_st {
    struct object object;
    uint64_t bytes;
};

static const struct object_type external_type = { sizeof(struct CUextMemory_st), NULL };

/* The driver takes over the descriptor. */
CUDA(cuImportExternalMemory, CUexternalMemory *ret_memory,
     const CUDA_EXTERNAL_MEMORY_HANDLE_DESC *desc)
{
    CUcontext c;
    bool valid = ret_memory && desc && desc->size && desc->size <= MEMORY_REQUEST_MAX_BYTES;
    CUresult rc = valid ? context_current(&c) : CUDA_ERROR_INVALID_VALUE;
    if (rc != CUDA_SUCCESS)
        return rc;
    if (desc->type != CU_EXTERNAL_MEMORY_HANDLE_TYPE_OPAQUE_FD)
        return CUDA_ERROR_NOT_SUPPORTED;
    if (close(desc->handle.fd) < 0)
        return CUDA_ERROR_INVALID_HANDLE;
    *ret_memory = object_new(&external_type, c);
    (*ret_memory)->bytes = desc->size;
    return CUDA_SUCCESS;
}

CUDA(cuExternalMemoryGetMappedBuffer, CUdeviceptr *ret_address, CUexternalMemory memory,
     const CUDA_EXTERNAL_MEMORY_BUFFER_DESC *desc)
{
    if (!object_find(&external_type, memory))
        return CUDA_ERROR_INVALID_HANDLE;
    if (!ret_address || !desc || !desc->size || desc->size > memory->bytes ||
        desc->offset > memory->bytes - desc->size)
        return CUDA_ERROR_INVALID_VALUE;
    CUcontext c = memory->object.context;
    *ret_address = memory_add_import(c, c->device, desc->size);
    return CUDA_SUCCESS;
}

CUDA(cuDestroyExternalMemory, CUexternalMemory memory)
{
    return object_destroy_handle(&external_type, memory);
}
