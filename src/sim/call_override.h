/*
 * call_override.h - overrides for driver calls: an error code, a delay, or a missing function.
 *
 * The table is part of the machine's state. `divvy-sim answer` and the `answers:` map of GPU model
 * files fill it; sim/lib/entry_points.h applies it. At most one entry matches a function and a GPU.
 *
 * An override for one GPU applies to NVML calls on that GPU or its MIG instances, to NVML calls
 * that name no GPU, and to the CUDA calls of processes that can see the GPU. A function is missing
 * from the library only if all GPUs have that override.
 *
 *     struct sim_override a;
 *     rc = sim_override_parse("nvmlDeviceSetMigMode", "NO_PERMISSION,delay:200", &a, e);
 *     a.gpus = 1u << 3;
 *     rc = sim_overrides_set(&state->answers, &a, e);
 */
#ifndef DIVVY_SIM_CALL_OVERRIDE_H
#define DIVVY_SIM_CALL_OVERRIDE_H

#include "base/text.h"

#define SIM_OVERRIDES_MAX 256
#define SIM_ALL_GPUS UINT32_MAX
#define SIM_DELAY_MAX_MS 3600000

struct sim_override {
    char function[64]; /* the exact symbol, with its version suffix */
    uint32_t gpus;     /* one bit per ordinal */
    uint32_t code;     /* returned instead of running the call; 0: the call runs */
    uint32_t delay_ms;
    bool missing; /* not exported; `code` is for programs that resolved it earlier */
};

struct sim_overrides {
    uint32_t count;
    struct sim_override list[SIM_OVERRIDES_MAX];
};

/*
 * `text` is a comma-separated list of a code (a name with or without its prefix, or a number),
 * "missing", "default" and "delay:MS". The result is for all GPUs. -EINVAL, -ERANGE.
 */
int sim_override_parse(const char *function, const char *text, struct sim_override *ret,
                       struct err *e);

/* Appends the override in the form that sim_override_parse reads. */
void sim_override_format(const struct sim_override *a, struct text *ret);

/* Replaces the function's override on a->gpus; without a code or a delay, removes it. -ENOSPC. */
int sim_overrides_set(struct sim_overrides *all, const struct sim_override *a, struct err *e);

/* Removes the overrides of `function` (NULL: of every function) on these GPUs. */
void sim_overrides_remove(struct sim_overrides *all, const char *function, uint32_t gpus);

/* The override for `function` on any of these GPUs, or NULL. */
const struct sim_override *sim_overrides_find(const struct sim_overrides *all, const char *function,
                                              uint32_t gpus);

#endif
