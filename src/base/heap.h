/*
 * heap.h - things that go by a number, the least on top; each knows its place.
 *
 * A thing has a slot, a number of its own that begins as 0 (it is in no pile)
 * and that the pile keeps. So it can be given another number, or be taken out,
 * wherever it stands. Things are borrowed.
 *
 *     AUTO(pile) struct heap h = HEAP_INIT;
 *     heap_put(&h, job->until_us, job, &job->slot);
 *     struct job *soonest = heap_min(&h);
 *     heap_remove(&h, &soonest->slot);
 *
 * Equal numbers go in any order, the same one for the same calls.
 */
#ifndef DIVVY_BASE_HEAP_H
#define DIVVY_BASE_HEAP_H

#include <stddef.h>
#include <stdint.h>

struct heap_item {
    int64_t key;
    void *of;
    uint32_t *slot; /* its index + 1 */
};

struct heap {
    struct heap_item *items;
    size_t count, alloc;
};

#define HEAP_INIT                                                                                  \
    {                                                                                              \
        .items = NULL, .count = 0, .alloc = 0                                                      \
    }

void heap_done(struct heap *h);

/* In it, or in it with another number. O(log n). */
void heap_put(struct heap *h, int64_t key, void *of, uint32_t *slot);
/* Out of it; one that is in no pile stays out. O(log n). */
void heap_remove(struct heap *h, uint32_t *slot);
void *heap_min(const struct heap *h);       /* NULL: empty */
int64_t heap_min_key(const struct heap *h); /* INT64_MAX: empty */

/*
 * Those with a number of at most `most`, in no order, at a cost of how many
 * they are: for (size_t i = 0; (v = heap_next_at_most(&h, most, &i)); ). The pile
 * must not change meanwhile.
 */
void *heap_next_at_most(const struct heap *h, int64_t most, size_t *i);

#endif
