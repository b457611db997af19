#include "cmd/slurm/command.h"

#include <errno.h>
#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/macros.h"
#include "slurm/conf/parser.h"
#include "slurm/format/job_values.h"

#define CONNECT_TIMEOUT_US (10 * CLOCK_SECOND) /* how long to wait for a restarting daemon */

const char *command_name = "slurm";

static void report(const char *kind, const char *fmt, va_list ap)
    __attribute__((format(printf, 2, 0)));
static void report(const char *kind, const char *fmt, va_list ap)
{
    /* Errors on stderr cannot be reported. */
    (void)fprintf(stderr, "%s: %s", command_name, kind);
    (void)vfprintf(stderr, fmt, ap);
    (void)fputc('\n', stderr);
}

int command_fail(const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    report("error: ", fmt, ap);
    va_end(ap);
    return EXIT_FAILURE;
}

void command_note(const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    report("", fmt, ap);
    va_end(ap);
}

int command_usage(void)
{
    (void)fprintf(stderr, "Try \"%s --help\" for more information\n", command_name);
    return EXIT_FAILURE;
}

bool command_nodelist_has_host(const char *names)
{
    return slurm_hostlist_has(names, command_host());
}

void command_warn_ignored(const struct option *options, int index, int letter)
{
    if (text_same(optarg, SLURM_PARTITION) || text_same(optarg, command_host()))
        return;
    if (index >= 0)
        command_note("--%s is ignored, because it has no meaning here", options[index].name);
    else
        command_note("-%c is ignored, because it has no meaning here", letter);
}

int command_version(void)
{
    (void)puts("slurm " SLURM_EMULATED_VERSION " (commands of divvy " DIVVY_VERSION ")");
    return EXIT_SUCCESS;
}

struct client *command_connect(void)
{
    struct client *c = NULL;
    struct err e = ERR_INIT;
    if (client_open_until(NULL, clock_now().boot_us + CONNECT_TIMEOUT_US, &c, &e) == 0)
        return c;
    (void)command_fail("%s", e.text);
    return NULL;
}

const char *command_host(void)
{
    static char host[HOST_NAME_MAX + 1];
    if (!host[0] && gethostname(host, sizeof host) < 0)
        text_fit(host, sizeof host, "localhost");
    return host;
}

const char *command_user(void)
{
    static char name[33];
    const struct passwd *user = name[0] ? NULL : getpwuid(getuid());
    if (user) {
        text_fit(name, sizeof name, user->pw_name);
    } else if (!name[0]) {
        auto_free char *number = text_fmt("%u", (unsigned)getuid());
        text_fit(name, sizeof name, number);
    }
    return name;
}

const char *command_group(gid_t gid)
{
    static struct {
        gid_t gid;
        char name[64];
    } known[64]; /* a cache: lookups can be slow, and jobs share few groups */
    size_t at = gid % ARRAY_LEN(known);
    if (!known[at].name[0] || known[at].gid != gid) {
        const struct group *group = getgrgid(gid);
        text_fit(known[at].name, sizeof known[at].name, group ? group->gr_name : "nobody");
        known[at].gid = gid;
    }
    return known[at].name;
}

/* A reader such as `head` closes the pipe on purpose, and Slurm's commands then end silently. */
static int fail_write(void)
{
    return errno == EPIPE ? EXIT_FAILURE : command_fail("cannot write: %m");
}

/* Prints JSON with every line after the first indented by `deep` spaces. */
static void print_indented(const char *json, int deep)
{
    for (const char *p = json; *p; p += *p == '\n') {
        size_t len = strcspn(p, "\n");
        (void)printf("%.*s", (int)len, p); /* the caller checks ferror */
        p += len;
        if (*p)
            (void)printf("\n%*s", deep, "");
    }
}

int command_print_list(json_t *take_answer, json_t *(*next)(void *arg), void *arg)
{
    static const char end[] = "]\n}";
    auto_json json_t *answer = take_answer;
    auto_free char *around = json_dumps(answer, JSON_INDENT(2));
    json_t *one;
    bool some = false;
    (void)printf("%.*s", (int)(strlen(around) - strlen(end)), around);
    for (; (one = next(arg)); some = true) {
        auto_free char *json = json_dumps(one, JSON_INDENT(2));
        json_decref(one);
        (void)fputs(some ? ",\n    " : "\n    ", stdout);
        print_indented(json, 4);
    }
    (void)printf("%s%s\n", some ? "\n  " : "", end);
    return fflush(stdout) == 0 && !ferror(stdout) ? EXIT_SUCCESS : fail_write();
}

int command_print(const struct text *t)
{
    if (fwrite(t->buf, 1, t->len, stdout) == t->len && fflush(stdout) == 0)
        return EXIT_SUCCESS;
    return fail_write();
}
