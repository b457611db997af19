#include "supervise/mps/monitor.h"

#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>

#include "base/cleanup.h"
#include "base/log.h"
#include "base/macros.h"
#include "base/text.h"
#include "host/mps/control.h"
#include "host/mps/monitor_protocol.h"
#include "supervise/mps/control_daemon.h"

#define COMMAND_US (15 * CLOCK_SECOND) /* once the server runs */
/*
 * The only limit of a start. A server initializes the GPU, which takes seconds without persistence
 * mode, and the daemon answers no command meanwhile.
 */
#define START_US (30 * CLOCK_SECOND)
#define START_POLL_US (CLOCK_SECOND / 25)
#define CHECK_US CLOCK_SECOND
#define LOG_DELAY_US (2 * CLOCK_SECOND)
#define QUIT_WAIT_S 10
#define QUIT_AFTER_FAILURE_S 1 /* its clients have no work left to finish */

struct monitor {
    struct mps_control control;
    struct mps_settings settings;
    struct control_daemon daemon;
    struct mps_status status;
    int log_dir, signals;
    pid_t server;
    int64_t start_by_us; /* boot time */
    bool quit;           /* it was asked to stop */
};

static int64_t boot_us(void)
{
    return clock_now().boot_us;
}

static void report(struct monitor *m, int64_t checked_us)
{
    struct err e = ERR_INIT;
    m->status.checked_boot_us = checked_us;
    if (mps_status_write(m->log_dir, &m->status, &e) < 0)
        log_line(LOG_WARN, "%s", e.text);
}

/* Reads the log for `us`. Returns early after a fault, a request to quit or the daemon's exit. */
static void wait_for(struct monitor *m, int64_t us)
{
    int64_t end_us = boot_us() + us;
    do {
        struct signalfd_siginfo info;
        struct pollfd p[] = { { .fd = m->signals, .events = POLLIN },
                              { .fd = m->daemon.output, .events = POLLIN } };
        int64_t left_us = end_us - boot_us();
        (void)poll(p, 2, left_us > 0 ? (int)(left_us / 1000) + 1 : 0); /* all is checked below */
        control_daemon_read_log(&m->daemon);
        while (read(m->signals, &info, sizeof info) == (ssize_t)sizeof info)
            m->quit = m->quit || info.ssi_signo != SIGCHLD;
    } while (boot_us() < end_us && !m->quit && !m->daemon.log.client_fault &&
             control_daemon_check(&m->daemon, NULL) == 0);
}

/* ---- start ---- */

/* Repeats `step` while it returns -EAGAIN. Its commands can take all the time that is left. */
static int await(struct monitor *m, int (*step)(struct monitor *m, struct err *e), struct err *e)
{
    for (;;) {
        m->control.limit_us = MAX_OF(m->start_by_us - boot_us(), CLOCK_SECOND);
        int r = control_daemon_check(&m->daemon, e);
        if (r == 0)
            r = step(m, e);
        if (r != -EAGAIN || m->quit || boot_us() >= m->start_by_us)
            return r;
        report(m, boot_us());
        wait_for(m, START_POLL_US);
    }
}

static int daemon_answers(struct monitor *m, struct err *e)
{
    int r = mps_ping(&m->control, e);
    return r == -ECONNREFUSED ? -EAGAIN : r;
}

static int server_is_active(struct monitor *m, struct err *e)
{
    struct mps_pids servers;
    int r = mps_list_servers(&m->control, &servers, e);
    if (r < 0)
        return r;
    if (!servers.count) /* the daemon lists a server as soon as it has forked it */
        return err_set(e, -ECHILD, "the server exited");
    m->server = servers.list[0];
    r = mps_server_state(&m->control, m->server, e);
    if (r < 0 || r == MPS_SERVER_ACTIVE)
        return r < 0 ? r : 0;
    return err_set(e, -EAGAIN, "the server did not become active");
}

static int start(struct monitor *m, char *program, struct err *e)
{
    const struct mps_settings *s = &m->settings;
    m->start_by_us = boot_us() + START_US;
    int r = control_daemon_start(&m->daemon, program, m->log_dir, e);
    if (r == 0)
        r = await(m, daemon_answers, e);
    if (r == 0)
        r = mps_set_defaults(&m->control, s->thread_percent, s->client_mib, e);
    if (r == 0)
        r = mps_start_server(&m->control, getuid(), e);
    if (r == 0)
        r = await(m, server_is_active, e);
    m->control.limit_us = COMMAND_US;
    return r < 0 ? r : mps_check_server_percentage(&m->control, m->server, s->thread_percent, e);
}

/* ---- health ---- */

