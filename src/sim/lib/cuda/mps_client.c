#include "sim/lib/cuda/mps_client.h"

#include <stdatomic.h>
#include <sys/socket.h>

#include "base/cleanup.h"
#include "sim/lib/cuda/exports_and_handles.h"

static int connection = -1;
static struct sim_mps_grant grant;
static bool decided; /* whether it is a client */
static _Atomic int32_t sticky_error;

static ssize_t receive(int fd, void *data, size_t size)
{
    ssize_t n;
    while ((n = recv(fd, data, size, 0)) < 0 && errno == EINTR)
        ;
    return n;
}

static void *wait_for_error(void *unused)
{
    int32_t error = 0;
    bool received = receive(connection, &error, sizeof error) == sizeof error;
    sticky_error = received ? error : CUDA_ERROR_MPS_RPC_FAILURE;
    return unused;
}

/* A client can only lower the server's percentage. */
static void apply_environment(void)
{
    const char *word = getenv("CUDA_MPS_ACTIVE_THREAD_PERCENTAGE");
    double percent = word ? strtod(word, NULL) : 0;
    if (percent > 0 && percent < grant.thread_percent)
        grant.thread_percent = (uint32_t)(percent + 0.99);
}

static CUresult join(void)
{
    struct sim_mps_grant reply;
    auto_close int fd = sim_mps_connect();
    if (fd < 0)
        return CUDA_SUCCESS;
    if (send(fd, SIM_MPS_CONNECT, sizeof SIM_MPS_CONNECT, MSG_NOSIGNAL) < 0 ||
        receive(fd, &reply, sizeof reply) != sizeof reply)
        return CUDA_ERROR_MPS_CONNECTION_FAILED;
    if (reply.error)
        return (CUresult)reply.error;
    grant = reply;
    connection = take_fd(fd);
    apply_environment();
    (void)library_start_thread(wait_for_error, NULL); /* else no error arrives */
    return CUDA_SUCCESS;
}

CUresult mps_client_connect(uint32_t gpu)
{
    CUresult rc = decided ? CUDA_SUCCESS : join();
    decided = rc == CUDA_SUCCESS;
    return grant.server && grant.gpu != gpu ? CUDA_ERROR_INVALID_DEVICE : rc;
}

const struct sim_mps_grant *mps_client_grant(void)
{
    return &grant;
}

CUresult mps_client_error(void)
{
    return (CUresult)atomic_load_explicit(&sticky_error, memory_order_relaxed);
}

void mps_client_forget(void)
{
    cleanup_close(&connection);
    connection = -1;
    decided = false;
    sticky_error = 0;
    grant = (struct sim_mps_grant){};
}
