/*
 * warn_signal.h - the signal that a job wants before its time limit, and signals by name.
 *
 *     struct job_warn_signal w;
 *     job_warn_signal_parse("USR1@60s", &w, e);   // SIGUSR1 a minute before the end
 */
#ifndef DIVVY_CORE_JOB_WARN_SIGNAL_H
#define DIVVY_CORE_JOB_WARN_SIGNAL_H

#include <stdint.h>

#include "base/err.h"

/* "USR1", "SIGUSR1" in any case, or a number from 1 to 31. -EINVAL with what works. */
int signal_parse(const char *word, int *ret, struct err *e);
/* "USR1"; NULL: it has no name here. */
const char *signal_to_name(int sig);

/* Of a script that was written for Slurm the shell has no part in what is for its programs. */
enum signal_target {
    SIGNAL_TARGET_ALL = 0, /* every process of the job */
    SIGNAL_TARGET_PROGRAMS, /* what the script runs: steps of srun, or where there are none all others */
    SIGNAL_TARGET_SHELL, /* the process that runs the script or command, alone */
};
const char *signal_target_name(enum signal_target to); /* "all", "programs", "shell" */
int signal_target_parse(const char *word, enum signal_target *ret, struct err *e);

/* A signal some time before the limit ends the job. */
struct job_warn_signal {
    int signal; /* 0: none */
    enum signal_target to;
    int64_t before_us;
};

/* "SIGNAL@TIME", "programs:SIGNAL@TIME" …; without @TIME it is 60 seconds. -EINVAL, -ERANGE. */
int job_warn_signal_parse(const char *text, struct job_warn_signal *ret, struct err *e);
/* Does it make sense with this limit (0: none)? -EINVAL with a sentence. */
int job_warn_signal_check(const struct job_warn_signal *w, int64_t limit_us, struct err *e);

#endif
