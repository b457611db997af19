/*
 * health.h - what is the matter with a card or a slice, and what clears it.
 *
 *     "XID 109 (context switch timeout)", "a reset"
 */
#ifndef DIVVY_CORE_MESSAGES_HEALTH_H
#define DIVVY_CORE_MESSAGES_HEALTH_H

#include "base/text.h"
#include "core/health/evaluate.h"

/* Nothing where it is well. */
void format_health(struct text *t, const struct health *h);
/* "XID 31 (GPU memory page fault)", "it is too hot": as it stands in a history. */
void format_fault(struct text *t, enum fault_kind kind, uint64_t number);
const char *health_cleared_by_text(enum health_cleared by);

#endif
