#include "sim/lib/cuda/memory/virtual_memory.h"

#include "sim/lib/cuda/memory/interprocess.h"

struct physical_memory {
    struct object object;
    CUmemAllocationProp props;
    struct device *device; /* NULL: host memory */
    uint64_t bytes;
    bool charged;
    uint32_t handles, mappings;
    struct contents contents;
};

/* A reservation, or a mapping inside one. */
struct range {
    struct object object;
    CUdeviceptr address;
    uint64_t bytes;
    struct physical_memory *memory;
};

static void release_physical(void *memory)
{
    struct physical_memory *p = memory;
    contents_done(&p->contents);
    if (p->charged)
        device_uncharge(p->device, p->bytes);
}

static void release_mapping(void *mapping)
{
    physical_memory_remove_mapping(((struct range *)mapping)->memory);
}

static const struct object_type physical_type = { sizeof(struct physical_memory),
                                                  release_physical };
static const struct object_type reservation_type = { sizeof(struct range), NULL };
static const struct object_type mapping_type = { sizeof(struct range), release_mapping };

static bool is_whole_pages(uint64_t bytes)
{
    return bytes && bytes % MEMORY_PAGE_BYTES == 0;
}

/* ---- physical memory ---- */

struct physical_memory *physical_memory_find(CUmemGenericAllocationHandle handle)
{
    struct physical_memory *p = object_find(&physical_type, (void *)(uintptr_t)handle);
    return p && p->handles ? p : NULL;
}

struct contents *physical_memory_next_contents(size_t *position)
{
    struct physical_memory *p = object_next(&physical_type, position);
    return p ? &p->contents : NULL;
}

void physical_memory_add_mapping(struct physical_memory *p)
{
    p->mappings++;
}

void physical_memory_remove_mapping(struct physical_memory *p)
{
    if (--p->mappings == 0 && !p->handles)
        object_destroy(p);
}

static struct physical_memory *new_physical(struct device *d, uint64_t bytes,
                                            CUmemGenericAllocationHandle *ret_handle)
{
    struct physical_memory *p = object_new(&physical_type, NULL);
    p->props.type = CU_MEM_ALLOCATION_TYPE_PINNED;
    p->props.location = d ? (CUmemLocation){ CU_MEM_LOCATION_TYPE_DEVICE, d->ordinal }
                          : (CUmemLocation){ CU_MEM_LOCATION_TYPE_HOST, 0 };
    p->device = d;
    p->bytes = bytes;
    p->handles = 1;
    *ret_handle = (uintptr_t)p;
    return p;
}

CUDA(cuMemGetAllocationGranularity, size_t *ret_bytes, const void *props)
{
    if (!ret_bytes || !props)
        return CUDA_ERROR_INVALID_VALUE;
    *ret_bytes = MEMORY_PAGE_BYTES;
    return CUDA_SUCCESS;
}
CUDA_ALIAS(cuMulticastGetGranularity, cuMemGetAllocationGranularity)

CUDA(cuMemCreate, CUmemGenericAllocationHandle *ret_handle, size_t bytes,
     const CUmemAllocationProp *props, unsigned long long flags)
{
    struct device *d;
    bool valid = ret_handle && is_whole_pages(bytes) && props &&
                 props->type == CU_MEM_ALLOCATION_TYPE_PINNED && !flags;
    CUresult rc = valid ? memory_find_location(&props->location, &d) : CUDA_ERROR_INVALID_VALUE;
    if (rc == CUDA_SUCCESS && d)
        rc = memory_charge(d, bytes);
    if (rc != CUDA_SUCCESS)
        return rc;
    struct physical_memory *p = new_physical(d, bytes, ret_handle);
    p->props = *props;
    p->charged = d;
    return CUDA_SUCCESS;
}

CUDA(cuMemRelease, CUmemGenericAllocationHandle handle)
{
    struct physical_memory *p = physical_memory_find(handle);
    if (!p)
        return CUDA_ERROR_INVALID_VALUE;
    if (--p->handles == 0 && !p->mappings)
        object_destroy(p);
    return CUDA_SUCCESS;
}

CUDA(cuMemGetAllocationPropertiesFromHandle, CUmemAllocationProp *ret_props,
     CUmemGenericAllocationHandle handle)
{
    const struct physical_memory *p = physical_memory_find(handle);
    if (!p || !ret_props)
        return CUDA_ERROR_INVALID_VALUE;
    *ret_props = p->props;
    return CUDA_SUCCESS;
}

CUDA(cuMemExportToShareableHandle, int *ret_fd, CUmemGenericAllocationHandle handle, int type,
     unsigned long long flags)
{
    const struct physical_memory *p = physical_memory_find(handle);
    if (!p || flags || !(p->props.requestedHandleTypes & type))
        return CUDA_ERROR_INVALID_VALUE;
    const struct export_token token = export_describe(EXPORT_PHYSICAL, p->device, 0, p->bytes);
    return export_to_descriptor(&token, type, ret_fd);
}

