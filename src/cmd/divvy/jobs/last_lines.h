/* last_lines.h - finds the last lines of a log file, for --lines. */
#ifndef DIVVY_CMD_DIVVY_JOBS_LAST_LINES_H
#define DIVVY_CMD_DIVVY_JOBS_LAST_LINES_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

/* Seeks to the start of the last `lines` lines, scanning backwards. Leaves a pipe as it is. */
int seek_last_lines(int fd, uint64_t lines, struct err *e);

/*
 * Returns how many bytes at the start of an incomplete or whole `line` a terminal would overwrite:
 * those up to the last carriage return that more text follows, as in a progress bar.
 */
size_t overwritten_bytes(const char *line, size_t len);

/* Copies the rest of `fd` to standard output, without the overwritten part of each line. */
int print_visible_lines(int fd, struct err *e);

#endif
