/*
 * anonymize.h - names of people and machines, replaced by stand-ins that stay the same. Pure.
 *
 *     masks_add(&m, "person", "alice");
 *     masks_add(&m, "host", "node07");
 *     masks_apply(&m, "node07: pid 812 of alice, /home/alice/x", &t);
 *                                         // "host1: pid 812 of person1, /home/person1/x"
 *
 * Whole words are replaced, in capitals or not. masks_learn finds more of them: whoever has a
 * folder in /home is a person, and so is whoever has a mail address.
 */
#ifndef DIVVY_DOCTOR_ANONYMIZE_H
#define DIVVY_DOCTOR_ANONYMIZE_H

#include <stddef.h>

#include "base/text.h"

struct mask {
    char *name;
    char stands_in[32];
};

struct masks {
    struct mask *list; /* the longest name first */
    size_t count, alloc;
};

#define MASKS_INIT                                                                                 \
    {                                                                                              \
        .list = NULL                                                                               \
    }

void masks_done(struct masks *m);

/*
 * Nothing happens for NULL, a name that is there, one letter or none, and accounts that are
 * called like a product ("nvidia").
 */
void masks_add(struct masks *m, const char *kind, const char *name);

/* Adds whoever shows himself in a text. For all texts before the first is masked. */
void masks_learn(struct masks *m, const char *text);

/* Appends the text with stand-ins. */
void masks_apply(const struct masks *m, const char *text, struct text *ret);

#endif
