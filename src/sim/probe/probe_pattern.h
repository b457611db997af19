/*
 * probe_pattern.h - a pattern in GPU memory, which shows whether the memory keeps its contents.
 *
 * It covers an allocation of up to 1 MiB entirely. A larger one has 64 samples of 16 KiB, evenly
 * spread from its first byte to its last. Each word depends on its offset and on the process, so
 * memory that was moved or exchanged also counts as damaged.
 *
 * The functions need the allocation's context to be current, and return an exit code.
 */
#ifndef DIVVY_SIM_PROBE_PROBE_PATTERN_H
#define DIVVY_SIM_PROBE_PROBE_PATTERN_H

#include "sim/probe/probe_cuda_loader.h"

#define PATTERN_PERIOD_NS INT64_C(100000000)

/* All zero: no pattern, and every check succeeds. */
struct probe_pattern {
    CUdeviceptr address;
    uint64_t bytes, seed;
    int64_t checked_ns;
};

int probe_pattern_write(CUdeviceptr address, uint64_t bytes, struct probe_pattern *ret);
/* EXIT_DAMAGED, with a message, if a byte has changed. */
int probe_pattern_check(struct probe_pattern *p);
/* The same for a struct probe_pattern, unless it was checked in the last PATTERN_PERIOD_NS. */
int probe_pattern_check_if_due(void *pattern);

#endif
