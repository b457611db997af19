/*
 * strv.h - NULL-terminated vectors of owned strings.
 *
 * A NULL vector is an empty one. Allocation failure aborts, as in text.h.
 *
 *     char **argv = NULL;
 *     strv_add(&argv, "true");
 *     strv_free(argv);
 */
#ifndef DIVVY_BASE_STRV_H
#define DIVVY_BASE_STRV_H

#include <stddef.h>

/* Frees the vector and its strings. */
void strv_free(char **v);
size_t strv_count(char *const *v);
/* A deep copy, never NULL. The caller frees it. */
char **strv_copy(char *const *v);
/* Appends a copy of `s`. */
void strv_add(char ***v, const char *s);
/* Appends `take_s`, which the vector then owns. */
void strv_add_take(char ***v, char *take_s);
/* Compares two elements of an array of strings, for qsort. */
int strv_compare(const void *a, const void *b);

#endif
