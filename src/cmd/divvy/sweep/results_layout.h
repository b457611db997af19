/*
 * results_layout.h - fits a table of results to a terminal, and cuts the results last.
 *
 * Constant columns, progress bars and common words go first, then the memory, the time and the
 * rerun. A result that is still too long loses its middle, because programs print their main figure
 * at the end.
 */
#ifndef DIVVY_CMD_DIVVY_SWEEP_RESULTS_LAYOUT_H
#define DIVVY_CMD_DIVVY_SWEEP_RESULTS_LAYOUT_H

#include "client/render/table.h"

/*
 * `t` has the ID, the rerun, the runs, any names or values, the state, the time, the memory and the last line.
 * is_result[row] is false if that line is an error or a reason, whose start matters most. With
 * `has_headline`, the states are also shown above the table.
 */
void results_layout_fit(struct table *t, const bool *is_result, bool has_headline, size_t width);

#endif
