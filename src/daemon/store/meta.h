/*
 * meta.h - small facts of the store that are JSON: what a room keeps in one piece.
 *
 *     auto_json json_t *j = NULL;
 *     int r = store_meta_json(d->store, "layout_order", "the store's layout order", &j, e);
 *     if (r < 0 || !j)
 *         return r;
 */
#ifndef DIVVY_DAEMON_STORE_META_H
#define DIVVY_DAEMON_STORE_META_H

#include <jansson.h>

#include "daemon/store/store.h"

/* NULL: there is none. `what` names it in an error. The caller decrefs. -EINVAL: damaged. */
int store_meta_json(struct store *s, const char *key, const char *what, json_t **ret,
                    struct err *e);

#endif
