/* probe_cuda_loader.h - loads libcuda.so.1 for divvy-probe, and reports its errors. */
#ifndef DIVVY_SIM_PROBE_PROBE_CUDA_LOADER_H
#define DIVVY_SIM_PROBE_PROBE_CUDA_LOADER_H

#include "host/cuda/memory.h"

/* The exit codes, which the functions of divvy-probe also return. */
enum {
    EXIT_OTHER = 1,
    EXIT_MEMORY = 2,
    EXIT_NO_DEVICE = 3,
    EXIT_NO_LIBRARY = 4,
    EXIT_DAMAGED = 5,
};

extern struct probe_cuda {
    CUresult (*init)(unsigned flags);
    CUresult (*driver_version)(int *version);
    CUresult (*device_count)(int *count);
    CUresult (*device_get)(CUdevice *device, int ordinal);
    CUresult (*device_name)(char *name, int len, CUdevice device);
    CUresult (*device_uuid)(CUuuid *uuid, CUdevice device);
    CUresult (*mig_uuid)(CUuuid *uuid, CUdevice device); /* NULL before driver 470 */
    CUresult (*device_total)(size_t *bytes, CUdevice device);
    CUresult (*device_attribute)(int *value, int attribute, CUdevice device);
    CUresult (*context_create)(CUcontext *context, unsigned flags, CUdevice device);
    CUresult (*context_destroy)(CUcontext context);
    CUresult (*synchronize)(void);
    CUresult (*memory_info)(size_t *free_bytes, size_t *total_bytes);
    CUresult (*memory_alloc)(CUdeviceptr *address, size_t bytes);
    CUresult (*memory_alloc_managed)(CUdeviceptr *address, size_t bytes, unsigned flags);
    CUresult (*memory_free)(CUdeviceptr address);
    CUresult (*copy_to_device)(CUdeviceptr to, const void *from, size_t bytes);
    CUresult (*copy_to_host)(void *to, CUdeviceptr from, size_t bytes);
    CUresult (*module_load)(CUmodule *module, const void *image);
    CUresult (*module_function)(CUfunction *function, CUmodule module, const char *name);
    CUresult (*launch)(CUfunction function, unsigned gx, unsigned gy, unsigned gz, unsigned bx,
                       unsigned by, unsigned bz, unsigned shared_bytes, CUstream stream,
                       void **params, void **extra);
    CUresult (*event_create)(CUevent *event, unsigned flags);
    CUresult (*event_record)(CUevent event, CUstream stream);
    CUresult (*event_synchronize)(CUevent event);
    CUresult (*event_elapsed)(float *ms, CUevent start, CUevent end);
    CUresult (*error_name)(CUresult error, const char **name);
    CUresult (*error_text)(CUresult error, const char **text);
} cuda;

/* Fills `cuda`, with dlsym or with cuGetProcAddress. */
int probe_cuda_open(bool get_proc_address);
/* Prints a CUDA error and returns its exit code; 0 if there is no error. */
int probe_check(CUresult error, const char *doing);
/* Prints another error, and returns `status`. */
int probe_fail(int status, const char *message);
/* The last error message, or "". */
const char *probe_cuda_last_error(void);

#endif
