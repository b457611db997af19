/*
 * request_parse.h - what requests carry, read strictly.
 *
 * Pure functions from bytes to model structs: the fuzzer's door. A field or a
 * parameter that nobody knows is refused, so that a typing mistake is never
 * taken for consent.
 */
#ifndef DIVVY_DAEMON_API_REQUEST_PARSE_H
#define DIVVY_DAEMON_API_REQUEST_PARSE_H

#include "daemon/api/api.h"

/* POST /v1/jobs. `ret` is job_spec_done's. -EINVAL, -E2BIG. */
int api_read_submit(const char *body, size_t len, struct job_spec *ret, struct err *e);

/*
 * POST /v1/batch: {"jobs": [as above, …], "env": […]}; `env` is that of jobs that
 * name none. Nobody's id is known yet, so none may depend on another one of them.
 * *ret (a list on the heap) and its specs are the caller's. -EINVAL, -E2BIG.
 */
int api_read_submit_many(const char *body, size_t len, struct job_spec **ret, size_t *ret_count,
                         struct err *e);

/* PATCH /v1/cards/N: pool and mode, -1 where absent; at least one is there. -EINVAL. */
int api_read_set_gpu(const char *body, size_t len, int *ret_pool, int *ret_mode, struct err *e);

/* POST /v1/layout. `ret` is layout_request_done's. -EINVAL. */
int api_read_layout(const char *body, size_t len, struct layout_request *ret, struct err *e);

/* POST /v1/maintenance. -EINVAL. */
int api_read_maintenance(const char *body, size_t len, struct maintenance_request *ret,
                         struct err *e);

/* POST /v1/health. -EINVAL. */
int api_read_health(const char *body, size_t len, struct health_request *ret, struct err *e);

/* POST /v1/leases. -EINVAL. */
int api_read_lease(const char *body, size_t len, struct lease_request *ret, struct err *e);

/* {"kind": "slurm", "id": "4711"}. -EINVAL. */
int api_read_lease_key(const char *body, size_t len, struct lease_key *ret, struct err *e);

/* POST /v1/leases/confine. -EINVAL. */
int api_read_lease_step(const char *body, size_t len, struct lease_step *ret, struct err *e);

/* POST /v1/offers; `ret` is for offer_done then. -EINVAL. */
int api_read_offer(const char *body, size_t len, struct offer *ret, struct err *e);

/*
 * {"indices": "3-9", "hold": true}, each or none of it; *ret (owned) is NULL without indices.
 * `ret_hold` NULL: there is nothing to hold, and the word is not looked at.
 */
int api_read_indices(const char *body, size_t len, char **ret, bool *ret_hold, struct err *e);
/* An object, or nothing, which is an empty one; the caller ends it. */
int api_read_object(const char *body, size_t len, json_t **ret, struct err *e);
/* A signal for a job that runs, or with indices for such tasks of an array; the caller frees them. */
int api_read_signal(const char *body, size_t len, struct job_signal *ret, char **ret_indices,
                    struct err *e);
/* {"jobs": [{"id": 41, "indices": "3-9"}, …]}, 1 to API_TASKS_MAX. Strings are the JSON's; it and
 * the list are the caller's. -EINVAL. */
int api_read_tasks(const char *body, size_t len, json_t **ret_json, struct api_tasks **ret,
                   size_t *ret_count, struct err *e);
/* A body that must be empty or "{}". -EINVAL. */
int api_read_empty_body(const char *body, size_t len, struct err *e);

/* What stands behind the "?", decoded, in its order. Borrowed. */
struct api_parameter {
    const char *key;
    const char *value; /* NULL: no "=" */
};

#define API_PARAMETERS_MAX 16

/*
 * GET /v1/jobs: user, uid, account, state (words separated by commas, or
 * "active", "ended", "all"), after, limit. -EINVAL.
 */
int api_read_filter(const struct api_parameter *p, size_t n, struct job_filter *ret, struct err *e);

/* GET /v1/history: user, account, from, to (µs since 1970 UTC), after, limit. -EINVAL. */
int api_read_history(const struct api_parameter *p, size_t n, struct history_filter *ret,
                     struct err *e);
/* GET /v1/usage: by, from, to (days, 2026-11-30; `to` is not in it). Today by user without. -EINVAL. */
int api_read_usage(const struct api_parameter *p, size_t n, struct ledger *ret, struct err *e);

/* GET /v1/events: after (the last event that is known; 0: none), timeout_ms as below. -EINVAL. */
int api_read_events(const struct api_parameter *p, size_t n, uint64_t *ret_after,
                    int64_t *ret_timeout_us, struct err *e);

/* STARTING: its supervisor was asked to start it, so that somebody may attach. */
enum api_until { API_UNTIL_STARTING, API_UNTIL_STARTED, API_UNTIL_ENDED };

/* GET /v1/jobs/N/wait: until (starting, started, ended), timeout_ms (0 to API_WAIT_MAX_US). -EINVAL. */
int api_read_wait(const struct api_parameter *p, size_t n, enum api_until *ret_until,
                  int64_t *ret_timeout_us, struct err *e);

/* GET /v1/inventory: fresh (true, false). -EINVAL. */
int api_read_inventory(const struct api_parameter *p, size_t n, bool *ret_fresh, struct err *e);

/* GET /metrics: dcgm (1, 0). -EINVAL. */
int api_read_metrics(const struct api_parameter *p, size_t n, bool *ret_dcgm, struct err *e);

/* For routes that know no parameters. -EINVAL when there is one. */
int api_read_no_parameters(const struct api_parameter *p, size_t n, struct err *e);

#endif
