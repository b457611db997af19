#include "supervise/job_steps.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "supervise/signal_delivery.h"

static void forget_ended(struct steps *s)
{
    size_t kept = 0;
    for (size_t i = 0; i < s->count; i++)
        if (!s->all[i].processes && warn_has_ended(s->all[i].srun))
            free(s->all[i].cards);
        else
            s->all[kept++] = s->all[i];
    s->count = kept;
}

void steps_done(struct steps *s)
{
    for (size_t i = 0; i < s->count; i++)
        free(s->all[i].cards);
    free(s->all);
    *s = (struct steps){ .all = NULL };
}

static struct step *find(struct steps *s, pid_t srun)
{
    for (size_t i = 0; i < s->count; i++)
        if (s->all[i].srun == srun)
            return &s->all[i];
    return NULL;
}

struct step *steps_of(struct steps *s, pid_t srun)
{
    forget_ended(s);
    struct step *found = find(s, srun);
    if (found)
        return found;
    ARRAY_ROOM(s->all, s->alloc, s->count + 1);
    s->all[s->count] = (struct step){ .srun = srun, .number = s->next++ };
    return &s->all[s->count++];
}

void steps_left(struct steps *s, pid_t srun)
{
    struct step *own = find(s, srun);
    if (own && own->processes)
        own->processes--;
}

/* How many steps have each card. */
static uint32_t *count_uses(const struct steps *s, uint32_t there)
{
    uint32_t *uses = mem_new((there + 1) * sizeof *uses);
    for (size_t i = 0; i < s->count; i++)
        for (uint32_t k = 0; k < s->all[i].card_count; k++)
            uses[s->all[i].cards[k]]++;
    return uses;
}

static uint32_t count_of(const uint32_t *uses, uint32_t there, uint32_t most)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < there; i++)
        n += uses[i] <= most;
    return n;
}

int steps_take_cards(struct steps *s, struct step *own, uint32_t want, uint32_t there, bool overlap,
                     struct err *e)
{
    if (own->card_count)
        return 0;
    if (!want || want > there)
        return err_set(e, -EINVAL, "this step asks for %" PRIu32 " GPUs, and the job has %" PRIu32,
                       want, there);
    auto_free uint32_t *uses = count_uses(s, there);
    if (!overlap && count_of(uses, there, 0) < want)
        return err_set(e, -EAGAIN, "other steps of this job have its GPUs; --overlap shares them");
    uint32_t most = 0; /* uses of a card that it may have */
    while (count_of(uses, there, most) < want)
        most++;
    uint32_t spare = count_of(uses, there, most) - want; /* of those that are used as much */
    own->cards = mem_new(want * sizeof *own->cards);
    for (uint32_t i = there; i-- > 0;) {
        if (uses[i] > most)
            continue;
        if (spare && uses[i] == most)
            spare--;
        else
            own->cards[want - ++own->card_count] = i;
    }
    return 0;
}

char *steps_pick(const char *words, const struct step *own, const struct attach_cards *c)
{
    AUTO(text) struct text t = TEXT_INIT;
    for (uint32_t i = c->from; i < own->card_count && i - c->from < c->count; i++) {
        const char *word = words;
        for (uint32_t k = own->cards[i]; k && *word; k--) {
            word = strchrnul(word, ',');
            word += *word == ',';
        }
        text_addf(&t, "%s%.*s", t.len ? "," : "", (int)strcspn(word, ","), word);
    }
    return t.buf ? text_take(&t) : text_dup("");
}
