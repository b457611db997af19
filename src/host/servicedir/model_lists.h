/*
 * model_lists.h - keeps an endpoint's lists of models across a reboot.
 *
 * An endpoint routes by the names that its server last listed, which it has in NAME/endpoint/. Only
 * a running server can list them again, and a request for an unknown name wakes none. So divvyd
 * keeps a copy in its state directory, and hands it back to the next endpoint without reading it.
 *
 * `dir` is the open directory of a service of `uid`, and `kept` the path of the copies.
 */
#ifndef DIVVY_HOST_SERVICEDIR_MODEL_LISTS_H
#define DIVVY_HOST_SERVICEDIR_MODEL_LISTS_H

#include <sys/types.h>

#include "base/err.h"

/* The caller frees it. */
char *model_lists_path(const char *state_dir, const char *service, uid_t uid);

/*
 * Copies the lists that have changed, and returns their number. It follows no link, and does not wait
 * for the disk, so a power loss can undo the last few seconds.
 */
int model_lists_keep(int dir, uid_t uid, const char *kept, struct err *e);
/* After endpoint_dir_prepare. A list that the endpoint still has stays as it is. */
int model_lists_restore(int dir, uid_t uid, const char *kept, struct err *e);

#endif
