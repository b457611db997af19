/*
 * change.h - options of a job that is there already, as the change that divvyd is asked for.
 *
 *     job_option_set(&o, key, "4h") …
 *     change_from_options(&o, view.limit_us, &change, e);     // {"limit_us": 14400000000}
 *     client_change(c, 41, change, &note, e);
 */
#ifndef DIVVY_CLIENT_SUBMIT_CHANGE_H
#define DIVVY_CLIENT_SUBMIT_CHANGE_H

#include <jansson.h>

#include "client/submit/job_options.h"

/* Does the time limit begin with + or -, and is the present one needed? */
bool change_is_relative(const struct job_options *o);

/*
 * `limit_us`: its time limit now. "none" as a value takes away what can be nothing. -EINVAL: an
 * option that cannot be changed, or its value. *ret is the caller's; it is empty without options.
 */
int change_from_options(const struct job_options *o, int64_t limit_us, json_t **ret, struct err *e);

#endif
