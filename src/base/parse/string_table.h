/*
 * string_table.h - looks up a name in an array of names, usually to parse an enum.
 *
 *     static const char *const names[] = { "whole", "slices", "auto" };
 *     int i = STRING_TABLE_FIND(word, names);
 */
#ifndef DIVVY_BASE_PARSE_STRING_TABLE_H
#define DIVVY_BASE_PARSE_STRING_TABLE_H

#include <stddef.h>

/* Returns the index of `word`, or -1 if it is absent or NULL. */
int string_table_find(const char *word, const char *const *words, size_t count);
#define STRING_TABLE_FIND(word, words)                                                             \
    string_table_find((word), (words), sizeof(words) / sizeof *(words))
#define STRING_TABLE_HAS(word, words) (STRING_TABLE_FIND(word, words) >= 0)

#endif
