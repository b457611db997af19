/*
 * tar.h - builds a tar archive (POSIX ustar) in memory. No I/O.
 *
 *     tar_add(&t, "divvy-doctor/findings.json", text, len, mtime);
 *     tar_end(&t);
 */
#ifndef DIVVY_DOCTOR_TAR_H
#define DIVVY_DOCTOR_TAR_H

#include <stdint.h>

#include "base/text.h"

/* Appends a file with UID and GID 0 and mode 0644. `name` has at most 99 bytes. */
void tar_add(struct text *tar, const char *name, const char *data, size_t len, int64_t mtime_s);
void tar_end(struct text *tar);

#endif
