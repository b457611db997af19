/*
 * string_table.h - the place of a word in a list of words, as enumerations have them.
 *
 *     static const char *const words[] = { "whole", "slices", "auto" };
 *     int i = STRING_TABLE_FIND(word, words);
 */
#ifndef DIVVY_BASE_PARSE_STRING_TABLE_H
#define DIVVY_BASE_PARSE_STRING_TABLE_H

#include <stddef.h>

/* -1: it is not there, or NULL. */
int string_table_find(const char *word, const char *const *words, size_t count);
#define STRING_TABLE_FIND(word, words)                                                             \
    string_table_find((word), (words), sizeof(words) / sizeof *(words))

#endif
