/*
 * subcommand.h - what all verbs of `divvy` share: how they begin, fail and end.
 *
 * A verb is one file with one function `int verb_…(struct session *, int argc,
 * char **argv)`, which parses its own options with argp, talks to the daemon,
 * prints, and returns an exit status. subcommand_table.c holds the table.
 */
#ifndef DIVVY_CLIENT_COMMAND_SUBCOMMAND_H
#define DIVVY_CLIENT_COMMAND_SUBCOMMAND_H

#include <argp.h>

#include "client/render/screen.h"
#include "client/rpc/client.h"

/* Exit statuses; the manual page lists the same. */
enum status {
    STATUS_OK = 0,
    STATUS_REFUSED = 1,        /* refused, or failed */
    STATUS_USAGE = 2,          /* options or arguments that cannot be */
    STATUS_NO_DAEMON = 3,      /* divvyd does not answer */
    STATUS_NOT_FOUND = 4,      /* no such job or card */
    STATUS_FORBIDDEN = 5,      /* not for this user */
    STATUS_DIVVY_FAILED = 125, /* run, wait, submit --wait: Divvy failed, not the job */
};

struct session {
    char *root; /* --root; NULL: DIVVY_ROOT, else "/" */
    char *
        hosts; /* --host: servers to ask instead of this one (cmd/divvy/remote_hosts.h); NULL: this one */
    bool json;
    struct screen screen;
    const char *subcommand;
    int own_failure; /* STATUS_DIVVY_FAILED: every failure of ours has this status; 0: by its kind */
    /*
     * The name of whoever calls, or NULL where he has none. NULL in main_static.c's
     * program, which asks no name service and hands over what needs one: to
     * `hand_over`, which prints why it failed, if it returns at all.
     */
    const char *(*caller_name)(void);
    int (*hand_over)(const struct session *s);
    char **argv; /* of main, for hand_over; NULL where that is */
};

/* Takes --root, --host and --json in front of the verb; the index of what follows them. */
int session_parse_global_options(struct session *s, int argc, char **argv);
void session_done(struct session *s);
/* Called by another program's name: a link nvidia-mig-parted is that verb. */
bool session_is_mig_parted(int argc, char **argv);

typedef int (*subcommand_fn)(struct session *s, int argc, char **argv);

struct subcommand {
    const char *name;
    subcommand_fn run;
    const char *summary;
};

extern const struct subcommand subcommands[]; /* ends with name NULL */

subcommand_fn subcommand_find(const char *name); /* NULL: there is none */
/*
 * The verb that was meant, or NULL; `of_job`: a job's number follows. One that ends or changes
 * something is meant by its counterpart elsewhere and by a slip of one letter, never by a guess.
 */
const char *subcommand_suggest(const char *name, bool of_job);
/* A sentence for what people look for and no verb does ("modify"); NULL: none. */
const char *subcommand_advice(const char *name);

/* How a verb is called. */
struct subcommand_syntax {
    const struct argp_option *options; /* its own; NULL: none */
    argp_parser_t parser;              /* of its own options and arguments; NULL: none */
    const char *args;                  /* "ID...", as argp has it; NULL: none */
    const char *doc;
    unsigned flags; /* ARGP_IN_ORDER, or 0 */
};

/*
 * Parses a verb's options: its own, and --root, --json, --help. `arg` goes to
 * the parser as state->input. On bad options prints and exits with
 * STATUS_USAGE (or own_failure). Parsers refuse with subcommand_reject_args, never with
 * argp_error, which is silent here.
 */
void subcommand_parse(struct session *s, const struct subcommand_syntax *words, int argc,
                      char **argv, void *arg);

/* For parsers: prints "divvy: text" and exits as bad options do. */
void subcommand_reject_args(const char *fmt, ...) __attribute__((format(printf, 1, 2), noreturn));

/* For parsers: a user's or an account's name of less than `size` bytes. */
void subcommand_parse_name(char *ret, size_t size, const char *name);

/*
 * A list for these names came out empty: is one of them a slip? "" is none. Says so and
 * returns that status, else STATUS_OK; in doubt there is no slip.
 */
int subcommand_check_names(const struct session *s, struct client *c, const char *user,
                           const char *account);

/* Who says what the following print: "divvy", or the command that stands in for it. */
extern const char *subcommand_message_prefix;

/* Prints "divvy: text" to standard error and returns the status of that kind of failure. */
int subcommand_fail(const struct session *s, const struct err *e);
/* The same for failures that argp does not see. */
int subcommand_usage_error(const struct session *s, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
/* "divvy: text" for what is worth knowing and no failure. */
void subcommand_note(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

/* Connects; on failure prints, and *ret_status is what to return. */
struct client *subcommand_connect(const struct session *s, int *ret_status);

/* Writes to standard output; STATUS_REFUSED when that fails (a full disk). */
int subcommand_print(const struct text *t);
int subcommand_print_json(json_t *j);

int subcommand_submit(struct session *s, int argc, char **argv);
int subcommand_run(struct session *s, int argc, char **argv);
int subcommand_queue(struct session *s, int argc, char **argv);
int subcommand_usage(struct session *s, int argc, char **argv);
int subcommand_history(struct session *s, int argc, char **argv);
int subcommand_show(struct session *s, int argc, char **argv);
int subcommand_logs(struct session *s, int argc, char **argv);
int subcommand_attach(struct session *s, int argc, char **argv);
int subcommand_cancel(struct session *s, int argc, char **argv);
int subcommand_hold(struct session *s, int argc, char **argv);
int subcommand_release(struct session *s, int argc, char **argv);
int subcommand_requeue(struct session *s, int argc, char **argv);
int subcommand_signal(struct session *s, int argc, char **argv);
int subcommand_change(struct session *s, int argc, char **argv);
int subcommand_wait(struct session *s, int argc, char **argv);
int subcommand_shares(struct session *s, int argc, char **argv);
int subcommand_why(struct session *s, int argc, char **argv);
int subcommand_replay(struct session *s, int argc, char **argv);
int subcommand_gpus(struct session *s, int argc, char **argv);
int subcommand_layout(struct session *s, int argc, char **argv);
int subcommand_mig_parted(struct session *s, int argc, char **argv);
int subcommand_health(struct session *s, int argc, char **argv);
int subcommand_maintenance(struct session *s, int argc, char **argv);
int subcommand_lease(struct session *s, int argc, char **argv);
int subcommand_slice(struct session *s, int argc, char **argv);
int subcommand_profiles(struct session *s, int argc, char **argv);
int subcommand_cdi(struct session *s, int argc, char **argv);
int subcommand_pool(struct session *s, int argc, char **argv);
int subcommand_mode(struct session *s, int argc, char **argv);
int subcommand_status(struct session *s, int argc, char **argv);
int subcommand_doctor(struct session *s, int argc, char **argv);
int subcommand_slurm(struct session *s, int argc, char **argv);
int subcommand_kubernetes(struct session *s, int argc, char **argv);
int subcommand_verify(struct session *s, int argc, char **argv);
int subcommand_setup(struct session *s, int argc, char **argv);
int subcommand_help(struct session *s, int argc, char **argv);
int subcommand_version(struct session *s, int argc, char **argv);

#endif
