#include "supervise/snapshot/snapshot_keeper.h"

#include <limits.h>
#include <poll.h>
#include <string.h>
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
#define DAMAGED "the job's snapshot is damaged" /* begins an answer; waiting would not help */

static int keeper = -1; /* its socket; a supervisor has one job */

static void answer(const char *text)
{
    (void)send(CHILD_KEPT_FD, text, strlen(text) + 1,
               MSG_NOSIGNAL); /* the supervisor may be gone */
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
        (void)err_wrap(&e, r, DAMAGED);
    answer(r < 0 ? e.text : "");
    if (r < 0)
        _exit(1);
    struct pollfd ended = { .fd = CHILD_KEPT_FD, .events = POLLIN };
    for (int wait_ms = FIRST_REFRESH_MS; poll(&ended, 1, wait_ms) <= 0;) {
        snapshot_refresh(&use);
        wait_ms = wait_ms < SLOWEST_REFRESH_MS ? wait_ms + FIRST_REFRESH_MS : wait_ms;
    }
    snapshot_leave(&use, &message);
    snapshot_use_done(&use);
    answer(message.buf);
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

/* Returns "" if all went well, and NULL without an answer. Caller frees. */
static char *await_answer(void)
{
    auto_free char *text = mem_new(ANSWER_MAX + 1);
    struct pollfd p = { .fd = keeper, .events = POLLIN };
    if (poll(&p, 1, ANSWER_WAIT_MS) <= 0 || recv(keeper, text, ANSWER_MAX, 0) <= 0)
        return NULL;
    text_make_printable(text);
    return take_ptr(text);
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
    auto_free char *problem = await_answer();
    if (text_same(problem, ""))
        return 0;
    (void)close(take_fd(keeper)); /* likewise */
    if (problem && text_starts(problem, DAMAGED))
        return err_set(e, -EBADMSG,
                       "%.140s; to run the current files, submit it with --again and --snapshot",
                       problem);
    *later = s->may_wait;
    return err_set(e, -EAGAIN, "cannot use the snapshot %.120s: %.100s", dir,
                   problem ? problem : "its file system does not answer");
}

char *snapshot_keeper_finish(const struct jobdir_spec *s)
{
    if (keeper < 0)
        return NULL;
    (void)shutdown(keeper, SHUT_WR); /* fails only if it is gone */
    auto_free char *note = await_answer();
    (void)close(take_fd(keeper)); /* nothing was sent */
    if (!note)
        note = text_fmt("the job's new files may still be in its snapshot, %s", s->job.cwd);
    return note[0] ? take_ptr(note) : NULL;
}
