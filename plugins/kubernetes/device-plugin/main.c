/* divvy-device-plugin: gives a kubelet the slices that divvyd cuts. Options, signals, and the loop. */
#include <argp.h>
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>

#include "base/cleanup.h"
#include "base/log.h"
#include "kubernetes/transport/divvyd_client.h"
#include "kubernetes/device-plugin/plugin.h"

#define OPTIONS_MAX 48
#define RETIRE_US (5 * CLOCK_SECOND) /* nobody waits longer for the API server */

const char *argp_program_version = "divvy-device-plugin " DIVVY_VERSION;

enum { OPT_CONFIG = 256, OPT_CHECK, OPT_SETTING };

struct arguments {
    const char *config;
    char *given[OPTIONS_MAX]; /* by the number of settings_option */
    bool check, verbose;
};

static void arguments_done(struct arguments *a)
{
    for (size_t i = 0; i < OPTIONS_MAX; i++)
        free(a->given[i]);
}

/* An optional value may follow a space. As in NVIDIA's plugin, a repeated list option adds up. */
static void take_setting(struct argp_state *state, size_t i, const char *value)
{
    struct arguments *a = state->input;
    const char *arg, *doc;
    (void)settings_option(i, &arg, &doc); /* argp has matched its name */
    if (!value && state->next < state->argc && state->argv[state->next][0] != '-')
        value = state->argv[state->next++];
    if (!value)
        value = "true";
    auto_free char *before = a->given[i];
    a->given[i] = before && before[0] && text_same(arg, "LIST") ? text_fmt("%s,%s", before, value)
                                                                : text_dup(value);
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
    struct arguments *a = state->input;
    switch (key) {
    case OPT_CONFIG:
        a->config = arg;
        return 0;
    case OPT_CHECK:
        a->check = true;
        return 0;
    case 'v':
        a->verbose = true;
        return 0;
    case ARGP_KEY_ARG:
        argp_error(state, "unexpected argument '%s'; divvy-device-plugin takes only options", arg);
        return EINVAL;
    default:
        if (key < OPT_SETTING || key >= OPT_SETTING + OPTIONS_MAX)
            return ARGP_ERR_UNKNOWN;
        take_setting(state, (size_t)(key - OPT_SETTING), arg);
        return 0;
    }
}

/* What NVIDIA's plugin has comes from the table of settings. */
static void read_options(int argc, char **argv, struct arguments *ret)
{
    struct argp_option options[OPTIONS_MAX + 4] = {
        { "config-file", OPT_CONFIG, "FILE", 0,
          "Settings, as NVIDIA's device plugin has them (version v1)", 0 },
        { "check", OPT_CHECK, NULL, 0, "Check the settings, and exit", 0 },
        { "verbose", 'v', NULL, 0, "Tell more", 0 },
    };
    const struct argp argp = {
        .options = options,
        .parser = parse,
        .doc = "Gives the cards and slices of pool kubernetes to the kubelet of this machine.\v"
               "Options and environment variables of NVIDIA's device plugin work, too; those that "
               "ask for something that it cannot do give a warning.",
    };
    const char *name, *arg, *doc;
    for (size_t i = 0; i < OPTIONS_MAX && (name = settings_option(i, &arg, &doc)); i++)
        options[i + 3] = (struct argp_option){ .name = name,
                                               .key = OPT_SETTING + (int)i,
                                               .arg = arg ? arg : "BOOL",
                                               .flags = (arg ? 0 : OPTION_ARG_OPTIONAL) |
                                                        (doc ? 0 : OPTION_HIDDEN),
                                               .doc = doc };
    /* Go programs also take long options with one dash. */
    (void)argp_parse(&argp, argc, argv, ARGP_LONG_ONLY, NULL, ret); /* exits on a mistake */
}

