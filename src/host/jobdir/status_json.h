/*
 * status_json.h - JSON encoding of the files `started` and `exit`. Internal to jobdir.
 */
#ifndef DIVVY_HOST_JOBDIR_STATUS_JSON_H
#define DIVVY_HOST_JOBDIR_STATUS_JSON_H

#include "host/jobdir/jobdir.h"
#include "base/parse/json_fields.h"

json_t *jobdir_started_to_json(const struct jobdir_started *s);
json_t *jobdir_exit_to_json(const struct jobdir_exit *x);
/* `ret` is filled only on success. -EINVAL, -EPROTONOSUPPORT. */
int jobdir_started_from_json(json_t *j, struct jobdir_started *ret, struct err *e);
int jobdir_exit_from_json(json_t *j, struct jobdir_exit *ret, struct err *e);

#endif
