/* Exchanges the victims of a preemption for jobs of the same tier that lose less. */
#include <stdlib.h>
#include <string.h>

#include "core/sched/internal.h"

struct exchange {
    struct sched *s;
    const struct inventory *inv;
    const struct entry *e;
    struct now now;
};

/* A part of the candidates, which are in victim order. Borrows. */
static struct choice with_tier(const struct choice *all, uint32_t tier)
{
    struct choice part = { .list = all->list };
    for (size_t i = 0; i < all->count; i++) {
        part.list += all->list[i]->group->tier < tier;
        part.count += all->list[i]->group->tier == tier;
    }
    return part;
}

static struct choice copy_of(struct entry *const *list, size_t count)
{
    return (struct choice){ mem_dup(list, count * sizeof *list), count, count };
}

/* The leading candidates that lose less than the last one. Borrows. */
static struct choice lesser_of(const struct choice *c)
{
    struct choice lesser = { .list = c->list };
    while (c->list[lesser.count]->loss < c->list[c->count - 1]->loss)
        lesser.count++;
    return lesser;
}

static bool take_fewest(const struct exchange *x, struct entry *const *list, size_t count)
{
    struct choice c = copy_of(list, count);
    bool found = preempt_take_fewest(x->s, x->inv, x->e, x->now, &c);
    free(c.list);
    return found;
}

/*
 * Takes the fewest of the kind that loses most, as if all other candidates left, and then continues
 * with those. Fair-share may not let them all leave; they are then chosen together.
 */
static bool take_by_loss(const struct exchange *x, struct choice rest)
{
    while (!preempt_fits(x->s, x->inv, x->e, x->now)) {
        if (!rest.count)
            return false;
        const struct choice lesser = lesser_of(&rest);
        preempt_mark_all(&lesser, true);
        bool suffices = preempt_fits(x->s, x->inv, x->e, x->now) ||
                        take_fewest(x, rest.list + lesser.count, rest.count - lesser.count);
        preempt_mark_all(&lesser, false);
        if (!suffices)
            return lesser.count && take_fewest(x, rest.list, rest.count);
        rest = lesser;
    }
    return true;
}

static void unmark(const struct choice *c)
{
    for (size_t i = 0; i < c->count; i++)
        if (c->list[i]->run->leaving)
            preempt_mark_leaving(c->list[i], false);
}

/* Returns true if the victims among these candidates of one tier were chosen again. */
static bool exchange_tier(const struct exchange *x, const struct choice *tier,
                          const struct choice *victims)
{
    const struct choice before = with_tier(victims, tier->list[0]->group->tier);
    if (!before.count || before.list[before.count - 1]->loss == tier->list[0]->loss)
        return false;
    preempt_mark_all(&before, false);
    if (take_by_loss(x, *tier))
        return true;
    unmark(tier);
    preempt_mark_all(&before, true);
    return false;
}

bool preempt_exchange_victims(struct sched *s, const struct inventory *inv, const struct entry *e,
                              const struct choice *candidates, struct now now,
                              struct choice *victims)
{
    const struct exchange x = { s, inv, e, now };
    bool exchanged = false;
    for (size_t end = candidates->count; end > 0;) {
        const struct choice tier = with_tier(candidates, candidates->list[end - 1]->group->tier);
        exchanged = exchange_tier(&x, &tier, victims) || exchanged;
        end -= tier.count;
    }
    ARRAY_ROOM(victims->list, victims->alloc, candidates->count);
    victims->count = 0;
    for (size_t i = 0; i < candidates->count; i++)
        if (candidates->list[i]->run->leaving)
            victims->list[victims->count++] = candidates->list[i];
    return exchanged;
}
