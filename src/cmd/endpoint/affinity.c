#include "cmd/endpoint/affinity.h"

#include <stdlib.h>

#include "base/hash.h"
#include "base/text.h"

#define EVICTION_CANDIDATES 64

void affinity_done(struct affinity *a)
{
    free(a->entries);
    *a = (struct affinity){ 0 };
}

static size_t bucket_of(uint64_t client)
{
    return hash_mix(0, client) % AFFINITY_BUCKETS;
}

static struct affinity_entry *find(const struct affinity *a, uint64_t client)
{
    for (size_t n = a->buckets[bucket_of(client)]; n; n = a->entries[n - 1].next)
        if (a->entries[n - 1].client == client)
            return &a->entries[n - 1];
    return NULL;
}

static void link_entry(struct affinity *a, struct affinity_entry *entry)
{
    uint16_t *first = &a->buckets[bucket_of(entry->client)];
    entry->next = *first;
    *first = (uint16_t)(entry - a->entries + 1);
}

static void unlink_entry(struct affinity *a, const struct affinity_entry *entry)
{
    uint16_t *link = &a->buckets[bucket_of(entry->client)];
    while (&a->entries[*link - 1] != entry)
        link = &a->entries[*link - 1].next;
    *link = entry->next;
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

/* A batch of one-off chats evicts an entry for each request, so this looks at only a few. */
static struct affinity_entry *evict(struct affinity *a)
{
    struct affinity_entry *oldest = &a->entries[a->next_candidate];
    for (size_t i = 0; i < EVICTION_CANDIDATES; i++) {
        if (a->entries[a->next_candidate].used_us < oldest->used_us)
            oldest = &a->entries[a->next_candidate];
        a->next_candidate = (a->next_candidate + 1) % AFFINITY_CLIENTS_MAX;
    }
    unlink_entry(a, oldest);
    return oldest;
}

static struct affinity_entry *make_room(struct affinity *a)
{
    if (a->count == AFFINITY_CLIENTS_MAX)
        return evict(a);
    ARRAY_ROOM(a->entries, a->alloc, a->count + 1);
    return &a->entries[a->count++];
}

struct affinity_entry *affinity_set(struct affinity *a, uint64_t client, uint64_t serial,
                                    int64_t now_us)
{
    struct affinity_entry *entry = find(a, client);
    if (!entry) {
        entry = make_room(a);
        *entry = (struct affinity_entry){ .client = client };
        link_entry(a, entry);
    }
    entry->serial = serial;
    entry->used_us = now_us;
    return entry;
}

void affinity_rename(struct affinity *a, struct affinity_entry *entry, uint64_t client)
{
    unlink_entry(a, entry);
    entry->client = client;
    link_entry(a, entry);
}
