#include "cmd/replica/server_process.h"

#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/macros.h"
#include "base/proc.h"
#include "base/strv.h"
#include "base/subprocess.h"
#include "core/service/service_spec.h"

#define DEFAULT_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

static bool any_contains(char *const *texts, const char *text)
{
    for (; texts && *texts; texts++)
        if (strstr(*texts, text))
            return true;
    return false;
}

bool server_mentions(const struct replica_args *a, const char *text)
{
    return any_contains(a->command, text) || any_contains(environ, text);
}

static char **expand_all(const struct server_context *c, char *const *texts)
{
    char **expanded = strv_copy(texts);
    for (char **text = expanded; *text; text++) {
        auto_free char *original = *text;
        *text = service_expand(original, c->socket, c->port);
    }
    return expanded;
}

static void set_variable(char ***env, char *take_variable)
{
    auto_free char *variable = take_variable;
    for (char **v = *env; *v; v++)
        if (strncmp(*v, variable, strcspn(variable, "=") + 1) == 0) {
            free(*v);
            *v = take_ptr(variable);
            return;
        }
    strv_add(env, variable);
}

static char **make_environment(const struct server_context *c)
{
    char **env = expand_all(c, environ);
    set_variable(&env, text_fmt("DIVVY_SERVICE=%s", c->args->service));
    set_variable(&env, text_fmt("DIVVY_REPLICA=%" PRIu32, c->args->replica));
    set_variable(&env, text_fmt("DIVVY_SOCKET=%s", c->socket));
    if (c->port)
        set_variable(&env, text_fmt("DIVVY_PORT=%" PRIu32, c->port));
    for (char **secret = c->secrets; secret && *secret; secret++)
        set_variable(&env, text_dup(*secret));
    return env;
}

static int resolve_program(char **name, struct err *e)
{
    const char *path = getenv("PATH");
    /* NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): the command is never empty */
    if (strchr(*name, '/'))
        return 0;
    char *program = file_find_program(path ? path : DEFAULT_PATH, *name);
    if (!program)
        return err_set(e, -ENOENT, "cannot run %.150s: it is not in the service's PATH", *name);
    free(*name);
    *name = program;
    return 0;
}

int server_spawn(const struct server_context *c, char *const *command, pid_t *ret, struct err *e)
{
    const int fds[] = { -1, c->output_fd, c->output_fd };
    char **argv = expand_all(c, command);
    char **env = make_environment(c);
    int r = resolve_program(&argv[0], e);
    if (r == 0)
        r = subprocess_spawn(argv, env, fds, 3, ret, e);
    strv_free(argv);
    strv_free(env);
    return r;
}

int server_open_signals(void)
{
    static const int kept[] = { SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS, SIGTRAP };
    sigset_t signals;
    sigfillset(&signals);
    for (size_t i = 0; i < ARRAY_LEN(kept); i++)
        sigdelset(&signals, kept[i]);
    (void)signal(SIGCHLD, SIG_DFL); /* if it were ignored, there would be no exit status */
    (void)sigprocmask(SIG_BLOCK, &signals, NULL);
    return signalfd(-1, &signals, SFD_NONBLOCK | SFD_CLOEXEC);
}

bool server_got_signal_too(const struct signalfd_siginfo *info)
{
    struct proc_stat sender;
    if (proc_stat_of((pid_t)info->ssi_pid, &sender))
        return text_same(sender.name, "divvy-supervise");
    /* It is outside the container, or /proc hides other users' processes. */
    return info->ssi_pid == 0 || (pid_t)info->ssi_pid == getppid();
}

int server_exit_like(int wait_status)
{
    if (!WIFSIGNALED(wait_status))
        return WEXITSTATUS(wait_status);
    int sig = WTERMSIG(wait_status);
    sigset_t one;
    sigemptyset(&one);
    sigaddset(&one, sig);
    (void)prctl(PR_SET_DUMPABLE, 0, 0, 0, 0); /* a core file would hold the secrets */
    (void)signal(sig, SIG_DFL);
    (void)sigprocmask(SIG_UNBLOCK, &one, NULL);
    (void)raise(sig);
    return 128 + sig; /* the first process of a container cannot signal itself */
}
