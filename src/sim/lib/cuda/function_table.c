#include "sim/lib/cuda/function_table.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/macros.h"
#include "sim/lib/cuda/exports_and_handles.h"

static CUresult unsupported(void)
{
    return CUDA_ERROR_NOT_SUPPORTED;
}

static __attribute__((noinline)) CUresult call_unsupported(const char *symbol)
{
    if (getenv("DIVVY_SIM_VERBOSE"))
        (void)dprintf(2, "divvy-sim: %s is not simulated\n", symbol); /* only a diagnostic */
    return library_call(&(struct entry_call){ symbol, (void (*)(void))unsupported, { NULL } },
                        false);
}

/* The linker replaces these with the functions that other files define. */
#define CUDA_FUNCTION(name, version, flags, symbol)                                                \
    __attribute__((weak, visibility("default"))) CUresult export_##symbol(void) __asm__(#symbol);  \
    CUresult export_##symbol(void)                                                                 \
    {                                                                                              \
        return call_unsupported(#symbol);                                                          \
    }
#include "host/cuda/functions.def"
#undef CUDA_FUNCTION

const struct function_row function_table[] = {
#define CUDA_FUNCTION(name, version, flags, symbol)                                                \
    { #name, #symbol, version, flags, export_##symbol },
#include "host/cuda/functions.def"
#undef CUDA_FUNCTION
};

const size_t function_table_count = ARRAY_LEN(function_table);
