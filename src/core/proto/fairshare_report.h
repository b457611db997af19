/*
 * fairshare_report.h - the fair-share tree that divvyd reports and `divvy shares` prints.
 *
 * Rows are in depth-first order: an account, its users, then its sub-accounts. Strings are
 * borrowed; in a parsed report they belong to `json`.
 */
#ifndef DIVVY_CORE_PROTO_FAIRSHARE_REPORT_H
#define DIVVY_CORE_PROTO_FAIRSHARE_REPORT_H

#include "base/parse/json_fields.h"

struct fairshare_row {
    const char *account;
    const char *parent;   /* NULL: a top-level account */
    const char *user;     /* NULL: the account itself */
    const char *inside;   /* "users", "fifo" or "las" */
    uint32_t depth;       /* number of ancestors; a user is one level below their account */
    double weight;        /* as configured */
    double share;         /* weight normalised among its siblings, 0 to 1 */
    double used_gpu_us;   /* decayed */
    double usage;         /* usage normalised among its siblings, 0 to 1 */
    double level;         /* level fairness: share / usage; INFINITY: nothing used (null in JSON) */
    double factor;        /* 0 to 1; 1 is the highest priority */
    uint32_t rank;        /* position in the fair-share order, from 1; 0: no members yet */
    uint64_t running_ppm; /* running allocations as charged, in ppm of a GPU */
    uint32_t running, pending;
};

struct fairshare_report {
    struct fairshare_row *rows; /* owned */
    size_t count, alloc;
    int64_t half_life_us;
    json_t *json; /* owns the strings of a parsed report; otherwise NULL */
};

void fairshare_report_done(struct fairshare_report *v);
struct fairshare_row *fairshare_report_add(struct fairshare_report *v); /* zeroed */
json_t *fairshare_report_to_json(const struct fairshare_report *v);
int fairshare_report_from_json(json_t *j, struct fairshare_report *ret, struct err *e);

#endif
