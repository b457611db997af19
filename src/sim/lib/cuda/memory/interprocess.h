/*
 * interprocess.h - what a process gives another one to share GPU memory.
 *
 * The exporter alone is charged for the memory. An import does not keep it allocated.
 */
#ifndef DIVVY_SIM_LIB_CUDA_MEMORY_INTERPROCESS_H
#define DIVVY_SIM_LIB_CUDA_MEMORY_INTERPROCESS_H

#include "sim/lib/cuda/memory/memory.h"

enum export_kind { EXPORT_ALLOCATION, EXPORT_PHYSICAL, EXPORT_POOL, EXPORT_POOL_ALLOCATION };

struct export_token {
    uint32_t magic, kind;
    int32_t pid;
    uint32_t gpu; /* the machine's ordinal; UINT32_MAX: host memory */
    uint64_t address, bytes;
};

/* `d` is NULL for host memory. */
struct export_token export_describe(enum export_kind kind, const struct device *d,
                                    CUdeviceptr address, uint64_t bytes);
/* NULL for host memory, or if this process cannot see the GPU. */
struct device *export_device(const struct export_token *e);

/* The opaque structures of 64 bytes. False: the bytes are not an export of this kind. */
void export_to_bytes(const struct export_token *e, void *ret_bytes);
bool export_from_bytes(const void *bytes, enum export_kind kind, struct export_token *ret);

/* `type` is a CU_MEM_HANDLE_TYPE; only file descriptors are supported. */
CUresult export_to_descriptor(const struct export_token *e, int type, int *ret_fd);
CUresult export_from_descriptor(const void *handle, int type, enum export_kind kind,
                                struct export_token *ret);

/* Has this process ever exported or imported memory? */
bool export_was_used(void);
/* In a forked child, which has not. */
void export_forget_all(void);

#endif
