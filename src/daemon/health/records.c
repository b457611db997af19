/* Finds the health record of a GPU. */
#include <string.h>

#include "daemon/health/internal.h"

struct health_record *health_record_of(struct daemon *d, const char *gpu_uuid)
{
    struct health_tracker *all = d->health;
    for (size_t i = 0; i < all->count; i++)
        if (strcmp(all->list[i]->uuid, gpu_uuid) == 0)
            return all->list[i];
    struct health_record *p = mem_new(sizeof *p);
    text_fit(p->uuid, sizeof p->uuid, gpu_uuid);
    ARRAY_ROOM(all->list, all->alloc, all->count + 1);
    return all->list[all->count++] = p;
}
