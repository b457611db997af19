/*
 * job_signal.h - a signal for a job that runs already, and for whom in it.
 *
 *     struct job_signal s;
 *     job_signal_parse("programs:USR1", &s, e);
 *
 * The API and the job folder have the same form of it: {"signal": "USR1", "to": "programs"}.
 */
#ifndef DIVVY_CORE_PROTO_JOB_SIGNAL_H
#define DIVVY_CORE_PROTO_JOB_SIGNAL_H

#include <stdbool.h>

#include "base/parse/json_fields.h"
#include "core/job/warn_signal.h"

#define JOB_SIGNAL_NO_STEP (-1)

struct job_signal {
    int signal;
    enum signal_target to;
    bool spares_shells; /* with SIGNAL_TARGET_ALL: not those that would only die of it */
    int64_t step;       /* number of a step of srun, from 0, which alone gets it; or NO_STEP */
};

/*
 * "USR1", "programs:USR1", "shell:10": as a signal before the time limit is written, and
 * KILL, STOP and TSTP, too. Without a receiver: all, but for shells without a trap. -EINVAL.
 */
int job_signal_parse(const char *text, struct job_signal *ret, struct err *e);

/* Adds its fields to an object. */
void job_signal_put(json_t *object, const struct job_signal *s);
/* Reads them; what is wrong is the fields' failure. */
void job_signal_get(struct fields *f, struct job_signal *ret);

#endif
