/*
 * offer.h - what of a card the scheduler may give to pods, and what excludes what. Pure.
 *
 * A card is offered once: as a whole, and with every profile at every place. Counters say
 * what can stand together: each memory unit is one of 1, and compute slices, media engines
 * and such are sums. Each offer takes its part of them, so that whatever the scheduler
 * picks can be cut. They admit exactly those sets of slices that plan/ does. The scheduler takes the
 * first that fits, so the places that leave the most room for others come first.
 *
 * Some slices stay where they are: those of an administrator's layout, those that Divvy
 * found, and those that somebody else has. They take their part from the counters for good;
 * what is free of them is offered as it is, and takes none. Without counters (an API server may
 * not have them) nothing would keep two slices in one place apart: then all stay, and nothing
 * else is offered.
 *
 * What a claim has is offered for as long as it has it, whatever became of the card: the
 * scheduler forgets what it gave away once it isn't offered any more.
 */
#ifndef DIVVY_KUBERNETES_DRA_OFFER_H
#define DIVVY_KUBERNETES_DRA_OFFER_H

#include "core/gpu/inventory.h"

#define OFFER_NAME_SIZE 64u /* a DNS label, with the NUL */
#define OFFERS_MAX 64u      /* as many as one ResourceSlice takes with counters */
#define COUNTERS_MAX 32u    /* the same */

enum offer_state {
    OFFER_HEALTHY = 0,
    OFFER_CLOSED, /* takes nobody new for now: maintenance, a new layout */
    OFFER_UNHEALTHY,
};

struct offer {
    char name[OFFER_NAME_SIZE];    /* "2g-20gb-4", "card" */
    const struct profile *profile; /* of the card's board; NULL: the whole card */
    uint32_t start;
    enum offer_state state;
    bool stays; /* it takes no counters */
    bool held;  /* a claim has it */
};

struct counter {
    char name[OFFER_NAME_SIZE]; /* "memory-3", "compute" */
    uint32_t total;             /* without what stays */
};

struct offers {
    struct offer list[OFFERS_MAX];
    uint32_t count;
    struct counter counters[COUNTERS_MAX];
    uint32_t counter_count; /* 0: no offer takes any */
};

struct offer_rules {
    bool counters, taints;  /* the API server keeps them */
    bool closed;            /* nobody could cut anything now */
    const uint64_t *leases; /* of claims */
    size_t lease_count;
};

/* `ret` borrows from the card. */
void offers_of_gpu(const struct inventory_gpu *c, const struct offer_rules *rules,
                   struct offers *ret);

/* How much of the counter at `index` an offer takes. */
uint32_t offer_counter_usage(const struct inventory_gpu *c, const struct offer *o, uint32_t index);

/* The part that an offer's name means. -ENOENT: this card has no such part. */
int offer_find(const struct inventory_gpu *c, const char *name, struct allocation *ret,
               struct err *e);

#endif
