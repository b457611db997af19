/*
 * anonymize.h - names of people and machines, replaced by stand-ins that stay the same. Pure.
 *
 *     anonymizer_add(&m, "person", "alice");
 *     anonymizer_add(&m, "host", "node07");
 *     anonymizer_apply(&m, "node07: pid 812 of alice, /home/alice/x", &t);
 *                                         // "host1: pid 812 of person1, /home/person1/x"
 *
 * Whole words are replaced, in capitals or not. anonymizer_learn finds more of them: whoever has a
 * folder in /home is a person, and so is whoever has a mail address.
 */
#ifndef DIVVY_DOCTOR_ANONYMIZE_H
#define DIVVY_DOCTOR_ANONYMIZE_H

#include <stddef.h>

#include "base/text.h"

struct pseudonym {
    char *name;
    char replacement[32];
};

struct anonymizer {
    struct pseudonym *list; /* the longest name first */
    size_t count, alloc;
};

#define ANONYMIZER_INIT                                                                            \
    {                                                                                              \
        .list = NULL                                                                               \
    }

void anonymizer_done(struct anonymizer *m);

/*
 * Nothing happens for NULL, a name that is there, one letter or none, and accounts that are
 * called like a product ("nvidia").
 */
void anonymizer_add(struct anonymizer *m, const char *kind, const char *name);

/* Adds whoever shows himself in a text. For all texts before the first is masked. */
void anonymizer_learn(struct anonymizer *m, const char *text);

/* Appends the text with stand-ins. */
void anonymizer_apply(const struct anonymizer *m, const char *text, struct text *ret);

#endif
