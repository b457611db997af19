/* request_json.h - reads a GPU request that another release may have written. */
#ifndef DIVVY_CORE_JOB_REQUEST_JSON_H
#define DIVVY_CORE_JOB_REQUEST_JSON_H

#include "core/job/job_json.h"

/* Like request_from_json, but ignores unknown keys. */
int request_from_json_lenient(json_t *j, struct request *ret, struct err *e);

#endif
