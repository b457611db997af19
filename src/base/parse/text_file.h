/*
 * text_file.h - files that people wrote, whatever their editor made of the text.
 *
 * Windows begins a file with a mark, what it calls Unicode has two bytes a
 * character, and a spreadsheet for the Mac ends lines with CR alone. Nobody who
 * typed the text sees that, so it does not count:
 *
 *     r = text_file_read(AT_FDCWD, "jobs.txt", MAX, &text, &len, e);   // UTF-8, without a mark
 *
 * CR before a newline stays in a text of one byte a character: readers know it.
 */
#ifndef DIVVY_BASE_PARSE_TEXT_FILE_H
#define DIVVY_BASE_PARSE_TEXT_FILE_H

#include <stddef.h>

#include "base/err.h"

/* As file_read (base/file.h). */
int text_file_read(int dirfd, const char *path, size_t max, char **ret_text, size_t *ret_len,
                   struct err *e);

/* The first line, from 1, that has a NUL or is not UTF-8; 0: none. text[len] must be NUL. */
unsigned text_file_invalid_line(const char *text, size_t len);

#endif
