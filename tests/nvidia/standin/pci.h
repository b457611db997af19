/*
 * pci.h - draining a GPU, and the files of sysfs that the simulator's root lacks.
 *
 * NVML changes an A100's MIG mode in several steps. It stores the pending mode, drains the GPU, and
 * writes to `unbind`, `reset` and `bind`. Each step outlives the process: if it is killed after
 * `unbind`, the GPU has the simulator's fault driver:none until somebody clears that.
 *
 * As in the kernel, `unbind` waits until every descriptor of the GPU is closed. `reset` takes the
 * time of the simulator's slow mode changes, and a test can hold it (trace.h).
 */
#ifndef STANDIN_PCI_H
#define STANDIN_PCI_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

/* A drained GPU is not initialized again. Unbinding it or reloading the driver ends that. */
bool pci_is_drained(uint32_t gpu);
void pci_set_drained(uint32_t gpu, bool drained);

/* Whether `path` is `bind`, `unbind`, or the `reset` of a GPU that can be reset. */
bool pci_is_control_file(const char *path);
/* A stream for such a file. Write to it and close it without the mutex. NULL with errno. */
FILE *pci_open_control_file(const char *path);

/* A descriptor for a GPU's configuration space, if `path` names that; otherwise -1. */
int pci_open_config(const char *path);
/* The target of a bound GPU's link `driver`, if `path` names that; otherwise NULL. */
const char *pci_driver_link(const char *path);

#endif
