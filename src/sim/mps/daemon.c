#include "sim/mps/daemon.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/net/unix_socket.h"

#define TICK_MS 25 /* the machine's events and the server's exit are polled */
#define PID_FILE "nvidia-cuda-mps-control.pid"

void mps_log(const struct mps_daemon *d, const char *source, const char *fmt, ...)
{
    char date[32], message[512];
    struct tm parts;
    va_list args;
    int64_t now_us = clock_now().wall_us;
    time_t seconds = (time_t)(now_us / CLOCK_SECOND);
    va_start(args, fmt);
    (void)vsnprintf(message, sizeof message, fmt, args); /* may be truncated */
    va_end(args);
    (void)strftime(date, sizeof date, "%Y-%m-%d %H:%M:%S", localtime_r(&seconds, &parts));
    (void)dprintf(d->log_fd, "[%s.%03d %s %5d] %s\n", date, (int)(now_us / 1000 % 1000), source,
                  (int)getpid(), message);
}

/* ---- connections ---- */

void mps_connection_close(struct mps_connection *c)
{
    cleanup_close(&c->fd);
    *c = (struct mps_connection){ .fd = -1 };
}

static void accept_connection(struct mps_daemon *d)
{
    struct ucred peer;
    socklen_t len = sizeof peer;
    auto_close int fd = accept4(d->listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd < 0 || getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) < 0)
        return;
    mps_log(d, "Control", "Accepting connection...");
    for (size_t i = 0; fd >= 0 && i < MPS_CONNECTIONS_MAX; i++)
        if (d->connections[i].fd < 0)
            d->connections[i] =
                (struct mps_connection){ .fd = take_fd(fd), .pid = peer.pid, .uid = peer.uid };
}

static void serve(struct mps_daemon *d, struct mps_connection *c)
{
    char line[SIM_MPS_PACKET_MAX];
    AUTO(text) struct text reply = TEXT_INIT;
    ssize_t n = recv(c->fd, line, sizeof line - 1, 0);
    if (n <= 0 || c->role != ROLE_COMMANDS) {
        mps_connection_close(c);
        return;
    }
    line[n] = '\0';
    if (text_same(line, SIM_MPS_CONNECT)) {
        mps_log(d, "Control", "NEW CLIENT %d from user %u", (int)c->pid, (unsigned)c->uid);
        c->role = ROLE_WAITING_CLIENT;
        return;
    }
    text_add(&reply, "0");
    mps_command_run(d, c, line, &reply);
    if (c->role == ROLE_COMMANDS)
        (void)send(c->fd, reply.buf, reply.len, MSG_NOSIGNAL); /* it may have gone */
}

static void run_iteration(struct mps_daemon *d)
{
    struct pollfd p[MPS_CONNECTIONS_MAX + 1];
    for (size_t i = 0; i < MPS_CONNECTIONS_MAX; i++)
        p[i] = (struct pollfd){ .fd = d->connections[i].fd, .events = POLLIN };
    p[MPS_CONNECTIONS_MAX] = (struct pollfd){ .fd = d->listener, .events = POLLIN };
    (void)poll(p, MPS_CONNECTIONS_MAX + 1, d->server.pid ? TICK_MS : -1); /* then no revents */
    mps_server_update(d); /* so that a reply is never older than its command */
    for (size_t i = 0; i < MPS_CONNECTIONS_MAX; i++)
        if (p[i].revents && d->connections[i].fd >= 0)
            serve(d, &d->connections[i]);
    if (p[MPS_CONNECTIONS_MAX].revents)
        accept_connection(d);
    if (d->force_boot_us && clock_now().boot_us >= d->force_boot_us)
        mps_server_stop(d);
    mps_server_update(d);
}

/* ---- start and exit ---- */

static int open_shared(int dir, const char *name)
{
    int fd = openat(dir, name, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0666);
    if (fd >= 0)
        (void)fchmod(fd, 0666); /* fails if another user created it with that mode */
    return fd;
}

static int listen_at(const char *path)
{
    auto_close int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    (void)unlink(path); /* left by a daemon that was killed */
    if (fd < 0 || unix_socket_bind(fd, path) < 0 || chmod(path, 0666) < 0 ||
        listen(fd, MPS_CONNECTIONS_MAX) < 0)
        return -1;
    return take_fd(fd);
}

static int open_log_file(void)
{
    const char *dir = getenv("CUDA_MPS_LOG_DIRECTORY");
    auto_free char *path = dir ? text_fmt("%s/control.log", dir) : text_dup("/dev/null");
    return open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
}

static void read_environment(struct mps_daemon *d)
{
    static const char name[] = "CUDA_MPS_ACTIVE_THREAD_PERCENTAGE";
    const char *word = getenv(name);
    double percent = word ? strtod(word, NULL) : 100;
    bool valid = percent > 0 && percent <= 100;
    d->defaults.thread_percent = valid ? percent : 100;
    if (!valid)
        mps_log(d, "Control", "%s should be between (0.0, 100.0]", name);
}

static int finish(struct mps_daemon *d, int dir)
{
    mps_log(d, "Control", "Exit with status %d", d->server_failed);
    (void)unlinkat(dir, PID_FILE, 0); /* the socket stays, as the real one does */
    cleanup_close(&d->listener);
    for (size_t i = 0; i < MPS_CONNECTIONS_MAX; i++) {
        if (d->connections[i].role == ROLE_QUITTER)
            (void)send(d->connections[i].fd, d->server_failed ? "1" : "0", 1, MSG_NOSIGNAL);
        mps_connection_close(&d->connections[i]);
    }
    if (d->machine)
        machine_close(d->machine);
    return d->server_failed;
}

static int serve_until_quit(struct mps_daemon *d, int dir, const char *machine_dir)
{
    auto_close int pid_file = open_shared(dir, PID_FILE);
    if (pid_file >= 0 && ftruncate(pid_file, 0) == 0)
        (void)dprintf(pid_file, "%d", (int)getpid());
    for (size_t i = 0; i < MPS_CONNECTIONS_MAX; i++)
        d->connections[i].fd = -1;
    (void)machine_open(machine_dir, &d->machine, NULL); /* the real one needs no GPU either */
    read_environment(d);
    while (!d->quitting || d->server.pid)
        run_iteration(d);
    return finish(d, dir);
}

int mps_daemon_run(const char *machine_dir, bool foreground)
{
    struct mps_daemon d = { .server.ready_pipe = -1 };
    auto_free char *socket_path = sim_mps_socket_path();
    const char *path = getenv("CUDA_MPS_PIPE_DIRECTORY");
    if (!path || !socket_path)
        return 1;
    (void)mkdir(path, 0755); /* usually it exists */
    auto_close int dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    auto_close int lock = open_shared(dir, "control_lock");
    if (lock >= 0 && flock(lock, LOCK_EX | LOCK_NB) < 0) {
        (void)fputs("An instance of this daemon is already running\n", stderr);
        return 1;
    }
    d.listener = lock < 0 ? -1 : listen_at(socket_path);
    if (d.listener < 0) {
        (void)fprintf(stderr, "Cannot access CUDA_MPS_PIPE_DIRECTORY=%s\n", path);
        return 1;
    }
    d.log_fd = foreground ? STDOUT_FILENO : open_log_file();
    mps_log(&d, "Control", "Starting control daemon using socket %s", socket_path);
    if (!foreground && daemon(1, 0) < 0)
        return 1;
    (void)signal(SIGPIPE, SIG_IGN); /* the reader of its log may go first */
    return serve_until_quit(&d, dir, machine_dir);
}
