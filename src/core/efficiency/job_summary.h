/*
 * job_summary.h - the part of a report that comes from attempts, sessions and the queue, as JSON.
 *
 * divvyd computes it next to its database, so that a client need not fetch every attempt. See
 * UsageSummary in docs/openapi.yaml.
 */
#ifndef DIVVY_CORE_EFFICIENCY_JOB_SUMMARY_H
#define DIVVY_CORE_EFFICIENCY_JOB_SUMMARY_H

#include "core/efficiency/efficiency.h"

/* `r` must be finished. Names that are not UTF-8 are omitted. */
json_t *job_summary_to_json(const struct efficiency *r);

/* Takes the place of adding attempts and sessions to `r`. Missing values count as none. */
void job_summary_from_json(json_t *j, struct efficiency *r);

/* Returns the waits of one line in the JSON. */
struct wait_times job_summary_waits(const json_t *line);

#endif
