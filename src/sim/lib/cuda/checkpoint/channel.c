#include "sim/lib/cuda/checkpoint/channel.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include "base/cleanup.h"
#include "sim/lib/cuda/checkpoint/target.h"
#include "sim/lib/cuda/device.h"

#define FIRST_CUDA_VERSION 12080
#define ACCEPT_RETRY_MS 10

struct request {
    enum sim_checkpoint_call call;
    uint32_t timeout_ms;
};

struct reply {
    CUresult result;
    CUprocessState state;
};

/* They change only under the library's lock, so a forked child can close them. */
static int listener = -1, connection = -1;

static struct sockaddr_un address_of(pid_t pid)
{
    struct sockaddr_un a = { .sun_family = AF_UNIX };
    struct stat namespace = {};
    (void)stat("/proc/self/ns/pid", &namespace); /* without /proc, the PID alone must do */
    (void)snprintf(a.sun_path + 1, sizeof a.sun_path - 1, "divvy-sim/checkpoint/%ju/%d",
                   (uintmax_t)namespace.st_ino, (int)pid); /* fits */
    return a;
}

static bool receive(int fd, void *ret, size_t size)
{
    ssize_t n;
    while ((n = recv(fd, ret, size, 0)) < 0 && errno == EINTR)
        ;
    return n == (ssize_t)size;
}

static bool is_same_user(int fd)
{
    struct ucred peer;
    socklen_t size = sizeof peer;
    return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 && peer.uid == geteuid();
}

static void close_socket(int *fd)
{
    if (*fd >= 0)
        (void)close(*fd); /* what was sent is still delivered */
    *fd = -1;
}

/* ---- the target's side ---- */

static void answer(void)
{
    struct request request;
    library_unlock();
    bool received = is_same_user(connection) && receive(connection, &request, sizeof request);
    library_lock();
    if (!received || request.call >= SIM_CHECKPOINT_CALLS)
        return;
    struct reply reply = { .result = checkpoint_target_run(request.call, request.timeout_ms) };
    reply.state = checkpoint_target_state();
    (void)send(connection, &reply, sizeof reply, MSG_NOSIGNAL); /* the caller may be dead */
}

/* False if the program has closed the socket. */
static bool serve_next(void)
{
    (void)poll(&(struct pollfd){ .fd = listener, .events = POLLIN }, 1, -1); /* accept4 tells */
    library_lock();
    connection = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    int error = connection < 0 ? errno : 0;
    if (!error)
        answer();
    close_socket(&connection);
    library_unlock();
    if (error)
        machine_sleep(ACCEPT_RETRY_MS);
    return error != EBADF && error != ENOTSOCK;
}

static void *serve(void *unused)
{
    while (serve_next())
        ;
    return unused;
}

/* After a failure, callers take the process for one without CUDA. */
void checkpoint_channel_open(void)
{
    if (listener >= 0 || device_cuda_version() < FIRST_CUDA_VERSION)
        return;
    const struct sockaddr_un a = address_of(getpid());
    listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    bool listens = listener >= 0 && bind(listener, (const struct sockaddr *)&a, sizeof a) == 0 &&
                   listen(listener, SOMAXCONN) == 0;
    if (!listens || !library_start_thread(serve, NULL))
        close_socket(&listener);
}

void checkpoint_channel_forget(void)
{
    close_socket(&listener);
    close_socket(&connection);
}

/* ---- the caller's side ---- */

static CUresult exchange(pid_t pid, const struct request *request, struct reply *ret)
{
    const struct sockaddr_un a = address_of(pid);
    auto_close int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return CUDA_ERROR_OPERATING_SYSTEM;
    while (connect(fd, (const struct sockaddr *)&a, sizeof a) < 0)
        if (errno != EINTR)
            return CUDA_ERROR_NOT_INITIALIZED;
    if (!is_same_user(fd))
        return CUDA_ERROR_NOT_PERMITTED;
    if (send(fd, request, sizeof *request, MSG_NOSIGNAL) < 0 || !receive(fd, ret, sizeof *ret))
        return CUDA_ERROR_OPERATING_SYSTEM;
    return ret->result;
}

/* `ret_state` may be NULL. */
static CUresult call_target(pid_t pid, struct request request, CUprocessState *ret_state)
{
    struct reply reply = {};
    if (!device_count())
        return CUDA_ERROR_NOT_INITIALIZED;
    if (pid <= 0)
        return CUDA_ERROR_INVALID_VALUE;
    if (pid == getpid())
        return CUDA_ERROR_NOT_SUPPORTED;
    library_unlock();
    CUresult rc = exchange(pid, &request, &reply);
    library_lock();
    if (rc == CUDA_SUCCESS && ret_state)
        *ret_state = reply.state;
    return rc;
}

CUDA(cuCheckpointProcessLock, int pid, const CUcheckpointLockArgs *arguments)
{
    uint32_t timeout_ms = arguments ? arguments->timeoutMs : 0;
    return call_target(pid, (struct request){ SIM_CALL_LOCK, timeout_ms }, NULL);
}

CUDA(cuCheckpointProcessCheckpoint, int pid)
{
    return call_target(pid, (struct request){ .call = SIM_CALL_CHECKPOINT }, NULL);
}

CUDA(cuCheckpointProcessRestore, int pid)
{
    return call_target(pid, (struct request){ .call = SIM_CALL_RESTORE }, NULL);
}

CUDA(cuCheckpointProcessUnlock, int pid)
{
    return call_target(pid, (struct request){ .call = SIM_CALL_UNLOCK }, NULL);
}

CUDA(cuCheckpointProcessGetState, int pid, CUprocessState *ret_state)
{
    if (!ret_state)
        return CUDA_ERROR_INVALID_VALUE;
    return call_target(pid, (struct request){ .call = SIM_CALL_GET_STATE }, ret_state);
}
