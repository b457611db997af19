/* `divvy service scale`, `restart`, `undo`, `stop` and `remove`. */
#include "cmd/divvy/service/verbs.h"

#include "base/parse/time_parse.h"

#define KEY_UNTIL KEY_OF_VERB

static int send_change(const struct session *s, const struct verb_args *a,
                       const struct service_change *change)
{
    AUTO(service_call) struct service_call c = { 0 };
    int status = service_call_open(&c, s, a->words[0]);
    if (status != STATUS_OK)
        return status;
    auto_json json_t *body = service_change_to_json(change);
    auto_free char *path =
        text_fmt("/v1/services/%s/%s", c.name, service_action_name(change->action));
    status = change->action == SERVICE_ACTION_REMOVE ? service_call_delete(&c)
                                                     : service_call_post(&c, path, body);
    return status == STATUS_OK ? service_call_finish(&c, a->wait_us) : status;
}

static int run(struct session *s, int argc, char **argv, enum service_action action,
               const struct argp_option *options, const char *doc)
{
    auto_free char *usage = text_fmt("%s NAME", service_action_name(action));
    struct verb_args a = { .needed = 1, .usage = usage };
    struct subcommand_syntax words = { options, verb_args_parser, "NAME", doc };
    subcommand_parse(s, &words, argc, argv, &a);
    return send_change(s, &a, &(struct service_change){ .action = action, .gap = a.gap });
}

static const struct argp_option update_options[] = { OPTION_GAP, OPTION_WAIT_READY, { 0 } };

int service_verb_restart(struct session *s, int argc, char **argv)
{
    return run(s, argc, argv, SERVICE_ACTION_RESTART, update_options,
               "Replaces a service's replicas one at a time, without losing a request.\vIt also "
               "ends any back-off, and resumes a stopped service.");
}

int service_verb_undo(struct session *s, int argc, char **argv)
{
    return run(s, argc, argv, SERVICE_ACTION_UNDO, update_options,
               "Returns a service to the version before its last update.");
}

int service_verb_stop(struct session *s, int argc, char **argv)
{
    static const struct argp_option options[] = { OPTION_WAIT("all replicas have stopped"), { 0 } };
    return run(s, argc, argv, SERVICE_ACTION_STOP, options,
               "Drains and stops a service's replicas and its endpoint.\vThe service is kept, and "
               "divvy service restart resumes it.");
}

int service_verb_remove(struct session *s, int argc, char **argv)
{
    static const struct argp_option options[] = { OPTION_WAIT("the service is gone"), { 0 } };
    return run(s, argc, argv, SERVICE_ACTION_REMOVE, options,
               "Drains and stops a service, then deletes it.\vIts log files are kept.");
}

struct scale_args {
    struct verb_args common;
    int64_t until_wall_us;
};

static error_t parse_scale(int key, char *arg, struct argp_state *state)
{
    struct scale_args *a = state->input;
    struct err e = ERR_INIT;
    int64_t now_us = clock_now().wall_us;
    if (key != KEY_UNTIL)
        return verb_args_parse(&a->common, key, arg);
    if (timestamp_parse(arg, now_us, "--until", &a->until_wall_us, &e) < 0)
        subcommand_reject_args("%s", e.text);
    if (a->until_wall_us <= now_us)
        subcommand_reject_args("--until: %.64s is not in the future", arg);
    return 0;
}

int service_verb_scale(struct session *s, int argc, char **argv)
{
    static const struct argp_option options[] = {
        { "until", KEY_UNTIL, "WHEN", 0,
          "return to the usual number then, as in 18:00, Mon or now+2h", 9 },
        OPTION_WAIT_READY,
        { 0 },
    };
    struct scale_args a = { .common = { .needed = 2, .usage = "scale NAME N" } };
    struct subcommand_syntax words = {
        options, parse_scale, "NAME N",
        "Sets the number of a service's replicas.\vWithout --until, the number lasts until the "
        "next entry of the service's schedule, if it has one."
    };
    struct err e = ERR_INIT;
    uint64_t n = 0;
    subcommand_parse(s, &words, argc, argv, &a);
    if (text_parse_u64(a.common.words[1], 0, SERVICE_REPLICAS_MAX, "replicas", &n, &e) < 0)
        return subcommand_usage_error(s, "%s", e.text);
    struct service_change change = { SERVICE_ACTION_SCALE, (uint32_t)n, a.until_wall_us };
    return send_change(s, &a.common, &change);
}
