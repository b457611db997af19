/*
 * nodes.h - the driver's device nodes, and this process's descriptors of them.
 *
 * No driver is behind the simulator's nodes (sim/driver_root.h), so opening one only checks its mode
 * and the device filter. The library then gets a reference of usage.h as its descriptor, on which
 * fcntl works. A second descriptor, with O_PATH, lets a scan of /proc find the holder.
 */
#ifndef STANDIN_NODES_H
#define STANDIN_NODES_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>
#include <sys/types.h>

enum node_kind { NODE_CLOSED, NODE_CONTROL, NODE_GPU, NODE_UVM, NODE_CAPABILITY };

struct node {
    enum node_kind kind;
    uint32_t minor;
    uint32_t gpu;  /* NO_GPU unless it is NODE_GPU */
    bool for_cuda; /* libcuda has opened it, and not NVML */
    pid_t opener;
    int path_fd;
};

/* Whether `path`, as the library names it, is a device node. Needs no mutex. */
bool nodes_is_path(const char *path);
/* Opens such a path. Returns a descriptor or -errno. */
int nodes_open(const char *path, int flags, bool for_cuda);
/* NULL if `fd` is no open node. Needs no mutex. */
const struct node *nodes_find(int fd);
/* Forgets `fd`, which the caller then closes. */
void nodes_forget(int fd);

bool nodes_has_gpu_open(uint32_t gpu);
/* Whether `descriptor` is the open capability with this minor number (osRmCapAcquire). */
bool nodes_is_capability(uint64_t descriptor, uint32_t minor);

/* Makes `st` that of a real driver's node. The library would replace any other. */
void nodes_disguise(const char *path, struct stat *st);

#endif
