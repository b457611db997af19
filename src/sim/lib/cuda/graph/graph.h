/*
 * graph.h - CUDA graphs of kernel, memory, child and empty nodes, and of captured copies.
 *
 * Nodes run one after the other in the order in which they were added, which satisfies any
 * dependencies that they were given. Edges are therefore not stored.
 * Captured copies, memsets and host functions do nothing when the graph runs.
 */
#ifndef DIVVY_SIM_LIB_CUDA_GRAPH_GRAPH_H
#define DIVVY_SIM_LIB_CUDA_GRAPH_GRAPH_H

#include "host/cuda/graph_types.h"
#include "sim/lib/cuda/device.h"

/* What a node does. */
struct graph_step {
    CUgraphNodeType type;
    uint64_t duration_ns; /* of a kernel, or of all kernels of a child graph */
    CUdeviceptr address;  /* of an allocation or a free */
    uint64_t bytes;
    struct device *device; /* of an allocation */
};

struct CUgraphNode_st {
    struct object object;
    CUgraph graph;
    struct graph_step step;
    CUgraph child; /* owned */
};

struct CUgraph_st {
    struct object object;
    uint64_t id;
    bool owned; /* by a child node or a capture, so a program cannot destroy it */
    CUgraphNode *nodes;
    size_t node_count, node_alloc;
};

extern const struct object_type graph_type;

CUgraph graph_new(void);
/* The kernel time of all nodes. */
uint64_t graph_duration_ns(CUgraph g);
bool graph_has_memory_nodes(CUgraph g);

/* Each appends a node. */
void graph_add_work(CUgraph g, CUgraphNodeType type, uint64_t duration_ns);
CUresult graph_add_allocation(CUgraph g, const CUmemPoolProps *props, uint64_t bytes,
                              CUdeviceptr *ret_address);
CUresult graph_add_free(CUgraph g, CUdeviceptr address);

#endif
