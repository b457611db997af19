/*
 * job_options.h - what can be said about a job, on the command line and in a
 * script's #DIVVY lines.
 *
 * One table tells every option once, and the fact of the job that it fills
 * (core/job/job_fields.h); argp, scripts and the refusals use it.
 * Words are kept as they were typed, with where they stood, until both sources
 * are known: the command line wins, and what it asks for as GPU replaces
 * whatever GPU the script asks for. What they mean is read by client/submit/job_spec.h.
 *
 *     AUTO(job_options) struct job_options cmd = JOB_OPTIONS_INIT, script = …;
 *     job_options_parse_directives("train.sh", words, lines, n, &script, e);   // #DIVVY lines
 *     job_options_merge(&cmd, &script);
 *
 * Pure: reads no clock, file or environment.
 */
#ifndef DIVVY_CLIENT_SUBMIT_JOB_OPTIONS_H
#define DIVVY_CLIENT_SUBMIT_JOB_OPTIONS_H

#include <argp.h>
#include <stdbool.h>
#include <stddef.h>

#include "base/err.h"

/* Those that somebody asks for; the others fill a fact of the job, and only the table has them. */
enum job_option {
    OPT_PLAIN = 0,
    OPT_GPUS,
    OPT_SLICE,
    OPT_GPU_MEM,
    OPT_GPU_COMPUTE,
    OPT_TASKS,
    OPT_SPREAD,
    OPT_EXACT,
    OPT_GPU,
    OPT_OR_7G,
    OPT_BIND,
    OPT_NAME,
    OPT_ACCOUNT,
    OPT_TIME,
    OPT_OUTPUT,
    OPT_ERROR,
    OPT_SRUN,
    OPT_MEM,
    OPT_CPUS,
    OPT_SIGNAL,
    OPT_ENV,
    OPT_CHDIR,
    OPT_CONTAINER,
    OPT_CONTAINER_RUNTIME,
    OPT_CONTAINER_ARG,
    OPT_ARRAY,
    OPT_BEGIN,
    OPT_DEADLINE,
    OPT_HOLD,
    OPT_MAIL_TYPE,
    OPT_MAIL_USER,
    JOB_OPTIONS,
};
#define JOB_OPTION_SLOTS (JOB_OPTIONS + 64) /* behind them those of OPT_PLAIN, by their row */

struct job_option_value {
    const char *words; /* NULL: not given; "" for one without a value. Borrowed */
    const char *file;  /* where it stood; NULL: the command line */
    unsigned line;
};

struct job_options {
    struct job_option_value values[JOB_OPTION_SLOTS];
    char *env;            /* several --env, joined; owned */
    char *container_args; /* several --container-arg, a line each; owned */
};

#define JOB_OPTIONS_INIT                                                                           \
    {                                                                                              \
        .values = { { NULL } }                                                                     \
    }

void job_options_done(struct job_options *o);

/* The table as argp wants it, ending with zeroes; `submit` chooses whose. */
const struct argp_option *job_options_argp(void);

/* An option by argp's key; the last one wins, but each --env adds. False: not one of these. */
bool job_option_set(struct job_options *o, int key, const char *arg);

/*
 * Options from a script's words; lines[i] is where word i stood. -EINVAL with
 * file and line: unknown (with the nearest), without a value, no option at all.
 */
int job_options_parse_directives(const char *file, char *const *words, const unsigned *lines,
                                 size_t n, struct job_options *ret, struct err *e);

/*
 * The next option from row *i on (0 at first) that was given and is a fact of the job by
 * itself, the name of the option and the key of job_field_parse. NULL: there are no more.
 */
const struct job_option_value *job_options_next_field(const struct job_options *o, size_t *i,
                                                      const char **ret_name,
                                                      const char **ret_field);

/* The same of every option that was given. */
const struct job_option_value *job_options_next_given(const struct job_options *o, size_t *i,
                                                      const char **ret_name);

/* Do they say which GPU the job gets? */
bool job_options_request_gpu(const struct job_options *o);

/* Fills what `o` leaves open from `below`. */
void job_options_merge(struct job_options *o, const struct job_options *below);

#endif
