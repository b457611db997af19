/*
 * test_dir.h - a temporary directory for programs or device nodes, which /tmp may not allow.
 *
 * tests/hermetic.py chooses its parent. Include after cmocka.h.
 */
#ifndef DIVVY_UNIT_TEST_DIR_H
#define DIVVY_UNIT_TEST_DIR_H

#include <stdio.h>
#include <stdlib.h>

#define TEST_DIR_SIZE 128

/* The caller removes the directory. */
static inline void test_dir_make(char ret_path[static TEST_DIR_SIZE])
{
    const char *parent = getenv("TMPDIR");
    int len = snprintf(ret_path, TEST_DIR_SIZE, "%s/dv-unit-XXXXXX", parent ? parent : "/tmp");
    assert_true(len < TEST_DIR_SIZE);
    assert_non_null(mkdtemp(ret_path));
}

#endif
