/*
 * inventory_watch.h - divvyd's cards as they are, told again after each thing that happened to them.
 *
 * divvyd may be away, or start anew: then nothing is told until it answers, and the log
 * has one line about it.
 *
 *     struct inventory_watch *k = inventory_watch_new(loop, root, seen, me);      // seen(me, inventory), in the loop
 */
#ifndef DIVVY_KUBERNETES_TRANSPORT_INVENTORY_WATCH_H
#define DIVVY_KUBERNETES_TRANSPORT_INVENTORY_WATCH_H

#include "kubernetes/transport/loop.h"

struct inventory_watch;

/* An answer to GET /v1/inventory, there for the time of the call. */
typedef void inventory_watch_fn(void *arg, const char *inventory);

/* Looks at once. `root` is borrowed for as long as this lives. */
struct inventory_watch *inventory_watch_new(struct loop *l, const char *root,
                                            inventory_watch_fn *seen, void *arg);
/* NULL is fine. */
void inventory_watch_free(struct inventory_watch *k);

#endif
