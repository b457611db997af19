#include "supervise/loop.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/timerfd.h>
#include <time.h>

#include "base/cleanup.h"
#include "host/jobdir/ram_file.h"
#include "supervise/output_file.h"
#include "supervise/stops.h"

enum {
    FD_SIGNALS,
    FD_TIMER,
    FD_TREE,
    FD_OOM,
    FD_DOCKER,
    FD_GIT,
    FD_NOTES,
    FD_ATTACH = FD_NOTES + NOTE_PIPES,
    FD_EXECS = FD_ATTACH + ATTACH_FDS,
    FD_COUNT = FD_EXECS + JOB_EXECS_FDS
};

#define POLL_MS 1000 /* directory polling interval without CONFIG_DNOTIFY */

void loop_signals(sigset_t *ret)
{
    sigemptyset(ret);
    sigaddset(ret, SIGCHLD);
    sigaddset(ret, SIGTERM);
    sigaddset(ret, SIGINT);
    sigaddset(ret, SIGIO);
}

static int open_signals(struct err *e)
{
    sigset_t set;
    loop_signals(&set);
    int fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
    return fd < 0 ? err_sys(e, "cannot make a signal descriptor") : fd;
}

/*
 * Requests SIGIO for each change, using dnotify. inotify allows only 128 instances per user
 * (fs.inotify.max_user_instances), and all supervisors run as root.
 */
static bool watch_dir(int dir)
{
    return fcntl(dir, F_SETOWN, getpid()) == 0 &&
           fcntl(dir, F_NOTIFY, DN_CREATE | DN_RENAME | DN_MULTISHOT) == 0;
}

int loop_open(struct loop *l, int dir, struct err *e)
{
    l->signals = open_signals(e);
    if (l->signals < 0)
        return -EMFILE;
    l->watched = watch_dir(dir);
    l->timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
    return l->timer < 0 ? err_sys(e, "cannot make a timer") : 0;
}

void loop_done(struct loop *l)
{
    const int fds[] = { l->signals, l->timer };
    for (size_t i = 0; i < 2; i++)
        if (fds[i] >= 0)
            (void)close(fds[i]); /* nothing was written to them */
    *l = (struct loop)LOOP_INIT;
}

static void arm(const struct loop *l, int64_t at_us)
{
    struct itimerspec t = { .it_value = { .tv_sec = at_us / CLOCK_SECOND,
                                          .tv_nsec = at_us % CLOCK_SECOND * 1000 } };
    (void)timerfd_settime(l->timer, TFD_TIMER_ABSTIME, &t, NULL); /* 0 disarms; cannot fail */
}

static void drain(int fd)
{
    char bytes[4096];
    while (read(fd, bytes, sizeof bytes) > 0)
        continue;
}

static void deliver_note(struct attempt *a)
{
    bool is_advice = false;
    auto_free char *text = jobdir_read_note(a->dir, &a->noted_us, &is_advice);
    if (!text || (is_advice && !a->wants_advice))
        return;
    if (a->spec->job.attached)
        attach_note(&a->attach, text);
    else
        output_note_add(a->spec, text);
}

static void read_note_pipes(struct attempt *a)
{
    for (size_t i = 0; i < NOTE_PIPES; i++)
        for (const char *text; (text = note_pipe_next(&a->note_pipes[i]));)
            attempt_add_note(a, text, JOB_NOTE_ADVICE);
}

static void check_job_dir(struct attempt *a)
{
    struct jobdir_notice notice;
    struct job_signal s;
    int64_t limit_us, lost_us;
    if (jobdir_read_limit(a->dir, &limit_us, &lost_us))
        attempt_set_limit(a, limit_us, lost_us);
    tree_set_reserved_ram(&a->tree, jobdir_read_ram(a->dir).reserved_bytes);
    pause_obey(a);
    while (jobdir_take_signal(a->dir, &s))
        attempt_signal(a, &s);
    if (a->stage != STAGE_HELD) /* no client could get it yet */
        deliver_note(a);
    enum jobdir_stop why = jobdir_read_stop(a->dir, &notice);
    if (why != JOBDIR_STOP_NONE)
        stops_obey(a, why, &notice);
}

static void handle_signals(struct attempt *a, int fd)
{
    struct signalfd_siginfo info;
    while (read(fd, &info, sizeof info) == (ssize_t)sizeof info)
        if (info.ssi_signo == SIGIO)
            check_job_dir(a);
        else if (info.ssi_signo != SIGCHLD)
            stops_apply(a, STOP_SHUTDOWN,
                        "the host is shutting down, or the job's unit was stopped");
    attempt_reap(a);
}

