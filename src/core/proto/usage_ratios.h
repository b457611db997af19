/*
 * usage_ratios.h - what may be said about GPU hours of which only a part was measured.
 *
 * Leases, and slices before Hopper, report no load. A ratio from the rest of a user's hours says
 * little about that user, so it is unknown unless it rests on at least half of the hours.
 *
 *     double busy = usage_busy_ratio(&line->sum);
 *     if (isnan(busy)) …
 */
#ifndef DIVVY_CORE_PROTO_USAGE_RATIOS_H
#define DIVVY_CORE_PROTO_USAGE_RATIOS_H

#include "base/clock.h"
#include "core/proto/gpu_usage_totals.h"

/* Shorter pauses, such as loading a checkpoint, are not idle time. The web page does the same. */
#define USAGE_IDLE_AFTER_US CLOCK_MINUTE

/* The held and unmanaged GPU·µs without a reading of the load. */
double usage_unmeasured_us(const struct usage_totals *u);
/* The utilization, from 0 to 1; NAN if most hours were not measured. */
double usage_busy_ratio(const struct usage_totals *u);
/* The idle part of the held time, from 0 to 1; NAN if most of that time is unknown. */
double usage_idle_ratio(const struct usage_totals *u);
/* True if no idle time is known only because most of the held time was not measured. */
bool usage_idle_is_unknown(const struct usage_totals *u);
/* The same for the busy time. */
bool usage_busy_is_unknown(const struct usage_totals *u);

#endif
