/*
 * probe_nodes.h - which of the NVIDIA driver's device nodes this process may open.
 *
 * Each is opened and closed at once. A node that nobody drives (a simulated one) counts as open:
 * all questions of permission come before that.
 */
#ifndef DIVVY_SIM_PROBE_PROBE_NODES_H
#define DIVVY_SIM_PROBE_PROBE_NODES_H

#include <jansson.h>

/*
 * Of all cards and capabilities below `driver_root` (NULL: "/"), in no order:
 * [{"path": "/dev/nvidia1", "error": "EPERM"}, …]; null: it can be opened. New reference.
 */
json_t *probe_nodes(const char *driver_root);

#endif
