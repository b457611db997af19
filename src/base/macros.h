/*
 * macros.h - the length of an array, and the smaller or larger of two numbers.
 *
 *     for (size_t i = 0; i < ARRAY_LEN(names); i++)
 *     due_us = MIN_OF(due_us, next_check_us(s));
 *
 * It includes nothing and needs no library, so every module may use it.
 */
#ifndef DIVVY_BASE_MACROS_H
#define DIVVY_BASE_MACROS_H

/* A constant expression. For a pointer, -Wsizeof-pointer-div reports the mistake. */
#define ARRAY_LEN(array) (sizeof(array) / sizeof *(array))

/*
 * Each argument is evaluated once, and the result has the type of their sum. -Wconversion reports a
 * signed argument that would become unsigned. These are not constant expressions.
 */
#define MIN_OF(a, b) MACROS_BY_TYPE(min, (a) + (b))((a), (b))
#define MAX_OF(a, b) MACROS_BY_TYPE(max, (a) + (b))((a), (b))

/* clang-format off */
#define MACROS_BY_TYPE(op, x) _Generic((x), \
    int: op##_of_int, unsigned: op##_of_uint, long: op##_of_long, unsigned long: op##_of_ulong, \
    long long: op##_of_llong, unsigned long long: op##_of_ullong, double: op##_of_double)
#define MACROS_DEFINE(name, type) \
    static inline type min_of_##name(type a, type b) { return a < b ? a : b; } \
    static inline type max_of_##name(type a, type b) { return a > b ? a : b; }
MACROS_DEFINE(int, int)
MACROS_DEFINE(uint, unsigned)
MACROS_DEFINE(long, long)
MACROS_DEFINE(ulong, unsigned long)
MACROS_DEFINE(llong, long long)
MACROS_DEFINE(ullong, unsigned long long)
MACROS_DEFINE(double, double)
/* clang-format on */

#endif
