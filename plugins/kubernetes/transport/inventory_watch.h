/*
 * inventory_watch.h - delivers divvyd's GPU inventory after each event, and at least every 5 s.
 *
 * While divvyd is down or restarting there are no callbacks, and the outage is logged once.
 *
 *     struct inventory_watch *w = inventory_watch_new(loop, root, on_inventory, arg);
 */
#ifndef DIVVY_KUBERNETES_TRANSPORT_INVENTORY_WATCH_H
#define DIVVY_KUBERNETES_TRANSPORT_INVENTORY_WATCH_H

#include "kubernetes/transport/loop.h"

struct inventory_watch;

/* Receives a response to GET /v1/inventory, valid during the callback. */
typedef void inventory_watch_fn(void *arg, const char *inventory);

/* Starts watching at once. `root` must outlive the watch. */
struct inventory_watch *inventory_watch_new(struct loop *l, const char *root,
                                            inventory_watch_fn *seen, void *arg);
/* Accepts NULL. */
void inventory_watch_free(struct inventory_watch *k);

#endif
