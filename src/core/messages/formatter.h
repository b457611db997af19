/*
 * formatter.h - inside words/: a sentence on the way, clause by clause.
 */
#ifndef DIVVY_CORE_MESSAGES_FORMATTER_H
#define DIVVY_CORE_MESSAGES_FORMATTER_H

#include "base/text.h"
#include "core/job/reason.h"

struct saying {
    struct text *t;
    const struct reason *reason;
    struct now now;
    uint32_t cards; /* named so far, with what is the matter with each */
};

/* `c` is one of the reason's, so those before and after it may be looked at. */
typedef void (*say_fn)(struct saying *s, const struct clause *c);

struct job_label {
    char text[40];
};

/* "#62", or "#60_2" for an array task. `id` is the job that the clause or its holder names. */
struct job_label saying_job(const struct clause *c, uint64_t id);

/* "": 1 of them; else "s". */
const char *saying_many(uint64_t n);
/* The clause after that one, where it has this code; else NULL. */
const struct clause *saying_next(const struct saying *s, const struct clause *c,
                                 enum reason_code code);
/* "gpu0, gpu1" of the REASON_CARD_FITS after that one; how many they are. */
uint32_t saying_fitting(struct saying *s, const struct clause *c);
/* ": gpu0" of the first card, "; gpu1" of the others. */
void saying_gpu(struct saying *s, const struct clause *c);

/* refusal_reason.c: of what cannot be had, now or ever. NULL: said elsewhere, or by another clause. */
extern const say_fn refusal_says[REASON_CODES];
/* queue_reason.c: what `divvy why` tells of the queue and the cards. NULL: as above. */
extern const say_fn line_says[REASON_CODES];
/* end_reason.c: why it ended or goes back to the queue. NULL: as above. */
extern const say_fn ending_says[REASON_CODES];
/* layout_reason.c: why a card cannot have the slices of a layout. NULL: as above. */
extern const say_fn layout_says[REASON_CODES];

#endif
