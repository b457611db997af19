/*
 * rules.h - what the files with rules share. Each list ends with an id NULL.
 */
#ifndef DIVVY_DOCTOR_RULES_RULES_H
#define DIVVY_DOCTOR_RULES_RULES_H

#include "doctor/doctor.h"

extern const struct rule driver_rules[];
extern const struct rule card_rules[];
extern const struct rule mode_rules[];
extern const struct rule slice_rules[];
extern const struct rule session_rules[];
extern const struct rule container_rules[];
extern const struct rule scheduler_rules[];

/* Cards for which something is true. */
struct some_cards {
    struct text names;   /* "gpu0, gpu1 and gpu3" */
    struct text numbers; /* "0,1,3", as nvidia-smi -i takes them */
    size_t count;
    size_t first; /* its place in f->inv */
};
#define SOME_CARDS_INIT                                                                            \
    {                                                                                              \
        .names = TEXT_INIT, .numbers = TEXT_INIT                                                   \
    }

typedef bool (*card_test_fn)(const struct facts *f, size_t card);

/* True when there is one; the caller ends `ret`. */
bool some_cards(const struct facts *f, card_test_fn test, struct some_cards *ret);
void some_cards_done(struct some_cards *s);

/* The word for one, or for several. */
#define ONE_OR_MORE(count, one, more) ((count) == 1 ? (one) : (more))

#endif
