#include "cuda/memory/graphs.h"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "cuda/capture_mode.h"
#include "cuda/memory/charge.h"
#include "cuda/memory/handle_table.h"
#include "cuda/memory/fork_safe_lock.h"

DRIVER_FUNCTION(cuGraphGetNodes, CUgraph, CUgraphNode *, size_t *);
DRIVER_FUNCTION(cuGraphNodeGetType, CUgraphNode, CUgraphNodeType *);
DRIVER_FUNCTION(cuGraphMemAllocNodeGetParams, CUgraphNode, CUDA_MEM_ALLOC_NODE_PARAMS *);
DRIVER_FUNCTION(cuGraphChildGraphNodeGetGraph, CUgraphNode, CUgraph *);
DRIVER_FUNCTION(cuDeviceGetGraphMemAttribute, CUdevice, CUgraphMem_attribute, void *);

/* An executable graph's memory on one device. */
struct graph_memory {
    uint64_t bytes;    /* the sum of its allocation nodes */
    uint64_t reserved; /* charged for it until its next launch */
    uint64_t cached;   /* in the driver's cache since its last launch */
};

struct graph {
    struct graph_memory on[SHIM_DEVICES_MAX];
};

static struct {
    struct state_lock lock;
    struct handle_table graphs; /* only those with allocation nodes */
    _Atomic bool in_use;        /* lets most programs launch without the lock */
    uint64_t cache_bytes[SHIM_DEVICES_MAX];
} state;

DEFINE_STATE_LOCK(state)

static void add_nodes(CUgraph source, struct graph *graph)
{
    size_t count = 0;
    if (DRIVER(cuGraphGetNodes)(source, NULL, &count) != CUDA_SUCCESS || count == 0)
        return;
    auto_free CUgraphNode *nodes = calloc(count, sizeof *nodes);
    if (!nodes || DRIVER(cuGraphGetNodes)(source, nodes, &count) != CUDA_SUCCESS)
        return;
    for (size_t i = 0; i < count; i++) {
        CUgraphNodeType type = CU_GRAPH_NODE_TYPE_EMPTY;
        CUDA_MEM_ALLOC_NODE_PARAMS params;
        CUgraph child;
        (void)DRIVER(cuGraphNodeGetType)(nodes[i], &type); /* an error leaves it empty */
        if (type == CU_GRAPH_NODE_TYPE_GRAPH &&
            DRIVER(cuGraphChildGraphNodeGetGraph)(nodes[i], &child) == CUDA_SUCCESS)
            add_nodes(child, graph);
        if (type != CU_GRAPH_NODE_TYPE_MEM_ALLOC ||
            DRIVER(cuGraphMemAllocNodeGetParams)(nodes[i], &params) != CUDA_SUCCESS)
            continue;
        struct shim_gpu *gpu = gpu_of_location(&params.poolProps.location);
        if (gpu)
            graph->on[gpu->device].bytes += charge_round(params.bytesize);
    }
}

static bool has_memory(const struct graph *graph)
{
    for (CUdevice device = 0; device < SHIM_DEVICES_MAX; device++)
        if (graph->on[device].bytes)
            return true;
    return false;
}

static struct graph *find_graph(CUgraphExec handle)
{
    struct handle_entry *entry = handle_table_find(&state.graphs, (uintptr_t)handle);
    return entry ? entry->owner : NULL;
}

/* Reserves what the next launch may allocate. Returns the GPU that has no room for it, or NULL. */
static struct shim_gpu *reserve_graph(struct graph *graph)
{
    for (CUdevice device = 0; device < SHIM_DEVICES_MAX; device++) {
        struct graph_memory *memory = &graph->on[device];
        if (memory->bytes <= memory->reserved + memory->cached)
            continue;
        uint64_t missing = memory->bytes - memory->reserved - memory->cached;
        if (!charge_try(gpu_of_device(device), missing))
            return gpu_of_device(device);
        memory->reserved += missing;
    }
    return NULL;
}

static void release_graph(struct graph *graph)
{
    for (CUdevice device = 0; device < SHIM_DEVICES_MAX; device++) {
        if (graph->on[device].reserved)
            charge_release(gpu_of_device(device), graph->on[device].reserved);
        graph->on[device].reserved = 0;
    }
}

/* Charges the cache's current size in place of its last one and of `reserved`. */
static void charge_cache(struct shim_gpu *gpu, uint64_t reserved)
{
    uint64_t *charged = &state.cache_bytes[gpu->device];
    cuuint64_t bytes = *charged + reserved;
    RELAX_CAPTURE_MODE();
    (void)DRIVER(cuDeviceGetGraphMemAttribute)(gpu->device, CU_GRAPH_MEM_ATTR_RESERVED_MEM_CURRENT,
                                               &bytes); /* an error keeps the estimate */
    charge_adjust(gpu, *charged + reserved, bytes);
    *charged = bytes;
}

