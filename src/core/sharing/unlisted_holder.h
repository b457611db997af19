/*
 * unlisted_holder.h - the holder that stands for memory for which the driver lists no process.
 *
 * It holds a GPU, or a share of a shared one, while there is much of such memory (outside_use.h).
 *
 * In a container, the managed memory of a job without the shim can be mistaken for such memory.
 * Fewer jobs then start on that GPU.
 */
#ifndef DIVVY_CORE_SHARING_UNLISTED_HOLDER_H
#define DIVVY_CORE_SHARING_UNLISTED_HOLDER_H

#include "core/gpu/inventory.h"

static inline bool holder_is_unlisted(const struct holder *h)
{
    return h->kind == HOLDER_UNMANAGED && !h->pid;
}

/* True if such memory holds the GPU or a share of it, and nothing else does. */
static inline bool unlisted_is_only_holder(const struct inventory_gpu *c)
{
    const struct inventory_allocation *p;
    for (size_t i = 0; (p = inventory_allocation(c, i)); i++)
        if (p->holder.kind != HOLDER_NOBODY && !holder_is_unlisted(&p->holder))
            return false;
    return !inventory_gpu_free(c);
}

#endif
