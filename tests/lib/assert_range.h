/*
 * assert_range.h - assert_int_in_range() for every version of cmocka.
 *
 * cmocka 1 has only assert_in_range, which cmocka 2 deprecates. It compares without sign, so the
 * bounds must not be negative.
 */
#ifndef DIVVY_TESTS_LIB_ASSERT_RANGE_H
#define DIVVY_TESTS_LIB_ASSERT_RANGE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#ifndef assert_int_in_range
#define assert_int_in_range assert_in_range
#endif

#endif
