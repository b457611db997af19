/* health.h - the response of GET /v1/health. Strings are borrowed from the JSON; NULL: none. */
#ifndef DIVVY_CMD_DIVVY_GPUS_HEALTH_H
#define DIVVY_CMD_DIVVY_GPUS_HEALTH_H

#include "base/parse/json_fields.h"

#define HEALTH_VIEW_ITEMS_MAX 256

struct health_view { /* too large for the stack */
    const char *driver_problem;
    struct health_view_gpu {
        uint32_t ordinal;
        struct health_view_part {
            const char *where, *state, *cause, *reason, *cleared_by;
            int64_t since_wall_us; /* -1: unknown */
        } health, slices[HEALTH_VIEW_ITEMS_MAX];
        struct health_view_event {
            const char *where, *text, *job_label, *user, *over;
            uint64_t job; /* 0: none */
            int64_t wall_us;
        } events[HEALTH_VIEW_ITEMS_MAX];
        size_t slice_count, event_count;
        const char *cuda_result, *cuda_cause, *cuda_remedy, *cuda_library, *reset_error;
        const char *pause_result, *pause_cause;
        const char *pool, *closed; /* `closed`: why it takes no jobs, if that is no fault */
        int64_t cuda_error;        /* 0: none */
        bool needs_decision;
    } gpus[HEALTH_VIEW_ITEMS_MAX];
    size_t gpu_count;
};

/* The caller frees the result. NULL: `json` is invalid. */
struct health_view *health_view_new(json_t *json, struct err *e);

#endif
