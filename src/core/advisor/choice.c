#include "core/advisor/choice.h"

#include <math.h>

#define WORTHWHILE 0.8   /* of today's completion time */
#define NEARLY_BEST 1.05 /* of the best candidate's */
#define NIGHT_PAYS 0.85  /* of the best single layout's */

static double slow_s(const struct advice_option *o)
{
    return o->prediction.slow.completion_s;
}

/* One lucky burst of arrivals can make fixed slices look better than they are. */
static bool beats_auto(const struct advice *a, const struct advice_option *o)
{
    const double *own = o->prediction.slow.half_completion_s;
    for (size_t i = 0; i < a->option_count; i++) {
        const struct advice_option *other = &a->options[i];
        const double *theirs = other->prediction.slow.half_completion_s;
        if (other->candidate.kind == CANDIDATE_AUTO && (own[0] >= theirs[0] || own[1] >= theirs[1]))
            return false;
    }
    return true;
}

static bool beats_single_layouts(const struct advice *a, const struct advice_option *o)
{
    for (size_t i = 0; i < a->option_count; i++)
        if (a->options[i].candidate.kind != CANDIDATE_DAY_NIGHT &&
            slow_s(o) >= NIGHT_PAYS * slow_s(&a->options[i]))
            return false;
    return true;
}

static bool is_eligible(const struct advice *a, const struct advice_option *o)
{
    if (o->candidate.kind == CANDIDATE_FIXED)
        return beats_auto(a, o);
    return o->candidate.kind != CANDIDATE_DAY_NIGHT || beats_single_layouts(a, o);
}

bool choice_is_worthwhile(const struct waits *today, const struct waits *predicted)
{
    return predicted->completion_s <= WORTHWHILE * today->completion_s;
}

bool choice_is_nearly_ideal(const struct waits *predicted)
{
    return predicted->completion_s <= NEARLY_BEST * (predicted->completion_s - predicted->wait_s);
}

bool choice_is_overloaded(const struct waits *w)
{
    return w->wait_s > ADVISOR_WAIT_MAX_HOURS * 3600;
}

static bool surely_helps(const struct advice *a, const struct advice_option *o)
{
    return is_eligible(a, o) && choice_is_worthwhile(&a->today, &o->prediction.slow);
}

static bool may_help(const struct advice *a, const struct advice_option *o)
{
    return is_eligible(a, o) && choice_is_worthwhile(&a->today, &o->prediction.fast);
}

static bool divides_gpus(const struct advice *a, const struct advice_option *o)
{
    return is_eligible(a, o) && candidate_divides_gpus(&o->candidate);
}

/* Returns the simplest of the wanted options that is nearly as good as their best, or NULL. */
static const struct advice_option *simplest_of_best(const struct advice *a,
                                                    bool (*wanted)(const struct advice *a,
                                                                   const struct advice_option *o))
{
    double best_s = INFINITY;
    for (size_t i = 0; i < a->option_count; i++)
        if (wanted(a, &a->options[i]))
            best_s = fmin(best_s, slow_s(&a->options[i]));
    for (size_t i = 0; i < a->option_count; i++)
        if (wanted(a, &a->options[i]) && slow_s(&a->options[i]) <= NEARLY_BEST * best_s)
            return &a->options[i];
    return NULL;
}

static enum advice_verdict verdict_for(const struct candidate *c)
{
    if (!candidate_divides_gpus(c))
        return ADVICE_LEAVE;
    return c->kind == CANDIDATE_WHOLE ? ADVICE_SHARE : ADVICE_PARTITION;
}

void choice_make(struct advice *a, bool all_often_busy)
{
    if ((a->chosen = simplest_of_best(a, surely_helps))) {
        a->verdict = verdict_for(&a->chosen->candidate);
        a->reason = ADVICE_FASTER;
    } else if ((a->chosen = simplest_of_best(a, may_help))) {
        a->verdict = ADVICE_PERHAPS;
        a->reason = ADVICE_FASTER_AT_BEST;
    } else if (all_often_busy && (a->chosen = simplest_of_best(a, divides_gpus))) {
        a->verdict = ADVICE_PERHAPS;
        a->reason = ADVICE_WAITS_NOT_KNOWN;
    } else {
        a->verdict = ADVICE_LEAVE;
        a->reason = ADVICE_SMALL_GAIN;
    }
}
