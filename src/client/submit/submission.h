/*
 * submission.h - from the words of `divvy submit` or `divvy run` to a job.
 */
#ifndef DIVVY_CLIENT_SUBMIT_SUBMISSION_H
#define DIVVY_CLIENT_SUBMIT_SUBMISSION_H

#include "client/submit/job_spec.h"
#include "client/command/subcommand.h"
#include "config/script_directives.h"

struct submission {
    struct job_options options;
    char **words;   /* of the whole line, from the verb on; borrowed; NULL: it was none */
    char **command; /* borrowed from them, NULL-terminated; NULL: none was given */
    bool quoted;    /* it stood behind "--": a command, not a script */
    bool quiet;     /* what was left out of its environment is not told */
    /* For lines of a batch file: */
    bool follows_jobs; /* not the first job */
    bool checked;      /* an earlier pass has checked the command */
    char ***warnings;  /* a string vector that collects warnings; NULL: print them */
    /* As sbatch has it; NULL otherwise: the text of the script, and options of sbatch's own line. */
    const char *text;
    const struct script_options *slurm;
};

/* For the verb's argp parser: 0 when it took the key, else ARGP_ERR_UNKNOWN. */
error_t submission_parse(struct submission *s, int key, char *arg, struct argp_state *state);

/*
 * Makes the job. `may_be_script`: a first word that is not behind "--" and is a
 * file here is a script, whose text goes with the job; else it is a command. A
 * command that cannot run (client/submit/preflight.h) is refused, or only warned of where
 * something may still bring it. On failure prints, and returns the exit
 * status; STATUS_OK with `ret` for job_spec_done.
 */
int submission_spec(const struct session *session, struct submission *s, bool may_be_script,
                    struct job_spec *ret);

/*
 * The same of a command, never a script, without a word of its own. A %u in a
 * file's name needs session->caller_name.
 */
int submission_make(const struct session *session, const struct submission *s, struct job_spec *ret,
                    struct err *e);

/* Submits; prints the daemon's remark. On failure prints, and returns the exit status. */
int submission_send(const struct session *session, struct client *c, const struct job_spec *spec,
                    struct client_submitted *ret);

/* On standard error, when a job that looks as if it wanted a GPU asks for none. */
void submission_warn_no_gpu(const struct job_spec *spec, uint64_t id);

/* How the job ended, for a person, on standard error, where its own output does not tell. */
void submission_report_end(const struct job_view *v);

#endif
