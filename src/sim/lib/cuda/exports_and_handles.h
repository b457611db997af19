/*
 * exports_and_handles.h - how the simulated libcuda.so.1 defines its functions, and the handles
 * that they take.
 *
 * CUDA(name, parameters) declares and defines an exported function. Its body runs after the call's
 * override (sim/call_override.h), with the library's only lock held. Calling it from inside the
 * library reaches the body alone.
 *
 * Every handle points to a struct that begins with a struct object. A table of the live objects
 * turns a stale or foreign handle into an error instead of a crash.
 *
 * A forked child starts without objects. Unlike with the real driver, it may create new ones.
 */
#ifndef DIVVY_SIM_LIB_CUDA_EXPORTS_AND_HANDLES_H
#define DIVVY_SIM_LIB_CUDA_EXPORTS_AND_HANDLES_H

#include "host/cuda/cuda.h"
#include "sim/lib/entry_points.h"

/* NOLINTBEGIN(readability-function-size): the parameter count is that of the driver's ABI. */
#define CUDA_ENTRY(symbol, body, per_thread)                                                       \
    __attribute__((visibility("default"))) int entry_##symbol(ENTRY_PARAMETERS) __asm__(#symbol);  \
    int entry_##symbol(ENTRY_PARAMETERS)                                                           \
    {                                                                                              \
        return library_call(&(struct entry_call){ #symbol,                                         \
                                                  (void (*)(void))(body),                          \
                                                  { a, b, c, d, e, f, g, h, i, j, k } },           \
                            per_thread);                                                           \
    }
/* NOLINTEND(readability-function-size) */

#define CUDA(name, ...)                                                                            \
    ENTRY_BODY(CUresult, name, __VA_ARGS__);                                                       \
    CUDA_ENTRY(name, name, false)                                                                  \
    CUresult name(__VA_ARGS__)

/* A function and its _ptsz twin. */
#define CUDA_STREAM(name, ...)                                                                     \
    ENTRY_BODY(CUresult, name, __VA_ARGS__);                                                       \
    CUDA_ENTRY(name, name, false)                                                                  \
    CUDA_ENTRY(name##_ptsz, name, true)                                                            \
    CUresult name(__VA_ARGS__)

/* Another symbol for the same body. */
#define CUDA_ALIAS(symbol, name) CUDA_ENTRY(symbol, name, false)

CUresult library_call(const struct entry_call *call, bool per_thread);
/* Is the running function a _ptsz twin? Valid until the lock is released. */
bool library_call_is_per_thread(void);

/* For a body that must sleep. Afterwards, any object may have been destroyed. */
void library_unlock(void);
void library_lock(void);

/* While calls are blocked, new ones wait before their body. Those that have begun continue. */
void library_block_calls(bool blocked);
/* Has a call begun, and released the lock to sleep? */
bool library_has_running_calls(void);
/* Starts a detached thread that blocks all signals, which belong to the program. */
bool library_start_thread(void *(*run)(void *), void *argument);

/* NULL if no machine is up. */
struct machine *library_machine(void);

/* ---- objects ---- */

struct object_type {
    size_t size;
    void (*release)(void *object); /* frees what the object holds; may be NULL */
};

struct object {
    const struct object_type *type;
    uint64_t key;
    uint64_t id;       /* unlike a handle, it is never reused */
    CUcontext context; /* it is destroyed with this context; may be NULL */
};

/* A zeroed object, whose handle is its pointer. */
void *object_new(const struct object_type *type, CUcontext context);
/* NULL unless the handle is a live object of this type. */
void *object_find(const struct object_type *type, const void *handle);
/* The same for objects whose handle is a device address. */
void *object_new_at(const struct object_type *type, CUcontext context, uint64_t address);
void *object_find_at(const struct object_type *type, uint64_t address);
/* Walks the objects of a type, starting with *position 0. None may be created or destroyed. */
void *object_next(const struct object_type *type, size_t *position);

void object_destroy(void *object);
/* Destroys the object, or returns CUDA_ERROR_INVALID_HANDLE. */
CUresult object_destroy_handle(const struct object_type *type, const void *handle);
void object_destroy_all_of(CUcontext context);

#endif
