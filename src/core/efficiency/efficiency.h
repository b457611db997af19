/*
 * efficiency.h - the report of one period: allocation, utilization, waits and tenants.
 *
 * Each figure has one source, so nothing is counted twice. All hours come from the usage ledger and
 * equal those of `divvy usage`. Attempts give the waits and the advice. Attempts and unmanaged
 * sessions give the tenants; leases have no history, and are not tenants.
 *
 *     efficiency_init(&r, 20261201, 20261215, now_us);
 *     efficiency_add_gpu(&r, 0, mem_bytes);                  // for each GPU, first
 *     efficiency_add_usage(&r, &ledger);                     // by user, by account and by GPU
 *     efficiency_add_attempt(&r, &job, &evidence);           // those outside the period are ignored
 *     efficiency_finish(&r);
 *
 * Read the result through figures.h.
 */
#ifndef DIVVY_CORE_EFFICIENCY_EFFICIENCY_H
#define DIVVY_CORE_EFFICIENCY_EFFICIENCY_H

#include "core/efficiency/request_advice.h"
#include "core/efficiency/tenancy.h"
#include "core/job/api_views.h"
#include "core/job/unmanaged_session.h"
#include "core/proto/gpu_usage_totals.h"

enum efficiency_by { EFFICIENCY_USER, EFFICIENCY_ACCOUNT, EFFICIENCY_GPU, EFFICIENCY_GROUPS };
/* "user", "account", "gpu". */
const char *efficiency_by_name(enum efficiency_by by);

/* A user, an account, a GPU or the total. */
struct efficiency_line {
    char *name; /* NULL for the total */
    struct usage_totals usage;
    double available_us;     /* GPU·µs in the recorded part of the period; GPUs and total only */
    struct wait_times waits; /* of first attempts that ended in the period */
    double wait_mean_us;
    struct tenancy_totals tenants; /* GPUs and total only */
    struct recent_jobs *recent;    /* users only; NULL: no GPU job */

    /* private */
    int64_t *waits_us;
    size_t wait_count, wait_alloc;
    struct tenancy tenancy;
    uint64_t mem_bytes;
};

struct efficiency_group {
    struct efficiency_line **lines; /* GPUs by ordinal; others by hours, descending */
    size_t count, alloc;
    struct map by_name;
};

/* In GPU hours; NAN: not measured. */
struct efficiency_day {
    int32_t day;
    double held, unmanaged, used, idle;
};

struct efficiency {
    int32_t from_day, to_day; /* as from day_of; to_day is exclusive */
    int64_t from_us, to_us;   /* wall clock; to_us is not later than now */
    struct efficiency_line total;
    struct efficiency_group groups[EFFICIENCY_GROUPS];
    struct efficiency_day *days; /* from divvyd's first record to today, ascending */
    size_t day_count, day_alloc;
};

void efficiency_init(struct efficiency *r, int32_t from_day, int32_t to_day, int64_t now_wall_us);
void efficiency_done(struct efficiency *r);

/* A GPU of the server has a line even if nobody used it. `mem_bytes` is 0 if unknown. */
void efficiency_add_gpu(struct efficiency *r, uint32_t ordinal, uint64_t mem_bytes);
/* The total is taken from the ledger by user. A ledger by profile is ignored. */
void efficiency_add_usage(struct efficiency *r, const struct ledger *l);
/* Days may be added in any order. */
void efficiency_add_day(struct efficiency *r, const struct efficiency_day *day);
/*
 * Add attempts in the order in which they ended; end_wall_us is 0 for one that is running. Only
 * peak_bytes, the load, seen_us and idle_us of `measured` are read.
 */
void efficiency_add_attempt(struct efficiency *r, const struct job_view *v,
                            const struct job_evidence *measured);
void efficiency_add_session(struct efficiency *r, const struct unmanaged_session *s);
/* Gives `r` an empty line for each one that only `other` has. Call it before efficiency_finish. */
void efficiency_add_names(struct efficiency *r, const struct efficiency *other);
/* Computes the waits and tenants, and sorts. Call it once. */
void efficiency_finish(struct efficiency *r);

/* NULL if there is no such line. */
const struct efficiency_line *efficiency_find(const struct efficiency *r, enum efficiency_by by,
                                              const char *name);

#endif
