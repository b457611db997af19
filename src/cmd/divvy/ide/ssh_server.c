/* Runs OpenSSH's server as the user, inside the job, for one connection on stdin and stdout. */
#include "cmd/divvy/ide/ssh.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/file.h"
#include "base/macros.h"
#include "base/strv.h"
#include "base/subprocess.h"
#include "cmd/divvy/ide/ssh_vscode.h"

#define HELPER_LIMIT_US (30 * CLOCK_SECOND)
#define VARIABLES_MAX 900 /* sshd exits if a session has 1000, its own included */
#define GUARD_MS 300
#define GUARD_US (3 * CLOCK_MINUTE) /* sshd allows two minutes for logging in */

/*
 * The user has already logged in to the server, and only their own processes can reach this sshd.
 * Without root it can check no password, and it has no way to skip authentication, so it accepts
 * whichever key the client offers. After three unanswered probes it drops the connection, which
 * lets the job of a suspended laptop end. internal-sftp runs no shell start-up files.
 */
static const char settings[] = "AuthenticationMethods publickey\n"
                               "AuthorizedKeysFile none\n"
                               "AuthorizedKeysCommand /bin/echo %t %k\n"
                               "AuthorizedKeysCommandUser %u\n"
                               "ClientAliveInterval 30\n"
                               "LogLevel ERROR\n"
                               "PrintLastLog no\n"
                               "PrintMotd no\n"
                               "Subsystem sftp internal-sftp\n"
                               "X11Forwarding yes\n";

int ssh_find_server(char **ret_path, struct err *e)
{
    const char *path = getenv("PATH");
    auto_free char *places = text_fmt("/usr/sbin:/usr/local/sbin:/sbin:%s", path ? path : "");
    char *found = file_find_program(places, "sshd");
    if (!found)
        return err_set(e, -ENOENT,
                       "this server has no sshd; ask its administrator to install openssh-server");
    *ret_path = found;
    return 0;
}

/* `words` ends with NULL. */
static int run_helper(const char *const *words, struct subprocess_result *ret, struct err *e)
{
    char **argv = NULL;
    while (*words)
        strv_add(&argv, *words++);
    struct subprocess p = { .argv = argv, .limit_us = HELPER_LIMIT_US, .keep_bytes = 4096 };
    int r = subprocess_run(&p, ret, e);
    strv_free(argv);
    return r;
}

int ssh_make_host_key(const char *path, struct err *e)
{
    AUTO(subprocess_result) struct subprocess_result end = SUBPROCESS_RESULT_INIT;
    if (access(path, F_OK) == 0)
        return 0;
    auto_free char *directory = text_fmt("%s.XXXXXX", path);
    if (!mkdtemp(directory))
        return err_sys(e, "cannot create %s", directory);
    auto_free char *key = text_fmt("%s/key", directory);
    /* ECDSA, because FIPS mode forbids Ed25519. */
    const char *const words[] = { "ssh-keygen", "-q", "-t", "ecdsa", "-N", "", "-f", key, NULL };
    int r = run_helper(words, &end, e);
    if (r == 0)
        r = subprocess_check_result(&end, "ssh-keygen", e);
    if (r == 0 && link(key, path) < 0 && errno != EEXIST)
        r = err_sys(e, "cannot create %s", path);
    (void)file_remove_tree(AT_FDCWD, directory, NULL); /* a leftover is harmless */
    return r;
}

/* Before OpenSSH 8.7, a quoted value has no escapes, and # always starts a comment. */
static bool reads_escapes(const char *sshd)
{
    AUTO(subprocess_result) struct subprocess_result end = SUBPROCESS_RESULT_INIT;
    const char *const words[] = { sshd, "-V", NULL }; /* if unknown, the usage has the version */
    const char *name = run_helper(words, &end, NULL) == 0 ? strstr(end.output, "OpenSSH_") : NULL;
    return name && strverscmp(name, "OpenSSH_8.7") >= 0;
}

/* These describe the connection that submitted the job, or a shell. sshd sets its own. */
static bool is_per_session(const char *assignment)
{
    static const char *const prefixes[] = { "SSH_",    "TERM=", "DISPLAY=", "SHLVL=",
                                            "OLDPWD=", "PWD=",  "_=",       "BASH_FUNC_" };
    for (size_t i = 0; i < ARRAY_LEN(prefixes); i++)
        if (text_starts(assignment, prefixes[i]))
            return true;
    return false;
}

