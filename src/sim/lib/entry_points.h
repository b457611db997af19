/*
 * entry_points.h - the exported entry points of both simulated libraries, which apply
 * sim/call_override.h.
 *
 * ENTRY(symbol, body) exports a function that looks up its override and then calls `body`. Every
 * NVML and CUDA parameter is an integer or a pointer, so on x86-64 and AArch64 one signature
 * forwards them all; a body ignores the arguments that it does not declare. Bodies have private
 * symbols, so calls inside a library are not overridden.
 *
 * Functions that are missing, or newer than the machine's driver, are removed from the symbol table
 * when the library is loaded.
 */
#ifndef DIVVY_SIM_LIB_ENTRY_POINTS_H
#define DIVVY_SIM_LIB_ENTRY_POINTS_H

#include "sim/machine.h"

#define ENTRY_ARGS_MAX 11 /* cuLaunchKernel */
#define ENTRY_PARAMETERS                                                                           \
    void *a, void *b, void *c, void *d, void *e, void *f, void *g, void *h, void *i, void *j,      \
        void *k

struct entry_call {
    const char *function;
    void (*body)(void);
    void *args[ENTRY_ARGS_MAX];
};

#define ENTRY_BODY(type, name, ...) type name(__VA_ARGS__) __asm__("body_" #name)

/* NOLINTBEGIN(readability-function-size): the parameter count is that of the driver's ABI. */
#define ENTRY(symbol, body)                                                                        \
    __attribute__((visibility("default"))) int entry_##symbol(ENTRY_PARAMETERS) __asm__(#symbol);  \
    int entry_##symbol(ENTRY_PARAMETERS)                                                           \
    {                                                                                              \
        return entry_dispatch(&(struct entry_call){                                                \
            #symbol, (void (*)(void))(body), { a, b, c, d, e, f, g, h, i, j, k } });               \
    }
/* NOLINTEND(readability-function-size) */

/* Applies the call's override, if any, and runs the body unless the override is an error. */
int entry_dispatch(const struct entry_call *call);
/* The call overrides, or NULL if there are none. The caller frees them. */
struct sim_overrides *entry_overrides(void);
/* Sleeps for the delay of the call's override, and returns its code or 0. `all` may be NULL. */
int entry_apply_override(const struct sim_overrides *all, const struct entry_call *call);
/* Runs the body only. */
int entry_run(const struct entry_call *call);

/* Defined by each library: its machine, or NULL before initialization. */
struct machine *entry_machine(void);
/* Defined by each library: true if only later drivers than this machine's have the function. */
bool entry_is_newer_than(const char *function, const struct sim_state *st);
/* Defined by each library: the GPUs that a call concerns, one bit per ordinal. */
uint32_t entry_gpus(const struct entry_call *call);
/* Defined by each library: the error for a missing privilege or an unfit kind of handle, or 0. */
int entry_permission_error(const struct entry_call *call);

#endif