static void handle_attach(struct attempt *a, const struct pollfd *fds)
{
    enum attach_event ev = attach_ready(&a->attach, fds);
    if (ev == ATTACH_CONNECTED)
        a->reminded = false; /* a returning client needs the time that is left now */
    if (ev == ATTACH_CONNECTED && a->stage == STAGE_HELD)
        attempt_release(a);
    else if (ev == ATTACH_CONNECTED)
        attach_close_task_streams(
            &a->attach); /* a later client gets the pty; its streams are not used */
    else if (ev == ATTACH_EXEC_REQUESTED)
        attempt_exec(a);
    else if (ev == ATTACH_STEP_ID_REQUESTED)
        attach_send_step_id(&a->attach, steps_of(&a->execs.steps, a->attach.pending_pid)->number);
    else if (ev == ATTACH_SIGNAL_REQUESTED)
        attempt_forward_signal(a, a->attach.signal);
    else if (ev == ATTACH_LOST && !a->spec->job.keep_on_hangup)
        stops_apply(a, STOP_CLIENT_LOST, "divvy run has exited or lost its terminal");
    if (ev == ATTACH_CONNECTED) {
        deliver_note(a);
        pause_obey(a);
    }
    if (ev == ATTACH_SIGNAL_REQUESTED)
        job_execs_signal_steps(&a->execs, a->attach.signal);
}

/* Returns the number of descriptors. */
static size_t fill_fds(const struct attempt *a, const struct loop *l, struct pollfd *fds)
{
    fds[FD_SIGNALS] = (struct pollfd){ .fd = l->signals, .events = POLLIN };
    fds[FD_TIMER] = (struct pollfd){ .fd = l->timer, .events = POLLIN };
    fds[FD_TREE] =
        (struct pollfd){ .fd = a->running == 0 ? a->tree.events : -1, .events = POLLPRI };
    fds[FD_OOM] = (struct pollfd){ .fd = a->tree.oom, .events = POLLIN };
    fds[FD_DOCKER] = (struct pollfd){ .fd = a->docker.clients, .events = POLLIN };
    fds[FD_GIT] = (struct pollfd){ .fd = a->git.child.fd, .events = POLLIN };
    for (size_t i = 0; i < NOTE_PIPES; i++)
        fds[FD_NOTES + i] = (struct pollfd){ .fd = a->note_pipes[i].fd, .events = POLLIN };
    attach_fds(&a->attach, &fds[FD_ATTACH]);
    return FD_EXECS + job_execs_fds(&a->execs, &fds[FD_EXECS]);
}

/* After the tasks have exited, checks whether the last process is gone. */
static void check_empty(struct attempt *a)
{
    if (a->stage > STAGE_RUNNING && a->running == 0 && !tree_populated(&a->tree))
        a->stage = STAGE_DONE;
}

static void run_iteration(struct attempt *a, const struct loop *l, const struct pollfd *fds)
{
    if (fds[FD_GIT].revents)
        git_record_read(&a->git);
    if (fds[FD_SIGNALS].revents)
        handle_signals(a, l->signals);
    if (!l->watched)
        check_job_dir(a);
    if (fds[FD_TIMER].revents)
        drain(l->timer);
    if (fds[FD_TREE].revents)
        tree_rearm(&a->tree);
    if (fds[FD_OOM].revents) {
        drain(a->tree.oom);
        attempt_oom(a);
    }
    job_execs_ready(&a->execs, &fds[FD_EXECS]);
    handle_attach(a, &fds[FD_ATTACH]);
    check_empty(a);
    if (a->stage != STAGE_DONE)
        attempt_tick(a, clock_now().boot_us);
    /* These are last, so that they also follow the end of the last process. */
    stops_check_docker(a);
    read_note_pipes(a);
}

void loop_run(const struct loop *l, struct attempt *a)
{
    check_job_dir(a); /* requests may predate the watch */
    while (a->stage != STAGE_DONE) {
        struct pollfd fds[FD_COUNT];
        arm(l, attempt_deadline(a));
        size_t count = fill_fds(a, l, fds);
        if (poll(fds, count, l->watched ? -1 : POLL_MS) >= 0)
            run_iteration(a, l, fds);
    }
}
