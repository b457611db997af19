/*
 * choice.h - the verdict from the predictions; rules 6 to 9 in advisor.h. Private to core/advisor.
 */
#ifndef DIVVY_CORE_ADVISOR_CHOICE_H
#define DIVVY_CORE_ADVISOR_CHOICE_H

#include "core/advisor/advisor.h"

/* Sets the verdict, the reason and `chosen` from `today` and `options`. */
void choice_make(struct advice *a, bool all_often_busy);

/* Returns whether jobs would end enough sooner than today to justify a change. */
bool choice_is_worthwhile(const struct waits *today, const struct waits *predicted);

/* Returns whether jobs would wait so little that no other layout could be clearly better. */
bool choice_is_nearly_ideal(const struct waits *predicted);

/* Returns whether the mean wait is above ADVISOR_WAIT_MAX_HOURS. */
bool choice_is_overloaded(const struct waits *w);

#endif
