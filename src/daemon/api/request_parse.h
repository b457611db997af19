/*
 * request_parse.h - strict parsers for request bodies and query parameters.
 *
 * These are pure functions from bytes to structs, and are the fuzzer's entry points. Unknown fields
 * and parameters are rejected, so that a typo is never silently ignored.
 */
#ifndef DIVVY_DAEMON_API_REQUEST_PARSE_H
#define DIVVY_DAEMON_API_REQUEST_PARSE_H

#include "daemon/api/api.h"

/* POST /v1/jobs. Release `ret` with job_spec_done. -EINVAL, -E2BIG. */
int api_read_submit(const char *body, size_t len, struct job_spec *ret, struct err *e);

/*
 * POST /v1/batch: {"jobs": [as above, …], "env": […]}. `env` is the default environment. The jobs
 * have no IDs yet, so they cannot depend on each other. The caller owns the array `*ret` and its
 * specs. -EINVAL, -E2BIG.
 */
int api_read_submit_many(const char *body, size_t len, struct job_spec **ret, size_t *ret_count,
                         struct err *e);

/* PATCH /v1/cards/N: pool and mode, -1 if absent; at least one is required. -EINVAL. */
int api_read_set_gpu(const char *body, size_t len, int *ret_pool, int *ret_mode, struct err *e);

/* POST /v1/layout. Release `ret` with layout_request_done. -EINVAL. */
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

/* POST /v1/leases/shim. -EINVAL. */
int api_read_lease_container(const char *body, size_t len, struct lease_container *ret,
                             struct err *e);

/* POST /v1/offers. Release `ret` with offer_done. -EINVAL. */
int api_read_offer(const char *body, size_t len, struct offer *ret, struct err *e);

/*
 * {"indices": "3-9", "hold": true}; both are optional. The caller frees `*ret`, which is NULL
 * without indices. If `ret_hold` is NULL, "hold" is not accepted.
 */
int api_read_indices(const char *body, size_t len, char **ret, bool *ret_hold, struct err *e);
/* Any JSON object; an empty body yields an empty one. The caller decrefs. */
int api_read_object(const char *body, size_t len, json_t **ret, struct err *e);
/* A signal for a running job, with optional array indices, which the caller frees. */
int api_read_signal(const char *body, size_t len, struct job_signal *ret, char **ret_indices,
                    struct err *e);
/*
 * {"jobs": [{"id": 41, "indices": "3-9"}, …]}, 1 to API_TASKS_MAX items. Their strings point into
 * `*ret_json`. The caller releases both that and `*ret`. -EINVAL.
 */
int api_read_tasks(const char *body, size_t len, json_t **ret_json, struct api_tasks **ret,
                   size_t *ret_count, struct err *e);
/* A body that must be empty or "{}". -EINVAL. */
int api_read_empty_body(const char *body, size_t len, struct err *e);

/* A decoded query parameter. Borrowed. */
struct api_parameter {
    const char *key;
    const char *value; /* NULL: no "=" */
};

#define API_PARAMETERS_MAX 16

/*
 * GET /v1/jobs: user, uid, account, state (comma-separated names, or "active", "ended", "all"),
 * after, limit, fold, details, order (id, start), brief, match. -EINVAL.
 */
int api_read_filter(const struct api_parameter *p, size_t n, struct job_filter *ret, struct err *e);

/*
 * GET /v1/history: user, account, from, to, started_before (µs since 1970 UTC), after, limit, order (oldest,
 * newest), brief. -EINVAL.
 */
int api_read_history(const struct api_parameter *p, size_t n, struct history_filter *ret,
                     struct err *e);
/* GET /v1/history/unmanaged: the same, without order and brief. */
int api_read_unmanaged_history(const struct api_parameter *p, size_t n, struct history_filter *ret,
                               struct err *e);
/*
 * GET /v1/usage: by, from, to (dates such as 2026-11-30; `to` is exclusive). The default is today,
 * by user. Also user, account, step (day) and waits. -EINVAL.
 */
int api_read_usage(const struct api_parameter *p, size_t n, struct ledger *ret, struct err *e);
/* GET /v1/usage/summary: only from, to, user and account. */
int api_read_usage_summary(const struct api_parameter *p, size_t n, struct ledger *ret,
                           struct err *e);

/*
 * GET /v1/events: after (the client's last event; 0: none), topics (0: not given), timeout_ms as
 * below. -EINVAL.
 */
int api_read_events(const struct api_parameter *p, size_t n, uint64_t *ret_after,
                    unsigned *ret_topics, int64_t *ret_timeout_us, struct err *e);

/* STARTING: the supervisor has been launched, so a client can attach. */
enum api_until { API_UNTIL_STARTING, API_UNTIL_STARTED, API_UNTIL_ENDED };

/*
 * GET /v1/jobs/N/wait: until (starting, started, ended), timeout_ms (0 to API_WAIT_MAX_US).
 * -EINVAL.
 */
int api_read_wait(const struct api_parameter *p, size_t n, enum api_until *ret_until,
                  int64_t *ret_timeout_us, struct err *e);

struct api_inventory_query {
    bool fresh, overview;
};
/* GET /v1/inventory: fresh or overview (true, false). -EINVAL. */
int api_read_inventory(const struct api_parameter *p, size_t n, struct api_inventory_query *ret,
                       struct err *e);

/* GET /v1/load: job or gpu; last_s, or from and to (µs since 1970 UTC); points. -EINVAL. */
int api_read_load(const struct api_parameter *p, size_t n, struct load_query *ret, struct err *e);
/* GET /v1/gpu-events: gpu (the default is LOAD_ALL_GPUS), limit. -EINVAL. */
int api_read_gpu_events(const struct api_parameter *p, size_t n, uint32_t *ret_gpu,
                        uint32_t *ret_limit, struct err *e);

/* GET /metrics: dcgm (1, 0). -EINVAL. */
int api_read_metrics(const struct api_parameter *p, size_t n, bool *ret_dcgm, struct err *e);

/* For routes without parameters. -EINVAL if any is given. */
int api_read_no_parameters(const struct api_parameter *p, size_t n, struct err *e);

/* The parameters of POST /v1/services. */
struct api_apply_flags {
    bool replace, gap;
};
int api_read_apply_flags(const struct api_parameter *p, size_t n, struct api_apply_flags *ret,
                         struct err *e);

#endif
