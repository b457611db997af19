/*
 * formatter.h - inside words/: a sentence on the way, clause by clause.
 */
#ifndef DIVVY_CORE_MESSAGES_FORMATTER_H
#define DIVVY_CORE_MESSAGES_FORMATTER_H

#include "base/text.h"
#include "core/job/reason.h"

struct reason_formatter {
    struct text *t;
    const struct reason *reason;
    struct now now;
    uint32_t gpus; /* named so far, with what is the matter with each */
};

/* `c` is one of the reason's, so those before and after it may be looked at. */
typedef void (*format_clause_fn)(struct reason_formatter *s, const struct reason_clause *c);

struct job_label {
    char text[40];
};

/* "#62", or "#60_2" for an array task. `id` is the job that the clause or its holder names. */
struct job_label formatter_job_label(const struct reason_clause *c, uint64_t id);

/* "": 1 of them; else "s". */
const char *formatter_plural(uint64_t n);
/* The clause after that one, where it has this code; else NULL. */
const struct reason_clause *formatter_next_clause(const struct reason_formatter *s,
                                                  const struct reason_clause *c,
                                                  enum reason_code code);
/* "gpu0, gpu1" of the REASON_GPU_FITS after that one; how many they are. */
uint32_t formatter_add_fitting_gpus(struct reason_formatter *s, const struct reason_clause *c);
/* ": gpu0" of the first card, "; gpu1" of the others. */
void formatter_add_gpu(struct reason_formatter *s, const struct reason_clause *c);

/* refusal_reason.c: of what cannot be had, now or ever. NULL: said elsewhere, or by another clause. */
extern const format_clause_fn refusal_formatters[REASON_CODES];
/* queue_reason.c: what `divvy why` tells of the queue and the cards. NULL: as above. */
extern const format_clause_fn queue_formatters[REASON_CODES];
/* end_reason.c: why it ended or goes back to the queue. NULL: as above. */
extern const format_clause_fn end_formatters[REASON_CODES];
/* layout_reason.c: why a card cannot have the slices of a layout. NULL: as above. */
extern const format_clause_fn layout_formatters[REASON_CODES];

#endif
