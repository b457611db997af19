/*
 * time_parse.h - parses times such as "16:40", "tomorrow", "Fri 18:00", "now+2h",
 * "2026-11-30T08:00".
 *
 * Times are in the process's time zone. A time of day or a weekday means its next occurrence, and a
 * day without a time means its midnight. The caller passes the current time.
 *
 *     timestamp_parse("now+2h", clock_now().wall_us, "--begin", &at_us, e);
 */
#ifndef DIVVY_BASE_PARSE_TIME_PARSE_H
#define DIVVY_BASE_PARSE_TIME_PARSE_H

#include <stdint.h>

#include "base/err.h"

/*
 * Stores µs since the epoch. -EINVAL, with a message that begins with `what` and lists valid forms.
 */
int timestamp_parse(const char *words, int64_t now_wall_us, const char *what, int64_t *ret_wall_us,
                    struct err *e);
/*
 * Parses the end of a period. A recurring time, such as "06:00" or "Mon 08:00", means its first
 * occurrence after `begin_wall_us`.
 */
int timestamp_parse_end(const char *words, int64_t now_wall_us, int64_t begin_wall_us,
                        const char *what, int64_t *ret_wall_us, struct err *e);

#endif
