/*
 * reason.h - the sentence for a reason (core/job/reason.h).
 *
 *     "waits for 2 whole cards: gpu1 until 16:40 (#58 carol); gpu0 is free and kept for it"
 *
 * Times are in the time zone of the process. Without clauses there is nothing to say.
 */
#ifndef DIVVY_CORE_MESSAGES_REASON_H
#define DIVVY_CORE_MESSAGES_REASON_H

#include "base/text.h"
#include "core/job/reason.h"

void format_reason(struct text *t, const struct reason *r, struct now now);
/* The same as a sentence of its own: "#62 waits for ...", "#62 waits: held until 16:40". */
void format_wait_reason(struct text *t, uint64_t id, const struct reason *r, struct now now);
/* As much of it as fits into a buffer. */
void format_reason_to_buffer(char *ret, size_t size, const struct reason *r, struct now now);
/* Sets the sentence as an error's and returns `code`, as err_set does. */
int format_reason_to_err(struct err *e, int code, const struct reason *r, struct now now);

#endif
