#include "cmd/endpoint/affinity.h"

#include <stdlib.h>

#include "base/text.h"

void affinity_done(struct affinity *a)
{
    free(a->entries);
    *a = (struct affinity){ 0 };
}

static struct affinity_entry *find(const struct affinity *a, uint64_t client)
{
    for (size_t i = 0; i < a->count; i++)
        if (a->entries[i].client == client)
            return &a->entries[i];
    return NULL;
}

static bool has_expired(const struct affinity_entry *entry, int64_t now_us)
{
    return !entry->open && now_us - entry->used_us >= AFFINITY_IDLE_US;
}

struct affinity_entry *affinity_find(const struct affinity *a, uint64_t client, int64_t now_us)
{
    struct affinity_entry *entry = find(a, client);
    return entry && !has_expired(entry, now_us) ? entry : NULL;
}

uint64_t affinity_get(const struct affinity *a, uint64_t client, int64_t now_us)
{
    const struct affinity_entry *entry = affinity_find(a, client, now_us);
    return entry ? entry->serial : 0;
}

static struct affinity_entry *make_room(struct affinity *a, int64_t now_us)
{
    struct affinity_entry *oldest = NULL;
    for (size_t i = 0; i < a->count; i++)
        if (!oldest || a->entries[i].used_us < oldest->used_us)
            oldest = &a->entries[i];
    if (oldest && (a->count == AFFINITY_CLIENTS_MAX || has_expired(oldest, now_us)))
        return oldest;
    ARRAY_ROOM(a->entries, a->alloc, a->count + 1);
    return &a->entries[a->count++];
}

struct affinity_entry *affinity_set(struct affinity *a, uint64_t client, uint64_t serial,
                                    int64_t now_us)
{
    struct affinity_entry *entry = find(a, client);
    unsigned open = entry ? entry->open : 0;
    if (!entry)
        entry = make_room(a, now_us);
    *entry = (struct affinity_entry){ client, serial, now_us, open };
    return entry;
}
