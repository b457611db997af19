#include "core/gpu/counted_gpus.h"

#include <stdlib.h>
#include <string.h>

#include "base/text.h"

void counted_gpus_done(struct counted_gpus *b)
{
    free(b->holds);
    memset(b, 0, sizeof *b);
}

void counted_gpus_copy(const struct counted_gpus *b, struct counted_gpus *ret)
{
    struct counted_gpus copy = *b;
    copy.holds = NULL;
    copy.alloc = 0;
    ARRAY_ROOM(copy.holds, copy.alloc, b->count + 1);
    if (b->count)
        memcpy(copy.holds, b->holds, b->count * sizeof *b->holds);
    *ret = copy;
}

/* Index of the first hold that ends after `until_us`. */
static size_t upper_bound(const struct counted_gpus *b, int64_t until_us)
{
    size_t low = 0, high = b->count;
    while (low < high) {
        size_t mid = low + (high - low) / 2;
        if (b->holds[mid].until_boot_us <= until_us)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

bool counted_gpus_hold(struct counted_gpus *b, const struct counted_gpus_hold *h)
{
    if (h->gpus > b->free)
        return false;
    size_t at = upper_bound(b, h->until_boot_us);
    ARRAY_ROOM(b->holds, b->alloc, b->count + 1);
    memmove(&b->holds[at + 1], &b->holds[at], (b->count - at) * sizeof *b->holds);
    b->holds[at] = *h;
    b->count++;
    b->free -= h->gpus;
    return true;
}

bool counted_gpus_release(struct counted_gpus *b, uint64_t job_id)
{
    for (size_t i = 0; i < b->count; i++) {
        if (b->holds[i].job_id != job_id)
            continue;
        b->free += b->holds[i].gpus;
        memmove(&b->holds[i], &b->holds[i + 1], (--b->count - i) * sizeof *b->holds);
        return true;
    }
    return false;
}

uint32_t counted_gpus_free_at(const struct counted_gpus *b, int64_t boot_us)
{
    uint32_t n = b->free;
    for (size_t i = 0; i < b->count && b->holds[i].until_boot_us <= boot_us; i++)
        n += b->holds[i].gpus;
    return n;
}
