#include "core/gpu/unmanaged/unmanaged_process.h"

#include "core/gpu/shared_gpu_capacity.h"

const struct gpu_process *unmanaged_process_on(const struct gpu *c, const struct slice *s)
{
    for (size_t i = 0; i < c->process_count; i++) {
        const struct gpu_process *p = &c->processes[i];
        if (p->ownership == OWNERSHIP_UNMANAGED && (!s || p->gi == s->gi))
            return p;
    }
    return NULL;
}

bool unmanaged_process_leaves_too_little(const struct inventory_gpu *c, const struct request *r)
{
    if (!c->outside_bytes || c->mode == MODE_SHARED || r->kind != REQUEST_BY_SIZE)
        return false;
    uint64_t capacity = sharing_capacity_bytes(&c->gpu);
    return r->mem_bytes <= capacity && r->mem_bytes + c->outside_bytes > capacity &&
           unmanaged_process_on(&c->gpu, NULL);
}
