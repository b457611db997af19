/*
 * skipped_record.h - unreadable records without which divvyd can run, such as caches.
 *
 * Any other unreadable record fails the module's load function, and so the start of divvyd.
 */
#ifndef DIVVY_DAEMON_COMMIT_SKIPPED_RECORD_H
#define DIVVY_DAEMON_COMMIT_SKIPPED_RECORD_H

#include "base/err.h"

struct daemon;

/*
 * Logs the error in `e`, deletes `meta_key` unless it is NULL, and returns 0. During records_check
 * it only returns -EILSEQ, so that no backup is made of the record.
 */
int record_skip(struct daemon *d, const char *meta_key, struct err *e);

#endif
