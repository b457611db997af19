/*
 * processes.h - the process list shared by NVML's public calls and nvidia-smi's export table.
 */
#ifndef DIVVY_SIM_NVML_PROCESSES_H
#define DIVVY_SIM_NVML_PROCESSES_H

#include "sim/lib/nvml/core.h"

#define LISTED_PROCESSES_MAX 512

struct listed_process {
    unsigned int pid;
    unsigned long long memory_bytes;
    unsigned int gi; /* SIM_NO_INSTANCE when not MIG */
    unsigned int ci;
    char name[64];
};

/*
 * Lists the processes of one kind on a GPU (including its instances) or a MIG device. Writes at
 * most `room` entries; *ret_count is the total. NO_PERMISSION for a GPU in MIG mode if the caller
 * cannot open mig/monitor.
 */
nvmlReturn_t list_processes(nvmlDevice_t device, enum sim_use_kind kind, struct listed_process *ret,
                            unsigned int room, unsigned int *ret_count);

#endif