static struct shim_gpu *reserve_for_launch(CUgraphExec handle)
{
    LOCK_STATE();
    struct graph *graph = find_graph(handle);
    return graph ? reserve_graph(graph) : NULL;
}

CUresult graph_before_launch(CUgraphExec handle)
{
    struct shim_gpu *full = state.in_use ? reserve_for_launch(handle) : NULL;
    if (!full)
        return CUDA_SUCCESS;
    charge_reclaim(full);
    return reserve_for_launch(handle) ? CUDA_ERROR_OUT_OF_MEMORY : CUDA_SUCCESS;
}

CUresult graph_after_launch(CUgraphExec handle, CUresult result)
{
    if (!state.in_use || result != CUDA_SUCCESS)
        return result;
    LOCK_STATE();
    struct graph *graph = find_graph(handle);
    for (CUdevice device = 0; graph && device < SHIM_DEVICES_MAX; device++) {
        struct graph_memory *memory = &graph->on[device];
        if (memory->bytes == 0)
            continue;
        charge_cache(gpu_of_device(device), memory->reserved);
        memory->reserved = 0;
        memory->cached = memory->bytes;
    }
    return result;
}

/* After a trim. The driver does not say whose memory it released, so it may be any graph's. */
static void charge_trimmed_cache(struct shim_gpu *gpu)
{
    LOCK_STATE();
    uint64_t before = state.cache_bytes[gpu->device];
    charge_cache(gpu, 0);
    uint64_t released = subtract_or_zero(before, state.cache_bytes[gpu->device]);
    struct handle_entry *entry = NULL;
    while ((entry = handle_table_next(&state.graphs, entry))) {
        struct graph_memory *memory = &((struct graph *)entry->owner)->on[gpu->device];
        memory->cached = subtract_or_zero(memory->cached, released);
    }
}

HOOK(cuDeviceGraphMemTrim, CUdevice device)
{
    CUresult r = DRIVER(cuDeviceGraphMemTrim)(device);
    struct shim_gpu *gpu = r == CUDA_SUCCESS && state.in_use ? gpu_of_device(device) : NULL;
    if (gpu)
        charge_trimmed_cache(gpu);
    return r;
}

void graphs_trim(struct shim_gpu *gpu)
{
    if (!state.in_use)
        return;
    RELAX_CAPTURE_MODE();
    if (DRIVER(cuDeviceGraphMemTrim)(gpu->device) == CUDA_SUCCESS)
        charge_trimmed_cache(gpu);
}

HOOK(cuGraphUpload, CUgraphExec graph, CUstream stream)
{
    CUresult r = graph_before_launch(graph);
    return r == CUDA_SUCCESS ? graph_after_launch(graph, DRIVER(cuGraphUpload)(graph, stream)) : r;
}

HOOK(cuGraphUpload_ptsz, CUgraphExec graph, CUstream stream)
{
    CUresult r = graph_before_launch(graph);
    if (r != CUDA_SUCCESS)
        return r;
    return graph_after_launch(graph, DRIVER(cuGraphUpload_ptsz)(graph, stream));
}

/* An update needs only the memory that the graph does not have yet. */
static void credit_old_memory(CUgraphExec updated, struct graph *graph)
{
    LOCK_STATE();
    const struct graph *old = find_graph(updated);
    for (CUdevice device = 0; old && device < SHIM_DEVICES_MAX; device++)
        graph->on[device].cached = old->on[device].reserved + old->on[device].cached;
}

/* Reserves the memory of `source`, for a new executable graph or an update of `updated`. */
static bool begin_graph(CUgraph source, CUgraphExec updated, struct graph *graph)
{
    *graph = (struct graph){ 0 };
    if (source)
        add_nodes(source, graph);
    if (updated)
        credit_old_memory(updated, graph);
    struct shim_gpu *full = reserve_graph(graph);
    if (full) {
        charge_reclaim(full);
        full = reserve_graph(graph);
    }
    if (full)
        release_graph(graph);
    return !full;
}

static void merge_graph(struct graph *into, const struct graph *graph)
{
    for (CUdevice device = 0; device < SHIM_DEVICES_MAX; device++) {
        into->on[device].bytes = graph->on[device].bytes;
        into->on[device].reserved += graph->on[device].reserved;
    }
}

static struct graph *find_or_add_graph(CUgraphExec handle)
{
    struct graph *graph = find_graph(handle);
    if (graph)
        return graph;
    auto_free struct graph *added = calloc(1, sizeof *added);
    if (!added || !handle_table_put(&state.graphs, (struct handle_entry){ .key = (uintptr_t)handle,
                                                                          .owner = added }))
        return NULL;
    state.in_use = true;
    return take_ptr(added);
}

/* Gives the reservation to *handle, or releases it if the driver failed. Returns `result`. */
static CUresult finish_graph(struct graph *graph, const CUgraphExec *handle, CUresult result)
{
    if (!has_memory(graph))
        return result;
    LOCK_STATE();
    /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): the driver rejects a null pointer */
    struct graph *kept = result == CUDA_SUCCESS ? find_or_add_graph(*handle) : NULL;
    if (kept)
        merge_graph(kept, graph);
    else
        release_graph(graph);
    return result;
}

