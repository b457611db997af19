/*
 * start_estimates.h - what was said of starts, and how it came.
 *
 * Invariant. A job has at most one expected start that was said and not yet
 * kept; the sums are those of core/job/estimate_accuracy.h.
 */
#ifndef DIVVY_DAEMON_STORE_START_ESTIMATES_H
#define DIVVY_DAEMON_STORE_START_ESTIMATES_H

#include "core/job/estimate_accuracy.h"
#include "daemon/store/store.h"

/* The first start that was announced for a job; 0 takes it back. -ENOENT. */
int store_set_start_estimate(struct store *s, uint64_t id, int64_t wall_us, struct err *e);
/* A job began so much later than was said; below 0: earlier. */
int store_add_estimate_error(struct store *s, int64_t off_us, struct err *e);
int store_read_estimate_accuracy(struct store *s, struct estimate_accuracy *ret, struct err *e);

#endif
