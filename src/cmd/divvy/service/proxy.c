/* `divvy service proxy`: prints the configuration for nginx or HAProxy. */
#include "cmd/divvy/service/verbs.h"

#include <string.h>

#include "base/file.h"
#include "base/subprocess.h"
#include "client/service/definition.h"
#include "client/service/proxy_config.h"

#define KEY_LISTEN KEY_OF_VERB

static const char doc[] =
    "Prints the configuration that puts nginx or HAProxy in front of a service.\vIt is needed only "
    "once: replicas change without a reload of the proxy. Add TLS and authentication as for any "
    "other site.";

static const struct argp_option options[] = {
    { "listen", KEY_LISTEN, "[IP:]PORT", 0, "the proxy's address (default: 127.0.0.1:8080)", 9 },
    OPTION_WAIT_READY,
    { 0 },
};

struct proxy_args {
    struct verb_args common;
    struct definition listen; /* only its address */
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
    struct proxy_args *a = state->input;
    struct err e = ERR_INIT;
    if (key != KEY_LISTEN)
        return verb_args_parse(&a->common, key, arg);
    if (definition_set(&a->listen, definition_find("listen"), "--listen", arg, &e) < 0)
        subcommand_reject_args("%s", e.text);
    return 0;
}

/* Returns 0 if nginx is not installed. It is usually not in a user's PATH. */
static unsigned installed_nginx_version(void)
{
    const char *path = getenv("PATH");
    auto_free char *dirs = text_fmt("%s:/usr/sbin:/usr/local/sbin", path ? path : "");
    auto_free char *program = file_find_program(dirs, "nginx");
    char *argv[] = { program, (char *)"-v", NULL };
    struct subprocess run = { .argv = argv, .limit_us = 10 * CLOCK_SECOND, .keep_bytes = 256 };
    AUTO(subprocess_result) struct subprocess_result end = SUBPROCESS_RESULT_INIT;
    if (!program || subprocess_run(&run, &end, NULL) < 0)
        return 0;
    return proxy_config_nginx_version(end.output);
}

static int print_config(const struct session *s, const struct proxy_args *a)
{
    const char *kind = a->common.words[0], *ip = a->listen.spec.listen_address;
    if (strcmp(kind, "nginx") != 0 && strcmp(kind, "haproxy") != 0)
        return subcommand_usage_error(s, "the proxy must be nginx or haproxy, not '%.32s'", kind);
    AUTO(service_call) struct service_call c = { 0 };
    AUTO(text) struct text t = TEXT_INIT;
    int status = service_call_fetch(&c, s, a->common.words[1], a->common.wait_us);
    if (status != STATUS_OK)
        return status;
    auto_free char *listen =
        text_fmt(strchr(ip, ':') ? "[%s]:%u" : "%s:%u", ip, a->listen.spec.listen_port);
    if (strcmp(kind, "nginx") == 0)
        proxy_config_nginx(&t, &c.view, listen, installed_nginx_version());
    else
        proxy_config_haproxy(&t, &c.view, listen);
    auto_json json_t *j = json_pack("{ssssss}", "name", c.name, "proxy", kind, "config", t.buf);
    return s->json ? subcommand_print_json(j) : subcommand_print(&t);
}

int service_verb_proxy(struct session *s, int argc, char **argv)
{
    struct proxy_args a = { .common = { .needed = 2, .usage = "proxy nginx|haproxy NAME" } };
    struct subcommand_syntax words = { options, parse, "nginx|haproxy NAME", doc };
    definition_init(&a.listen, "/");
    a.listen.spec.listen_port = 8080;
    subcommand_parse(s, &words, argc, argv, &a);
    int status = print_config(s, &a);
    definition_done(&a.listen);
    return status;
}
