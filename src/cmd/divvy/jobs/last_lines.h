/* last_lines.h - finds the last lines of a log file, for --lines. */
#ifndef DIVVY_CMD_DIVVY_JOBS_LAST_LINES_H
#define DIVVY_CMD_DIVVY_JOBS_LAST_LINES_H

#include <stdint.h>

#include "base/err.h"
#include "base/text.h"

/* Seeks to the start of the last `lines` lines, scanning backwards. Leaves a pipe as it is. */
int seek_last_lines(int fd, uint64_t lines, struct err *e);

/*
 * Removes the start of `line`, which may be incomplete, up to the last carriage return that more text
 * follows. A terminal would overwrite that, as in a progress bar.
 */
void drop_overwritten(struct text *line);

/* Copies the rest of `fd` to standard output, without the overwritten part of each line. */
int print_visible_lines(int fd, struct err *e);

#endif
