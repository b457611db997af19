/*
 * spec_json.h - JSON encoding of spec.json. Internal to jobdir.
 *
 * divvyd writes the file, and a supervisor of another release may read it. Unknown fields are
 * therefore ignored, and every version `v` since 1 is accepted.
 */
#ifndef DIVVY_HOST_JOBDIR_SPEC_JSON_H
#define DIVVY_HOST_JOBDIR_SPEC_JSON_H

#include "host/jobdir/jobdir.h"
#include "base/parse/json_table.h"

json_t *jobdir_spec_to_json(const struct jobdir_spec *s);
/* `ret` is filled only on success. -EINVAL, -EPROTONOSUPPORT. */
int jobdir_spec_from_json(json_t *j, struct jobdir_spec *ret, struct err *e);

/* A new object with the version field `v`, followed by the rows. */
json_t *jobdir_versioned_json(const struct json_row *rows, const void *object);
/* Writes a file of a job directory by a rename, also on a full disk. It is not synced. */
int jobdir_replace_json(int dir, const char *name, json_t *take_json, struct err *e);
/* Checks the version field `v`. -EPROTONOSUPPORT: the format is newer than this program. */
int jobdir_check_version(json_t *j, const char *what, struct err *e);

#endif
