/* wait_times.h - how long jobs waited from becoming eligible to their first start. */
#ifndef DIVVY_DAEMON_STORE_HISTORY_WAIT_TIMES_H
#define DIVVY_DAEMON_STORE_HISTORY_WAIT_TIMES_H

#include "core/proto/gpu_usage_totals.h"
#include "daemon/store/usage_ledger.h"

typedef void (*store_wait_times_fn)(const char *key, const struct wait_times *w, void *arg);

/*
 * Calls `fn` for each user, or each account, with first attempts that `hq` selects by end time,
 * user and account. It sorts all of them, so it is not for the event loop.
 */
int store_each_wait_times(struct store *s, const struct history_query *hq, bool by_account,
                          store_wait_times_fn fn, void *arg, struct err *e);

#endif