HOOK(cuGraphInstantiate, CUgraphExec *handle, CUgraph source, CUgraphNode *error_node, char *log,
     size_t log_size)
{
    struct graph graph;
    if (!begin_graph(handle ? source : NULL, NULL, &graph))
        return CUDA_ERROR_OUT_OF_MEMORY;
    return finish_graph(&graph, handle,
                        DRIVER(cuGraphInstantiate)(handle, source, error_node, log, log_size));
}

HOOK(cuGraphInstantiate_v2, CUgraphExec *handle, CUgraph source, CUgraphNode *error_node, char *log,
     size_t log_size)
{
    struct graph graph;
    if (!begin_graph(handle ? source : NULL, NULL, &graph))
        return CUDA_ERROR_OUT_OF_MEMORY;
    return finish_graph(&graph, handle,
                        DRIVER(cuGraphInstantiate_v2)(handle, source, error_node, log, log_size));
}

HOOK(cuGraphInstantiateWithFlags, CUgraphExec *handle, CUgraph source, unsigned long long flags)
{
    struct graph graph;
    if (!begin_graph(handle ? source : NULL, NULL, &graph))
        return CUDA_ERROR_OUT_OF_MEMORY;
    return finish_graph(&graph, handle, DRIVER(cuGraphInstantiateWithFlags)(handle, source, flags));
}

DRIVER_FUNCTION(cuGraphInstantiateWithParams, CUgraphExec *, CUgraph,
                CUDA_GRAPH_INSTANTIATE_PARAMS *);

static CUresult instantiate_with_params(cuGraphInstantiateWithParams_type *instantiate,
                                        CUgraphExec *handle, CUgraph source,
                                        CUDA_GRAPH_INSTANTIATE_PARAMS *params)
{
    struct graph graph;
    if (!handle || !params)
        return instantiate(handle, source, params);
    if (!begin_graph(source, NULL, &graph)) {
        params->hErrNode_out = NULL;
        params->result_out = CUDA_GRAPH_INSTANTIATE_ERROR;
        return CUDA_ERROR_OUT_OF_MEMORY;
    }
    CUresult r = finish_graph(&graph, handle, instantiate(handle, source, params));
    if (r == CUDA_SUCCESS && (params->flags & CUDA_GRAPH_INSTANTIATE_FLAG_UPLOAD))
        return graph_after_launch(*handle, r);
    return r;
}

HOOK(cuGraphInstantiateWithParams, CUgraphExec *handle, CUgraph source,
     CUDA_GRAPH_INSTANTIATE_PARAMS *params)
{
    return instantiate_with_params(DRIVER(cuGraphInstantiateWithParams), handle, source, params);
}

HOOK(cuGraphInstantiateWithParams_ptsz, CUgraphExec *handle, CUgraph source,
     CUDA_GRAPH_INSTANTIATE_PARAMS *params)
{
    return instantiate_with_params(DRIVER(cuGraphInstantiateWithParams_ptsz), handle, source,
                                   params);
}

HOOK(cuGraphExecUpdate, CUgraphExec handle, CUgraph source, CUgraphNode *error_node,
     CUgraphExecUpdateResult *result)
{
    struct graph graph;
    if (begin_graph(handle ? source : NULL, handle, &graph))
        return finish_graph(&graph, &handle,
                            DRIVER(cuGraphExecUpdate)(handle, source, error_node, result));
    if (result)
        *result = CU_GRAPH_EXEC_UPDATE_ERROR;
    return CUDA_ERROR_OUT_OF_MEMORY;
}

HOOK(cuGraphExecUpdate_v2, CUgraphExec handle, CUgraph source, CUgraphExecUpdateResultInfo *info)
{
    struct graph graph;
    if (begin_graph(handle ? source : NULL, handle, &graph))
        return finish_graph(&graph, &handle, DRIVER(cuGraphExecUpdate_v2)(handle, source, info));
    if (info)
        *info = (CUgraphExecUpdateResultInfo){ .result = CU_GRAPH_EXEC_UPDATE_ERROR };
    return CUDA_ERROR_OUT_OF_MEMORY;
}

/* The lock covers the driver's call, after which another thread may get the same handle. */
HOOK(cuGraphExecDestroy, CUgraphExec handle)
{
    cuGraphExecDestroy_type *destroy = DRIVER(cuGraphExecDestroy);
    if (!state.in_use)
        return destroy(handle);
    LOCK_STATE();
    struct handle_entry entry;
    CUresult r = destroy(handle);
    if (r == CUDA_SUCCESS && handle_table_take(&state.graphs, (uintptr_t)handle, &entry)) {
        release_graph(entry.owner);
        free(entry.owner);
    }
    return r;
}
