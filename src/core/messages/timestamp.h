/*
 * timestamp.h - a moment in words, in the time zone of whoever reads it (TZ).
 */
#ifndef DIVVY_CORE_MESSAGES_TIMESTAMP_H
#define DIVVY_CORE_MESSAGES_TIMESTAMP_H

#include "base/text.h"

/* "16:40", and the day where it is not within the next 20 hours: "2026-03-01 16:40". */
void format_timestamp(struct text *t, int64_t wall_us, struct now now);
/* "16:40" on this day, else "Sun 01 Mar 2026 16:40". */
void format_date(struct text *t, int64_t wall_us, struct now now);

#endif