/* The file, the environment and the options, in this order: what comes later wins. */
static int read_settings(const struct arguments *a, struct settings *ret, struct err *e)
{
    AUTO(settings) struct settings s = SETTINGS_INIT;
    const char *name, *arg, *doc, *file = a->config ? a->config : getenv("CONFIG_FILE");
    int r = file && file[0] ? settings_read(&s, file, e) : 0;
    if (r == 0)
        r = settings_from_environment(&s, getenv, e);
    for (size_t i = 0; r == 0 && i < OPTIONS_MAX && (name = settings_option(i, &arg, &doc)); i++)
        if (a->given[i] && settings_set(&s, name, a->given[i], e) < 0)
            r = err_wrap(e, -EINVAL, "--%s", name);
    settings_finish(&s);
    for (const char *line = s.warnings.buf, *end; (end = strchr(line, '\n')); line = end + 1)
        log_line(LOG_WARN, "%.*s", (int)(end - line), line);
    if (r == 0)
        r = divvyd_check_socket_path(s.root, e);
    if (r < 0)
        return r;
    *ret = s;
    s = (struct settings)SETTINGS_INIT;
    return 0;
}

/* ---- its life ---- */

struct life {
    struct loop loop;
    struct watch signals;
    struct timer late;
    const struct arguments *arguments;
    struct plugin *plugin;
    bool ending, over;
};

static void give_up(void *arg)
{
    struct life *life = arg;
    life->over = true;
}

static void end(struct life *life)
{
    life->over = life->ending; /* the second signal */
    life->ending = true;
    plugin_retire(life->plugin);
    loop_after(&life->loop, &life->late, RETIRE_US);
}

static void reload(struct life *life)
{
    struct err e = ERR_INIT;
    AUTO(settings) struct settings s = SETTINGS_INIT;
    if (read_settings(life->arguments, &s, &e) < 0) {
        log_line(LOG_ERROR, "goes on as before: %s", e.text);
        return;
    }
    plugin_set_settings(life->plugin, &s);
    log_line(LOG_NOTE, "has read its settings again");
}

static void signalled(void *arg, uint32_t events)
{
    struct life *life = arg;
    struct signalfd_siginfo told;
    (void)events;
    if (read(life->signals.fd, &told, sizeof told) != sizeof told)
        return;
    if (told.ssi_signo == SIGHUP)
        reload(life);
    else
        end(life);
}

static int fail(const struct err *e, int status)
{
    log_line(LOG_ERROR, "%s", e->text);
    return status;
}

int main(int argc, char **argv)
{
    AUTO(arguments) struct arguments a = { .config = NULL };
    struct life life = { .arguments = &a,
                         .late = { .due = give_up, .arg = &life },
                         .signals = { .ready = signalled, .arg = &life } };
    AUTO(settings) struct settings s = SETTINGS_INIT;
    struct err e = ERR_INIT;
    sigset_t signals;
    read_options(argc, argv, &a);
    log_init("divvy-device-plugin", a.verbose ? LOG_INFO : LOG_NOTE);
    if (read_settings(&a, &s, &e) < 0)
        return fail(&e, 2);
    if (a.check)
        return EXIT_SUCCESS;
    (void)sigemptyset(&signals);
    (void)sigaddset(&signals, SIGTERM);
    (void)sigaddset(&signals, SIGINT);
    (void)sigaddset(&signals, SIGHUP);
    (void)sigprocmask(SIG_BLOCK, &signals, NULL);
    life.signals.fd = signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
    if (life.signals.fd < 0 || loop_open(&life.loop, &e) < 0 ||
        plugin_open(&life.loop, &s, &life.plugin, &e) < 0)
        return fail(&e, EXIT_FAILURE);
    loop_watch(&life.loop, &life.signals, EPOLLIN);
    while (!life.over && !plugin_is_lost(life.plugin) &&
           !(life.ending && plugin_is_retired(life.plugin)))
        loop_iterate(&life.loop);
    int status = life.over || life.ending ? EXIT_SUCCESS : EXIT_FAILURE;
    if (status != EXIT_SUCCESS)
        log_line(LOG_ERROR, "the kubelet's folder was removed");
    plugin_close(life.plugin);
    loop_close(&life.loop);
    (void)close(life.signals.fd);
    return status;
}
