#include "sim/lib/cuda/exports_and_handles.h"

#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/map.h"
#include "sim/lib/cuda/checkpoint/channel.h"
#include "sim/lib/cuda/checkpoint/target.h"
#include "sim/lib/cuda/graph/capture.h"
#include "sim/lib/cuda/memory/interprocess.h"
#include "sim/lib/cuda/mps_client.h"

#define DEVICE_ADDRESS_KEY (UINT64_C(1) << 63) /* no host pointer has this bit */
#define RECENT_BITS 6
#define RECENT_MAX (1 << RECENT_BITS)

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t unblocked = PTHREAD_COND_INITIALIZER;
static bool calls_blocked;
static size_t running_calls;
static struct machine *machine;
static bool call_is_per_thread;
static __attribute__((used)) struct map inherited; /* the parent's objects, for leak checkers */
static struct map objects;
static struct object *recent[RECENT_MAX]; /* a direct-mapped cache of it: launches repeat handles */

/* ---- calls ---- */

void library_lock(void)
{
    (void)pthread_mutex_lock(&lock); /* a default mutex: cannot fail */
}

void library_unlock(void)
{
    (void)pthread_mutex_unlock(&lock); /* as above */
}

struct machine *library_machine(void)
{
    return __atomic_load_n(&machine, __ATOMIC_ACQUIRE);
}

struct machine *entry_machine(void)
{
    return library_machine();
}

int entry_permission_error(const struct entry_call *)
{
    return CUDA_SUCCESS;
}

static void open_machine(void)
{
    struct machine *m;
    library_lock();
    if (!machine && machine_open(NULL, &m, NULL) == 0)
        __atomic_store_n(&machine, m, __ATOMIC_RELEASE);
    library_unlock();
}

/* Most machines have no overrides, and that can only change with the state's version. */
static CUresult apply_override(const struct entry_call *call)
{
    static uint64_t plain_version = UINT64_MAX;
    if (!library_machine())
        open_machine();
    const struct machine *m = library_machine();
    uint64_t version = m ? machine_version(m) : 0;
    if (!m || version == __atomic_load_n(&plain_version, __ATOMIC_RELAXED))
        return CUDA_SUCCESS;
    auto_free struct sim_overrides *all = machine_overrides(m);
    if (!all)
        __atomic_store_n(&plain_version, version, __ATOMIC_RELAXED);
    return entry_apply_override(all, call);
}

CUresult library_call(const struct entry_call *call, bool per_thread)
{
    CUresult rc = apply_override(call);
    if (rc != CUDA_SUCCESS)
        return rc;
    library_lock();
    while (calls_blocked)
        (void)pthread_cond_wait(&unblocked, &lock); /* cannot fail with the mutex held */
    call_is_per_thread = per_thread;
    running_calls++;
    rc = entry_run(call);
    running_calls--;
    library_unlock();
    return rc;
}

void library_block_calls(bool blocked)
{
    calls_blocked = blocked;
    (void)pthread_cond_broadcast(&unblocked); /* cannot fail */
}

bool library_has_running_calls(void)
{
    return running_calls > 0;
}

bool library_start_thread(void *(*run)(void *), void *argument)
{
    pthread_t thread;
    sigset_t all, before;
    (void)sigfillset(&all); /* neither this nor setting the mask can fail */
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    bool started = pthread_create(&thread, NULL, run, argument) == 0;
    if (started)
        (void)pthread_detach(thread); /* cannot fail on a new thread */
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    return started;
}

bool library_call_is_per_thread(void)
{
    return call_is_per_thread;
}

/* The objects describe the parent's memory and work, so they are dropped, not destroyed. */
static void start_child(void)
{
    inherited = objects;
    objects = (struct map)MAP_INIT;
    memset(recent, 0, sizeof recent);
    device_forget_all();
    capture_forget_all();
    mps_client_forget();
    export_forget_all();
    checkpoint_channel_forget();
    checkpoint_target_forget();
    unblocked = (pthread_cond_t)PTHREAD_COND_INITIALIZER;
    calls_blocked = false;
    running_calls = 0;
    library_unlock();
}

static __attribute__((constructor)) void prepare_for_fork(void)
{
    (void)pthread_atfork(library_lock, library_unlock, start_child); /* only without memory */
}

/* ---- objects ---- */

static void *add_object(struct object *o, const struct object_type *type, CUcontext context,
                        uint64_t key)
{
    static uint64_t last_id;
    *o = (struct object){ .type = type, .key = key, .id = ++last_id, .context = context };
    map_put(&objects, key, o);
    return o;
}

void *object_new(const struct object_type *type, CUcontext context)
{
    struct object *o = mem_new(type->size);
    return add_object(o, type, context, (uintptr_t)o);
}

void *object_new_at(const struct object_type *type, CUcontext context, uint64_t address)
{
    return add_object(mem_new(type->size), type, context, address ^ DEVICE_ADDRESS_KEY);
}

static struct object **recent_slot(uint64_t key)
{
    return &recent[key * UINT64_C(0x9e3779b97f4a7c15) >> (64 - RECENT_BITS)];
}

static void *find_key(const struct object_type *type, uint64_t key)
{
    struct object **slot = recent_slot(key);
    if (!*slot || (*slot)->key != key)
        *slot = map_get(&objects, key);
    return *slot && (*slot)->type == type ? *slot : NULL;
}

void *object_find(const struct object_type *type, const void *handle)
{
    return find_key(type, (uintptr_t)handle);
}

void *object_find_at(const struct object_type *type, uint64_t address)
{
    return find_key(type, address ^ DEVICE_ADDRESS_KEY);
}

void *object_next(const struct object_type *type, size_t *position)
{
    struct object *o;
    while ((o = map_next(&objects, position)) && o->type != type)
        ;
    return o;
}

void object_destroy(void *object)
{
    struct object *o = object;
    (void)map_remove(&objects, o->key); /* returns `o` */
    *recent_slot(o->key) = NULL;
    if (o->type->release)
        o->type->release(o);
    free(o);
}

CUresult object_destroy_handle(const struct object_type *type, const void *handle)
{
    void *object = object_find(type, handle);
    if (!object)
        return CUDA_ERROR_INVALID_HANDLE;
    object_destroy(object);
    return CUDA_SUCCESS;
}

void object_destroy_all_of(CUcontext context)
{
    auto_free uint64_t *keys = mem_new((objects.count + 1) * sizeof *keys);
    size_t count = 0, position = 0;
    for (const struct object *o; (o = map_next(&objects, &position));)
        if (o->context == context)
            keys[count++] = o->key;
    for (size_t i = 0; i < count; i++) {
        void *o = map_get(&objects, keys[i]); /* NULL if an earlier one destroyed it */
        if (o)
            object_destroy(o);
    }
}
