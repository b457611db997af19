/*
 * option_line.h - job options parsed from one line, as in a job script.
 */
#ifndef DIVVY_TESTS_OPTION_LINE_H
#define DIVVY_TESTS_OPTION_LINE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "client/submit/job_options.h"

/* Parses options of the form "--name=value" or "-Xvalue" as line 3 of train.sh. */
static inline int parse_line(const char *line, struct job_options *ret, struct err *e)
{
    static char words_of_test[1024]; /* parsed values point into it until the next call */
    char *words[32];
    unsigned lines[32];
    size_t n = 0;
    assert_true(strlen(line) < sizeof words_of_test);
    memcpy(words_of_test, line, strlen(line) + 1);
    char *save = NULL;
    for (char *w = strtok_r(words_of_test, " ", &save); w; w = strtok_r(NULL, " ", &save)) {
        lines[n] = 3;
        words[n++] = w;
    }
    return job_options_parse_directives("train.sh", words, lines, n, ret, e);
}

#endif
