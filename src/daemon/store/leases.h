/*
 * leases.h - what others than jobs have of the cards (core/proto/lease.h).
 *
 * A row is there from before its slice is cut until it was given back. Numbers rise
 * and are never used again.
 */
#ifndef DIVVY_DAEMON_STORE_LEASES_H
#define DIVVY_DAEMON_STORE_LEASES_H

#include "core/proto/lease.h"
#include "daemon/store/store.h"

/* Gives it its number: l->id. */
int store_add_lease(struct store *s, struct lease *l, struct err *e);
/* As it is now. -ENOENT. */
int store_set_lease(struct store *s, const struct lease *l, struct err *e);
int store_drop_lease(struct store *s, uint64_t id, struct err *e);

/* By number. `l` belongs to `fn`, which ends it (lease_done), whatever it returns. */
typedef int (*store_lease_fn)(struct lease *l, void *arg);
int store_each_lease(struct store *s, store_lease_fn fn, void *arg, struct err *e);

#endif
