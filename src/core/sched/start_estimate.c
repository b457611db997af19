#include "core/sched/start_estimate.h"

#include <string.h>

#include "core/sched/state.h"

static void drop(struct foreseen *f, size_t at)
{
    place_done(&f->list[at].place);
    f->count--;
    memmove(&f->list[at], &f->list[at + 1], (f->count - at) * sizeof *f->list);
}

void foresee_forget(struct sched *s)
{
    while (s->foreseen.count)
        drop(&s->foreseen, s->foreseen.count - 1);
}

void foresee_drop_of(struct sched *s, const struct entry *e)
{
    const struct booking *b = foresee_of(s, e);
    if (b)
        drop(&s->foreseen, (size_t)(b - s->foreseen.list));
}

const struct booking *foresee_of(const struct sched *s, const struct entry *e)
{
    for (size_t i = 0; i < s->foreseen.count; i++)
        if (s->foreseen.list[i].entry == e)
            return &s->foreseen.list[i];
    return NULL;
}

/* Books those behind the others; those of whom nobody can say when they start are passed over. */
static void book_behind(struct sched *s, const struct inventory *inv, struct now now)
{
    struct entry *e;
    auto_free struct stand *heads = line_heads(s, inv, now);
    size_t asked = s->bookings.count + (s->reservation.entry != NULL);
    for (; asked < SCHED_TOLD && (e = line_first_head(s, heads));
         line_next_head(s, inv, heads, e, now)) {
        struct question *q = e->shape->question;
        if (q->undated == s->cycle)
            continue;
        if (!booking_make_last(s, inv, e, now))
            q->undated = s->cycle;
        asked++;
    }
}

bool sched_foresee(struct sched *s, const struct inventory *inv, struct now now)
{
    struct foreseen *f = &s->foreseen;
    size_t kept = s->bookings.count;
    if (f->cycle == s->cycle)
        return false;
    f->cycle = s->cycle;
    foresee_forget(s);
    if (inv->bulk || !s->policy.reservations || kept >= SCHED_TOLD)
        return false;
    node_look(s, inv);
    reserve_look(s, inv);
    keep_look(s, inv, false);
    lend_look(s, inv);
    book_behind(s, inv, now);
    f->count = s->bookings.count - kept;
    for (size_t i = f->count; i > 0; i--)
        f->list[i - 1] = booking_take_last(s);
    return true;
}