/* For any user, the daemon replaces its server as users come and go. */
static int follow_server(struct monitor *m, struct err *e)
{
    struct mps_pids servers;
    int r = mps_list_servers(&m->control, &servers, e);
    if (r == 0)
        m->server = servers.count ? servers.list[0] : 0;
    return r;
}

static int check_server(struct monitor *m, struct err *e)
{
    int r = m->settings.any_user ? follow_server(m, e) : 0;
    if (r == 0)
        r = m->server ? mps_server_state(&m->control, m->server, e) : MPS_SERVER_NOT_FOUND;
    if (r == MPS_SERVER_FAULT)
        m->daemon.log.client_fault = true;
    if (r == MPS_SERVER_NOT_FOUND && !m->settings.any_user)
        return err_set(e, -ECHILD, "the server exited");
    if (r != MPS_SERVER_ACTIVE)
        return r < 0 ? r : 0;
    r = mps_list_clients(&m->control, m->server, &m->status.clients, e);
    return r == -ETIMEDOUT ? r : 0; /* if it has just exited, the next check says so */
}

/* Returns when the server fails, a client faults or the monitor is asked to stop. */
static int watch(struct monitor *m, struct err *e)
{
    m->status.ready = true;
    while (!m->quit) {
        int64_t begun_us = boot_us();
        int r = control_daemon_check(&m->daemon, e);
        if (r == 0 && !m->daemon.log.client_fault)
            r = check_server(m, e);
        wait_for(m, 0);
        if (r < 0 || m->daemon.log.client_fault)
            return r < 0 ? r : -EFAULT;
        report(m, begun_us);
        wait_for(m, CHECK_US);
    }
    return 0;
}

/* The daemon's log passes through a FIFO and a thread, so it lags behind its replies. */
static void await_exit_in_log(struct monitor *m)
{
    int64_t end_us = boot_us() + LOG_DELAY_US;
    while (!m->daemon.log.server_exited && boot_us() < end_us && !m->quit &&
           !m->daemon.log.client_fault && control_daemon_check(&m->daemon, NULL) == 0)
        wait_for(m, START_POLL_US);
}

static void report_failure(struct monitor *m, const struct err *why)
{
    struct mps_status *s = &m->status;
    auto_free char *logged = mps_log_reason(&m->daemon.log);
    /* While the server runs, the log's last line has to do with a failure only if it exited. */
    bool quote = logged[0] && (!s->ready || why->code == -ECHILD);
    auto_free char *both = text_fmt("%s (control.log: %s)", why->text, logged);
    s->failure = m->daemon.log.client_fault ? MPS_CLIENT_FAULT
                 : s->ready                 ? MPS_DIED
                                            : MPS_START_FAILED;
    if (s->failure != MPS_CLIENT_FAULT)
        text_fit(s->reason, sizeof s->reason, quote ? both : why->text);
    report(m, boot_us());
}

/* ---- the program ---- */

static int open_signals(void)
{
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, MPS_QUIT_SIGNAL);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGCHLD);
    (void)sigprocmask(SIG_BLOCK, &set, NULL); /* cannot fail */
    return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

static int run(struct monitor *m, char *program)
{
    struct err e = ERR_INIT;
    report(m, boot_us());
    int r = start(m, program, &e);
    if (r == 0)
        r = watch(m, &e);
    wait_for(m, 0);
    if (r == -ECHILD)
        await_exit_in_log(m);
    bool failed = r < 0 && !m->quit;
    if (failed)
        report_failure(m, &e);
    if (m->daemon.pid && r != -ETIMEDOUT &&
        mps_quit(&m->control, failed ? QUIT_AFTER_FAILURE_S : QUIT_WAIT_S, &e) < 0)
        log_line(LOG_WARN, "%s", e.text);
    control_daemon_done(&m->daemon);
    return failed;
}

int mps_monitor_main(char **args)
{
    const char *attempt = getenv("DIVVY_ATTEMPT"), *log_path = getenv(MPS_LOG_VARIABLE);
    struct monitor m = { .control = { .program = args[0], .limit_us = COMMAND_US },
                         .daemon = CONTROL_DAEMON_INIT };
    if (!args[0] || !mps_settings_parse_args(args + 1, &m.settings) || !attempt || !log_path) {
        log_line(LOG_ERROR, "only divvyd starts an MPS server in this way");
        return 2;
    }
    auto_close int log_dir = open(log_path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    auto_close int signals = log_dir < 0 ? -1 : open_signals();
    if (signals < 0) {
        log_line(LOG_ERROR, "cannot set up the MPS server in %s: %s", log_path, strerror(errno));
        return 1;
    }
    (void)prctl(PR_SET_NAME, "divvy-mps"); /* for ps */
    m.log_dir = log_dir;
    m.signals = signals;
    m.status.server_id = strtoull(attempt, NULL, 10);
    return run(&m, args[0]);
}
