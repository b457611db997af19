/*
 * time_parse.h - a time that people write: "16:40", "tomorrow", "Fri 18:00", "now+2h",
 * "2026-11-30T08:00". Wall clock, in the time zone of the process.
 *
 * A time of day that has passed is tomorrow's, and a day of the week is the next one,
 * from its midnight on. Pure but for the time zone:
 * what time it is now is handed in.
 *
 *     timestamp_parse("now+2h", clock_now().wall_us, "--begin", &at_us, e);
 */
#ifndef DIVVY_BASE_PARSE_TIME_PARSE_H
#define DIVVY_BASE_PARSE_TIME_PARSE_H

#include <stdint.h>

#include "base/err.h"

/* µs since 1970. -EINVAL with the forms that work; `what` names the option. */
int timestamp_parse(const char *words, int64_t now_wall_us, const char *what, int64_t *ret_wall_us,
                    struct err *e);
/*
 * The end of something that begins at `begin_wall_us`: of times that come again, as "06:00" or
 * "Mon 08:00", the first after it.
 */
int timestamp_parse_end(const char *words, int64_t now_wall_us, int64_t begin_wall_us,
                        const char *what, int64_t *ret_wall_us, struct err *e);

#endif
