/*
 * shell_params.h - keeps the values of a sweep out of the code that bash reads.
 *
 * Each {NAME} becomes a reference to the task's variable, quoted to suit its place. Bash does not
 * parse, split or expand the result of such a reference.
 *
 *     run --tag '{tag}' >{tag}.log
 *     run --tag ''"$DIVVY_PARAM_tag"'' >"$DIVVY_PARAM_tag".log
 *
 * A placeholder in or after a here-document is refused, because its quoting is unknown there. So is
 * a value such as a[$(command)] in a line that may calculate, because bash's arithmetic would run
 * that command however it is quoted.
 */
#ifndef DIVVY_CLIENT_SUBMIT_SHELL_PARAMS_H
#define DIVVY_CLIENT_SUBMIT_SHELL_PARAMS_H

#include "base/err.h"
#include "base/text.h"

/*
 * Appends `line` without any placeholder of `params` (core/job/job_params.h), which may be NULL.
 * -EINVAL: a value might not stay text.
 */
int shell_params_refer(const char *line, const char *params, struct text *ret, struct err *e);

#endif
