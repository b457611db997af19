/*
 * verbs.h - the verbs of `divvy service`, and what they share.
 *
 * A verb has the signature of a subcommand, and gets the arguments from its own name on.
 */
#ifndef DIVVY_CMD_DIVVY_SERVICE_VERBS_H
#define DIVVY_CMD_DIVVY_SERVICE_VERBS_H

#include "client/command/subcommand.h"
#include "core/service/service_view.h"

extern const struct subcommand service_verbs[]; /* ends with name NULL */

int service_verb_list(struct session *s, int argc, char **argv);
int service_verb_show(struct session *s, int argc, char **argv);
int service_verb_start(struct session *s, int argc, char **argv);
int service_verb_apply(struct session *s, int argc, char **argv);
int service_verb_scale(struct session *s, int argc, char **argv);
int service_verb_restart(struct session *s, int argc, char **argv);
int service_verb_undo(struct session *s, int argc, char **argv);
int service_verb_stop(struct session *s, int argc, char **argv);
int service_verb_remove(struct session *s, int argc, char **argv);
int service_verb_logs(struct session *s, int argc, char **argv);
int service_verb_proxy(struct session *s, int argc, char **argv);
int service_verb_addresses(struct session *s, int argc, char **argv);
int service_verb_export(struct session *s, int argc, char **argv);

/* ---- arguments ---- */

enum { KEY_WAIT = 0x800, KEY_GAP, KEY_OF_VERB /* and up */ };

#define OPTION_WAIT(until)                                                                         \
    {                                                                                              \
        "wait", KEY_WAIT, "TIME", 0, "wait at most this long until " until, 9                      \
    }
#define OPTION_WAIT_READY OPTION_WAIT("the service is ready")
#define OPTION_GAP                                                                                 \
    {                                                                                              \
        "gap", KEY_GAP, NULL, 0,                                                                   \
            "proceed even if the only replica must stop before the new one can start", 9           \
    }

struct verb_args {
    size_t needed;     /* positional arguments, at most 2; set by the verb */
    const char *usage; /* an example of them, for errors; set by the verb */
    char *words[2];
    size_t count;
    int64_t wait_us; /* 0: do not wait */
    bool gap;
};

/* For a verb's argp parser: handles --wait, --gap and the positional arguments. */
error_t verb_args_parse(struct verb_args *a, int key, char *arg);
/* A parser for verbs that need no more than that. Its input is a struct verb_args. */
error_t verb_args_parser(int key, char *arg, struct argp_state *state);

/* ---- requests ---- */

/* A connection and the latest response about one service. */
struct service_call {
    const struct session *session;
    const char *name;
    struct client *client;
    json_t *json; /* NULL after the service was removed */
    struct service_view view;
};

void service_call_done(struct service_call *c);

/* These print their errors and return an exit status. */

/* Checks the name and connects. */
int service_call_open(struct service_call *c, const struct session *s, const char *name);
/* Opens, fetches the service and, with --wait, waits until it is ready. */
int service_call_fetch(struct service_call *c, const struct session *s, const char *name,
                       int64_t wait_us);
/* POSTs to `path`, whose response is a service. */
int service_call_post(struct service_call *c, const char *path, json_t *body);
int service_call_delete(struct service_call *c);
/* Waits, then prints the service's JSON or a summary line. */
int service_call_finish(struct service_call *c, int64_t wait_us);
/* Parses the spec, which only the owner and operators get. */
int service_call_spec(const struct service_call *c, struct service_spec *ret);

#endif
