#include "core/gpu/unified_memory.h"

#include <ctype.h>
#include <string.h>

bool gpu_model_is_unified(const struct gpu_model *b)
{
    const char *at = strstr(b->name, "GB10");
    bool named = at && !isdigit((unsigned char)at[strlen("GB10")]); /* GB100 is the B200's chip */
    return b->no_own_memory || named;
}

uint64_t unified_budget_bytes(const struct inventory *inv)
{
    for (size_t i = 0; i < inv->gpu_count; i++)
        if (gpu_model_is_unified(&inv->gpus[i].gpu.gpu_model))
            return inv->gpus[i].gpu.gpu_model.mem_bytes;
    return 0;
}