CUDA(cuMemImportFromShareableHandle, CUmemGenericAllocationHandle *ret_handle, void *shared,
     int type)
{
    struct export_token token;
    CUresult rc = ret_handle ? export_from_descriptor(shared, type, EXPORT_PHYSICAL, &token)
                             : CUDA_ERROR_INVALID_VALUE;
    if (rc == CUDA_SUCCESS)
        new_physical(export_device(&token), token.bytes, ret_handle)->props.requestedHandleTypes =
            type;
    return rc;
}

/* A multicast object has no memory of its own. */
CUDA(cuMulticastCreate, CUmemGenericAllocationHandle *ret_handle,
     const CUmulticastObjectProp *props)
{
    if (!device_count())
        return CUDA_ERROR_NOT_INITIALIZED;
    if (!ret_handle || !props || !props->numDevices || !is_whole_pages(props->size))
        return CUDA_ERROR_INVALID_VALUE;
    new_physical(NULL, props->size, ret_handle)->props.requestedHandleTypes =
        (int)props->handleTypes;
    return CUDA_SUCCESS;
}

/* ---- addresses ---- */

static struct range *find_overlap(const struct object_type *type, CUdeviceptr address,
                                  uint64_t bytes)
{
    struct range *r;
    for (size_t i = 0; (r = object_next(type, &i));)
        if (r->address - address < bytes || address - r->address < r->bytes)
            break;
    return r;
}

bool virtual_memory_find_region(CUdeviceptr address, struct region *ret)
{
    struct range *m = find_overlap(&mapping_type, address, 1);
    if (m)
        *ret = (struct region){ .owner = &m->object,
                                .device = m->memory->device,
                                .address = m->address,
                                .bytes = m->bytes,
                                .contents = &m->memory->contents };
    return m;
}

/* The requested address is only a hint, and is not followed. */
CUDA(cuMemAddressReserve, CUdeviceptr *ret_address, size_t bytes, size_t alignment,
     CUdeviceptr hint, unsigned long long flags)
{
    if (!device_count())
        return CUDA_ERROR_NOT_INITIALIZED;
    if (!ret_address || !is_whole_pages(bytes) || (alignment & (alignment - 1)) ||
        hint % MEMORY_PAGE_BYTES || flags)
        return CUDA_ERROR_INVALID_VALUE;
    if (bytes > MEMORY_REQUEST_MAX_BYTES || alignment > MEMORY_REQUEST_MAX_BYTES)
        return CUDA_ERROR_OUT_OF_MEMORY;
    struct range *r = object_new(&reservation_type, NULL);
    r->bytes = bytes;
    r->address = *ret_address =
        memory_new_address(bytes, alignment > MEMORY_PAGE_BYTES ? alignment : MEMORY_PAGE_BYTES);
    return CUDA_SUCCESS;
}

CUDA(cuMemAddressFree, CUdeviceptr address, size_t bytes)
{
    struct range *r = find_overlap(&reservation_type, address, 1);
    if (!r || r->address != address || r->bytes != bytes ||
        find_overlap(&mapping_type, address, bytes))
        return CUDA_ERROR_INVALID_VALUE;
    object_destroy(r);
    return CUDA_SUCCESS;
}

CUDA(cuMemMap, CUdeviceptr address, size_t bytes, size_t offset,
     CUmemGenericAllocationHandle handle, unsigned long long flags)
{
    struct physical_memory *p = physical_memory_find(handle);
    const struct range *reserved = find_overlap(&reservation_type, address, 1);
    if (!p || !reserved || offset || flags || !is_whole_pages(address) || !is_whole_pages(bytes) ||
        bytes > p->bytes || bytes > reserved->address + reserved->bytes - address ||
        find_overlap(&mapping_type, address, bytes))
        return CUDA_ERROR_INVALID_VALUE;
    struct range *m = object_new_at(&mapping_type, NULL, address);
    m->address = address;
    m->bytes = bytes;
    m->memory = p;
    physical_memory_add_mapping(p);
    return CUDA_SUCCESS;
}

/* Does the range consist of whole, adjacent mappings? */
static bool is_mapped(CUdeviceptr address, uint64_t bytes)
{
    uint64_t covered = 0;
    for (const struct range *m;
         covered < bytes && (m = object_find_at(&mapping_type, address + covered));)
        covered += m->bytes;
    return bytes && covered == bytes;
}

CUDA(cuMemUnmap, CUdeviceptr address, size_t bytes)
{
    if (!is_mapped(address, bytes))
        return CUDA_ERROR_INVALID_VALUE;
    for (CUdeviceptr end = address + bytes; address < end;) {
        struct range *m = object_find_at(&mapping_type, address);
        address += m->bytes;
        object_destroy(m);
    }
    return CUDA_SUCCESS;
}

CUDA(cuMemSetAccess, CUdeviceptr address, size_t bytes, const CUmemAccessDesc *access, size_t count)
{
    return access && count && is_mapped(address, bytes) ? CUDA_SUCCESS : CUDA_ERROR_INVALID_VALUE;
}

CUDA(cuMemRetainAllocationHandle, CUmemGenericAllocationHandle *ret_handle, void *address)
{
    const struct range *m = find_overlap(&mapping_type, (uintptr_t)address, 1);
    if (!m || !ret_handle)
        return CUDA_ERROR_INVALID_VALUE;
    m->memory->handles++;
    *ret_handle = (uintptr_t)m->memory;
    return CUDA_SUCCESS;
}
