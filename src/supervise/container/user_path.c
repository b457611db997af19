#include "supervise/container/user_path.h"

#include <errno.h>
#include <grp.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "base/cleanup.h"
#include "base/fds.h"
#include "base/text.h"

#define WAIT_MS 30000 /* as for the directory of a job without a container */
#define REPLY_FD 3

static bool become_user(const struct jobdir_spec *s)
{
    if (geteuid() != 0)
        return true;
    return setgroups(s->groups ? s->group_count : 0, s->groups) == 0 && setgid(s->gid) == 0 &&
           setuid(s->uid) == 0;
}

/* Writes the path at once, or exits with an errno. */
static _Noreturn void run_child(const struct jobdir_spec *s, const char *path, int reply)
{
    char real[PATH_MAX];
    struct stat st;
    (void)dup2(reply, REPLY_FD);      /* the write reports a failure */
    fds_close(REPLY_FD + 1, INT_MAX); /* especially the supervisor's lock */
    if (!become_user(s) || !realpath(path, real) || stat(real, &st) < 0)
        _exit(errno);
    _exit(write(REPLY_FD, real, strlen(real)) < 0 ? errno : 0);
}

int user_path_resolve(const struct jobdir_spec *s, const char *path, char **ret, struct err *e)
{
    char real[PATH_MAX];
    auto_close int in = -1;
    int out = -1, status = 0;
    int r = fds_pipe(&in, &out, e);
    if (r < 0)
        return r;
    pid_t pid = fork();
    if (pid == 0)
        run_child(s, path, out);
    r = pid < 0 ? err_sys(e, "cannot make a process") : 0;
    (void)close(out); /* nothing was written */
    if (r < 0)
        return r;
    if (poll(&(struct pollfd){ .fd = in, .events = POLLIN }, 1, WAIT_MS) <= 0) {
        (void)kill(pid, SIGKILL); /* it may have exited just now */
        return err_set(e, -EAGAIN, "the file system of %.160s does not respond", path);
    }
    ssize_t len = read(in, real, sizeof real);
    (void)waitpid(pid, &status, 0); /* the path is the evidence of success */
    int code = WIFEXITED(status) && WEXITSTATUS(status) ? WEXITSTATUS(status) : EIO;
    if (len <= 0)
        return err_set(e, -code, "%s", strerror(code));
    *ret = text_fmt("%.*s", (int)len, real);
    return 0;
}

bool user_path_is_closed_to_root(const char *path)
{
    struct stat st;
    return stat(path, &st) < 0 && errno == EACCES;
}
