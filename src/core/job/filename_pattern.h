/*
 * filename_pattern.h - signs in the names of a job's files: "%j", "%3a", "%%".
 *
 *     for (const char *p = name; *p; p += s.len) {
 *         s = filename_specifier(p);              // letter 0: the character at p, and no sign
 *         if (s.letter == 'j') text_addf(&t, "%0*" PRIu64, s.width, id); …
 *     }
 *
 * Numbers take a width up to 10, as in Slurm: "%3a" is 007. What each letter means is said by
 * whoever knows it. Pure.
 */
#ifndef DIVVY_CORE_JOB_FILENAME_PATTERN_H
#define DIVVY_CORE_JOB_FILENAME_PATTERN_H

#include <stddef.h>

struct filename_specifier {
    char letter; /* 0: none */
    int width;   /* 0: none */
    size_t len;  /* at least 1 */
};

/* `p` is not empty. */
struct filename_specifier filename_specifier(const char *p);

#endif
