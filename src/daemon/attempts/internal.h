/*
 * internal.h - the steps of an attempt that attempts.c takes. Include it only within attempts/.
 */
#ifndef DIVVY_DAEMON_ATTEMPTS_INTERNAL_H
#define DIVVY_DAEMON_ATTEMPTS_INTERNAL_H

#include "daemon/attempts/attempts.h"
#include "daemon/daemon.h"
#include "daemon/jobs/jobs.h"

/* ---- attempt_spec.c ---- */

/* The socket of `divvy attach`. The caller frees it. */
char *attempt_attach_path(const struct daemon *d, uint64_t job_id, uint32_t attempt);
/* Describes the job's attempt in `s`, which needs jobdir_spec_done in any case. */
int attempt_fill_spec(struct job *j, struct jobdir_spec *s, struct err *e);

/* ---- attempt_end.c ---- */

/* Closes an attempt for which no supervisor could be started. */
void attempt_fail_start(struct job *j, const struct err *why);
/* Closes an attempt whose exit is known, unless its GPUs are not vacant and clean yet. */
void attempt_try_clear(struct job *j);

#endif
