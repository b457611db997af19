/*
 * probe_nodes.h - tests which NVIDIA device nodes this process may open.
 *
 * Each node is opened and closed again. A node without a driver (a simulated one) counts as
 * accessible, because the kernel checks permissions first.
 */
#ifndef DIVVY_SIM_PROBE_PROBE_NODES_H
#define DIVVY_SIM_PROBE_PROBE_NODES_H

#include <jansson.h>

/*
 * All GPU and capability nodes under `driver_root` (NULL: "/"), unordered: [{"path":
 * "/dev/nvidia1", "error": "EPERM"}, …]. "error" is null if the node can be opened. Returns a new
 * reference. `minors` ("0,2") restricts the GPU nodes, because opening one initializes its GPU;
 * NULL: all.
 */
json_t *probe_nodes(const char *driver_root, const char *minors);

/* The names of the NVIDIA nodes that this process has open, one for each descriptor. */
json_t *probe_open_nodes(void);

#endif
