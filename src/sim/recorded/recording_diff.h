/*
 * recording_diff.h - the differences between two recordings. Pure.
 *
 * Calls are matched by phase, handle, function and inputs, not by their order. Return codes are
 * always compared; outputs except for UUIDs, PCI addresses, processes, sensors and counters.
 * A call that never returned has no line, and so counts as a difference.
 */
#ifndef DIVVY_SIM_RECORDED_RECORDING_DIFF_H
#define DIVVY_SIM_RECORDED_RECORDING_DIFF_H

#include "sim/recorded/recording.h"

/* Appends three lines per difference and returns their count. A repeated one counts once. */
size_t recording_compare(const struct recording *recorded, const struct recording *simulated,
                         struct text *ret);

#endif