static void add_quoted(struct text *t, const char *word)
{
    text_add(t, " \"");
    for (; *word; word++)
        text_addf(t, "%s%c", *word == '"' || *word == '\\' ? "\\" : "", *word);
    text_add(t, "\"");
}

/* sshd gives sessions a new environment, and reads only the first SetEnv line. */
static void add_environment(struct text *t, const char *sshd)
{
    AUTO(text) struct text omitted = TEXT_INIT;
    const char *forbidden = reads_escapes(sshd) ? "\n" : "\n\"\\#";
    size_t count = 0;
    text_add(t, "SetEnv");
    /* Backwards, because the variables of the job follow the inherited ones. */
    for (size_t i = strv_count(environ); i-- > 0;) {
        const char *entry = environ[i];
        if (is_per_session(entry) || !strchr(entry, '='))
            continue;
        if (!strpbrk(entry, forbidden) && ++count <= VARIABLES_MAX)
            add_quoted(t, entry);
        else
            text_addf(&omitted, " %.*s", (int)strcspn(entry, "="), entry);
    }
    text_add(t, "\n");
    if (omitted.len)
        subcommand_note("sshd cannot pass on these variables:%.300s", omitted.buf);
}

/* The configuration stays in memory, because variables may hold secrets. */
static int make_config(const char *sshd, const char *host_key, int *ret_fd, struct err *e)
{
    AUTO(text) struct text t = TEXT_INIT;
    auto_close int fd = memfd_create("sshd_config", MFD_CLOEXEC);
    if (fd < 0)
        return err_sys(e, "cannot create the configuration of sshd");
    text_addf(&t, "%sHostKey", settings);
    add_quoted(&t, host_key);
    text_add(&t, "\n");
    add_environment(&t, sshd);
    int r = file_write_all(fd, t.buf, t.len, e);
    if (r == 0)
        *ret_fd = take_fd(fd);
    return r;
}

/* sshd closes inherited descriptors, so it opens this process's. */
static int start_server(const char *sshd, int config, pid_t *ret, struct err *e)
{
    static const int fds[] = { STDIN_FILENO, STDOUT_FILENO };
    char **argv = NULL, *no_variables[] = { NULL }; /* those of the job are for its sessions */
    strv_add(&argv, sshd);
    strv_add(&argv, "-ie");
    strv_add_take(&argv, text_fmt("-f/proc/%d/fd/%d", (int)getpid(), config));
    int r = subprocess_spawn(argv, no_variables, fds, ARRAY_LEN(fds), ret, e);
    strv_free(argv);
    return r;
}

void ssh_watch_children(void)
{
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGCHLD);
    (void)signal(SIGCHLD, SIG_DFL); /* neither can fail */
    (void)sigprocmask(SIG_BLOCK, &set, NULL);
}

int ssh_wait_for_child(pid_t pid, int timeout_ms)
{
    struct timespec limit = { .tv_sec = timeout_ms / 1000,
                              .tv_nsec = timeout_ms % 1000 * 1000000L };
    sigset_t set;
    int status = 0;
    sigemptyset(&set);
    sigaddset(&set, SIGCHLD);
    (void)sigtimedwait(&set, NULL, &limit); /* waitpid has the answer */
    if (waitpid(pid, &status, WNOHANG) == 0)
        return -1;
    return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

int ssh_serve(const struct session *s, const char *sshd, const char *host_key, const char *host)
{
    AUTO(vscode_guard) struct vscode_guard guard = { .host = host };
    auto_close int config = -1;
    struct err e = ERR_INIT;
    pid_t pid = 0;
    vscode_guard_start(&guard);
    if (make_config(sshd, host_key, &config, &e) < 0)
        return subcommand_fail(s, &e);
    ssh_watch_children();
    if (start_server(sshd, config, &pid, &e) < 0)
        return subcommand_fail(s, &e);
    int64_t until_us = guard.launchers ? clock_now().boot_us + GUARD_US : 0;
    for (;;) {
        bool guarding = clock_now().boot_us < until_us;
        int status = ssh_wait_for_child(pid, guarding ? GUARD_MS : 3600 * 1000);
        if (status >= 0)
            return status;
        if (guarding && vscode_guard_check(&guard, pid, &e) < 0) {
            status = subcommand_fail(s, &e);
            (void)kill(-pid, SIGTERM); /* it may have exited */
            return status;
        }
    }
}
