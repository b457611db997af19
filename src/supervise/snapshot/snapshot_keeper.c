#include "supervise/snapshot/snapshot_keeper.h"

#include <limits.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "base/cleanup.h"
#include "core/job/job_umask.h"
#include "host/snapshot/results.h"
#include "supervise/task_child.h"

#define ANSWER_WAIT_MS 60000
#define FIRST_REFRESH_MS 1000 /* a program creates its output directory early */
#define SLOWEST_REFRESH_MS 30000
#define ANSWER_MAX (3 * PATH_MAX)

struct answer {
    bool damaged;              /* waiting would not help */
    char text[ANSWER_MAX + 1]; /* "" if all went well */
};

static int keeper = -1; /* its socket; a supervisor has one job */

static void answer(bool damaged, const char *text)
{
    struct answer a = { .damaged = damaged };
    text_fit(a.text, sizeof a.text, text);
    (void)send(CHILD_KEPT_FD, &a, sizeof a, MSG_NOSIGNAL); /* the supervisor may be gone */
}

static _Noreturn void keep(const struct jobdir_spec *s, const char *dir, int fd)
{
    struct snapshot_use use = SNAPSHOT_USE_INIT;
    struct text message = TEXT_INIT;
    struct err e = ERR_INIT;
    int r = child_continue_as_user(s, fd, &e);
    (void)umask(job_umask(s->job.env));
    if (r == 0)
        r = snapshot_enter(dir, &use, &e);
    if (r == -EBADMSG)
        (void)err_wrap(&e, r, "the job's snapshot is damaged");
    answer(r == -EBADMSG, r < 0 ? e.text : "");
    if (r < 0)
        _exit(1);
    struct pollfd ended = { .fd = CHILD_KEPT_FD, .events = POLLIN };
    for (int wait_ms = FIRST_REFRESH_MS; poll(&ended, 1, wait_ms) <= 0;) {
        snapshot_refresh(&use);
        wait_ms = wait_ms < SLOWEST_REFRESH_MS ? wait_ms + FIRST_REFRESH_MS : wait_ms;
    }
    snapshot_leave(&use, &message);
    snapshot_use_done(&use);
    answer(false, message.buf);
    _exit(0);
}

static void fork_orphan(const struct jobdir_spec *s, const char *dir, int fd)
{
    int was_subreaper = 0;
    (void)prctl(PR_GET_CHILD_SUBREAPER, &was_subreaper, 0, 0, 0); /* these cannot fail */
    (void)prctl(PR_SET_CHILD_SUBREAPER, 0, 0, 0, 0);
    pid_t pid = fork();
    if (pid == 0 && fork() == 0)
        keep(s, dir, fd);
    if (pid == 0)
        _exit(0);
    if (pid > 0)
        (void)waitpid(pid, NULL, 0); /* a failed fork shows as a missing answer */
    (void)prctl(PR_SET_CHILD_SUBREAPER, was_subreaper, 0, 0, 0);
}

/* Returns NULL without an answer. Caller frees. */
static struct answer *await_answer(void)
{
    auto_free struct answer *a = mem_new(sizeof *a);
    struct pollfd p = { .fd = keeper, .events = POLLIN };
    if (poll(&p, 1, ANSWER_WAIT_MS) <= 0 || recv(keeper, a, sizeof *a, 0) <= 0)
        return NULL;
    a->text[ANSWER_MAX] = '\0'; /* the keeper runs as the job's owner */
    text_make_printable(a->text);
    return take_ptr(a);
}

int snapshot_keeper_start(const struct jobdir_spec *s, bool *later, struct err *e)
{
    auto_free char *dir = snapshot_of_path(s->job.cwd);
    int ends[2];
    if (!dir)
        return 0;
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) < 0)
        return err_sys(e, "cannot make a socket pair");
    fork_orphan(s, dir, ends[1]);
    (void)close(ends[1]); /* nothing was sent */
    keeper = ends[0];
    auto_free struct answer *a = await_answer();
    if (a && !a->text[0])
        return 0;
    (void)close(take_fd(keeper)); /* likewise */
    if (a && a->damaged)
        return err_set(e, -EBADMSG,
                       "%.140s; to run the current files, submit it with --again and --snapshot",
                       a->text);
    *later = s->may_wait;
    return err_set(e, -EAGAIN, "cannot use the snapshot %.120s: %.100s", dir,
                   a ? a->text : "its file system does not answer");
}

char *snapshot_keeper_finish(const struct jobdir_spec *s)
{
    if (keeper < 0)
        return NULL;
    (void)shutdown(keeper, SHUT_WR); /* fails only if it is gone */
    auto_free struct answer *a = await_answer();
    (void)close(take_fd(keeper)); /* nothing was sent */
    if (!a)
        return text_fmt("the job's new files may still be in its snapshot, %s", s->job.cwd);
    return a->text[0] ? text_dup(a->text) : NULL;
}
