#include "sim/probe/probe_cuda_loader.h"

#include <dlfcn.h>
#include <stdio.h>
#include <string.h>

#include "base/macros.h"

struct probe_cuda cuda;

static const struct symbol {
    void *to;
    const char *name, *suffix;
    int version; /* for cuGetProcAddress */
    bool optional;
} symbols[] = {
    { &cuda.init, "cuInit", "", 2000, false },
    { &cuda.driver_version, "cuDriverGetVersion", "", 2020, false },
    { &cuda.device_count, "cuDeviceGetCount", "", 2000, false },
    { &cuda.device_get, "cuDeviceGet", "", 2000, false },
    { &cuda.device_name, "cuDeviceGetName", "", 2000, false },
    { &cuda.device_uuid, "cuDeviceGetUuid", "", 9020, false },
    { &cuda.mig_uuid, "cuDeviceGetUuid", "_v2", 11040, true },
    { &cuda.device_total, "cuDeviceTotalMem", "_v2", 3020, false },
    { &cuda.device_attribute, "cuDeviceGetAttribute", "", 2000, false },
    { &cuda.context_create, "cuCtxCreate", "_v2", 3020, false },
    { &cuda.context_destroy, "cuCtxDestroy", "_v2", 4000, false },
    { &cuda.synchronize, "cuCtxSynchronize", "", 2000, false },
    { &cuda.memory_info, "cuMemGetInfo", "_v2", 3020, false },
    { &cuda.memory_alloc, "cuMemAlloc", "_v2", 3020, false },
    { &cuda.memory_alloc_managed, "cuMemAllocManaged", "", 6000, false },
    { &cuda.memory_free, "cuMemFree", "_v2", 3020, false },
    { &cuda.copy_to_device, "cuMemcpyHtoD", "_v2", 3020, false },
    { &cuda.copy_to_host, "cuMemcpyDtoH", "_v2", 3020, false },
    { &cuda.module_load, "cuModuleLoadData", "", 2000, false },
    { &cuda.module_function, "cuModuleGetFunction", "", 2000, false },
    { &cuda.launch, "cuLaunchKernel", "", 4000, false },
    { &cuda.event_create, "cuEventCreate", "", 2000, false },
    { &cuda.event_record, "cuEventRecord", "", 2000, false },
    { &cuda.event_synchronize, "cuEventSynchronize", "", 2000, false },
    { &cuda.event_elapsed, "cuEventElapsedTime", "", 2000, false },
    { &cuda.error_name, "cuGetErrorName", "", 6000, false },
    { &cuda.error_text, "cuGetErrorString", "", 6000, false },
};

static char last_error[256];

const char *probe_cuda_last_error(void)
{
    return last_error;
}

static int exit_code(CUresult error)
{
    return error == CUDA_ERROR_NO_DEVICE       ? EXIT_NO_DEVICE
           : error == CUDA_ERROR_OUT_OF_MEMORY ? EXIT_MEMORY
                                               : EXIT_OTHER;
}

int probe_fail(int status, const char *message)
{
    (void)snprintf(last_error, sizeof last_error, "%s", message); /* may truncate */
    (void)fflush(stdout); /* keeps the order if both go to one file; main checks for errors */
    fprintf(stderr, "divvy-probe: %s\n", last_error);
    return status;
}

int probe_check(CUresult error, const char *doing)
{
    const char *name = NULL;
    const char *text = NULL;
    if (error == 0)
        return 0;
    (void)cuda.error_name(error, &name); /* NULL for an unknown error */
    (void)cuda.error_text(error, &text);
    char message[sizeof last_error];
    (void)snprintf(message, sizeof message, "CUDA error %d (%s) while %s: %s", error,
                   name ? name : "?", doing, text ? text : "no description"); /* may truncate */
    return probe_fail(exit_code(error), message);
}

/* The older function ignores the last argument. */
typedef CUresult (*lookup_fn)(const char *name, void **function, int version, cuuint64_t flags,
                              CUdriverProcAddressQueryResult *status);

static void *resolve(void *library, lookup_fn lookup, const struct symbol *s)
{
    char exported[64];
    void *function = NULL;
    if (lookup)
        return lookup(s->name, &function, s->version, 0, NULL) == CUDA_SUCCESS ? function : NULL;
    (void)snprintf(exported, sizeof exported, "%s%s", s->name, s->suffix); /* fits */
    return dlsym(library, exported);
}

static int lacks(const char *name, const char *suffix)
{
    (void)snprintf(last_error, sizeof last_error, "libcuda.so.1 lacks %s%s; it is too old", name,
                   suffix); /* fits */
    fprintf(stderr, "divvy-probe: %s\n", last_error);
    return EXIT_NO_LIBRARY;
}

int probe_cuda_open(bool get_proc_address)
{
    void *library = dlopen("libcuda.so.1", RTLD_NOW | RTLD_LOCAL);
    if (!library) {
        (void)snprintf(last_error, sizeof last_error, "%s", dlerror()); /* may truncate */
        fprintf(stderr,
                "divvy-probe: %s; it comes with the NVIDIA driver, or from: eval "
                "\"$(divvy-sim env)\"\n",
                last_error);
        return EXIT_NO_LIBRARY;
    }
    void *lookup = get_proc_address ? dlsym(library, "cuGetProcAddress_v2") : NULL;
    if (get_proc_address && !lookup && !(lookup = dlsym(library, "cuGetProcAddress")))
        return lacks("cuGetProcAddress", "");
    for (const struct symbol *s = symbols; s < symbols + ARRAY_LEN(symbols); s++) {
        void *function = resolve(library, (lookup_fn)lookup, s);
        if (!function && !s->optional)
            return lacks(s->name, s->suffix);
        memcpy(s->to, &function, sizeof function);
    }
    return 0;
}
