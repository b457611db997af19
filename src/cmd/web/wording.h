/*
 * wording.h - adds the terminal's words to a response, so that the page has none of its own.
 *
 * At any depth of the response:
 *
 *     an object with `reason_facts`  gets `reason_texts`: { "en": "...", "zh": "..." }
 *     a job                          gets `state_word`: "waiting", "held", "running", ...,
 *                                    and `limit_end_wall_us` once it has started
 *     a GPU                          gets `health_word`, and `faulty` if it is out of service
 *     a GPU or slice with a fault    gets `cause_texts`
 *     an idle holder                 gets `idle_from_wall_us`: from when it counts as idle
 *
 * Times are marks (core/messages/reader.h), which ui/reasons.js replaces. Facts that only a later
 * divvyd knows get no texts; the page then shows divvyd's `reason`.
 */
#ifndef DIVVY_CMD_WEB_WORDING_H
#define DIVVY_CMD_WEB_WORDING_H

#include <jansson.h>

#include "base/text.h"
#include "core/job/api_views.h"
#include "core/job/reason.h"

void wording_add(json_t *response, struct now now);
/* Sets `key` to the texts of one clause, in the form of `reason_texts`. */
void wording_put_clause(json_t *object, const char *key, struct reason_clause clause);

/* Reads what a job's state word and times need. `ret` needs no cleanup. False: it is no job. */
bool wording_read_job(json_t *object, struct job_view *ret);

#endif
