/* `divvy service`: the table of verbs, and their common arguments. */
#include "cmd/divvy/service/verbs.h"

#include "client/command/verb_table.h"

const struct subcommand service_verbs[] = {
    { "list", service_verb_list, .summary = "list the services (the default)" },
    { "start", service_verb_start, .summary = "create a service from a command" },
    { "apply", service_verb_apply, .summary = "create or update a service from a file" },
    { "show", service_verb_show, .summary = "show a service and its replicas" },
    { "logs", service_verb_logs, .summary = "print the output of its replicas" },
    { "scale", service_verb_scale, .summary = "set the number of replicas" },
    { "restart", service_verb_restart, .summary = "replace the replicas one at a time" },
    { "undo", service_verb_undo, .summary = "return to the version before the last update" },
    { "stop", service_verb_stop, .summary = "stop all replicas, and keep the service" },
    { "remove", service_verb_remove, .summary = "stop and delete a service" },
    { "export", service_verb_export, .summary = "print a service as a file for apply" },
    { "addresses", service_verb_addresses, .summary = "print where a service accepts requests" },
    { "proxy", service_verb_proxy, .summary = "print a configuration for nginx or HAProxy" },
    { .name = NULL },
};

int subcommand_service(struct session *s, int argc, char **argv)
{
    static const struct verb_synonym synonyms[] = {
        { "ls", "list" },       { "status", "show" },
        { "describe", "show" }, { "create", "start" },
        { "run", "start" },     { "update", "apply" },
        { "rollback", "undo" }, { "rm", "remove" },
        { "delete", "remove" }, { NULL },
    };
    static const struct verb_table table = {
        .summary = "Keeps replicas of an inference server running.",
        .example = "  divvy service start chat --replicas 3 --slice 2g.20gb --listen 8000 \\\n"
                   "      --sleep-after 15m -- vllm serve MODEL --max-model-len auto",
        .verbs = service_verbs,
        .synonyms = synonyms,
    };
    return verb_table_run(&table, s, argc, argv);
}
