/*
 * request_parse.h - strict parsers for request bodies.
 *
 * These are pure functions, and the fuzzer's entry points. Unknown fields are rejected, so that a
 * typo is never silently ignored. Messages that clients also write have their parsers in core/.
 */
#ifndef DIVVY_DAEMON_API_REQUEST_PARSE_H
#define DIVVY_DAEMON_API_REQUEST_PARSE_H

#include "daemon/api/api.h"

enum api_body {
    API_BODY_IGNORED,
    API_BODY_JSON,     /* any JSON value */
    API_BODY_OPTIONAL, /* the same, but no body counts as {} */
    API_BODY_OBJECT,   /* an object, or no body */
    API_BODY_EMPTY,    /* {}, or no body */
};

/* `*ret` is a new reference; API_BODY_IGNORED leaves it as it is. -EINVAL. */
int api_read_body(const char *text, size_t len, enum api_body kind, json_t **ret, struct err *e);

/*
 * POST /v1/jobs. The spec has passed job_spec_check, except that `account` may be NULL. Release it
 * with job_spec_done. -EINVAL, -E2BIG.
 */
int api_read_submit(json_t *json, struct job_spec *ret, struct err *e);

/*
 * POST /v1/batch: {"jobs": [as above, …], "env": […]}. `env` is the default environment. The jobs
 * have no IDs yet, so they cannot depend on each other. The caller owns the array `*ret` and its
 * specs. -EINVAL, -E2BIG.
 */
int api_read_submit_many(json_t *json, struct job_spec **ret, size_t *ret_count, struct err *e);

/* PATCH /v1/cards/N: pool and mode, -1 if absent; at least one is required. -EINVAL. */
int api_read_set_gpu(json_t *json, int *ret_pool, int *ret_mode, struct err *e);

/* A job, or selected tasks of the array that starts with it. */
struct api_tasks {
    uint64_t id;
    const char *indices; /* NULL: the job, or the whole array */
    bool batch;          /* it stands for the whole batch file of the job */
};
#define API_TASKS_MAX 1000u

/*
 * {"jobs": [{"id": 41, "indices": "3-9"}, …]}, 1 to API_TASKS_MAX items. Their strings point into
 * `json`. The caller frees `*ret`. -EINVAL.
 */
int api_read_tasks(json_t *json, struct api_tasks **ret, size_t *ret_count, struct err *e);

#endif
