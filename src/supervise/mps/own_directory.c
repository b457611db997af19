#include "supervise/mps/own_directory.h"

#include <fcntl.h>
#include <inttypes.h>
#include <sys/random.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/environment.h"
#include "base/file.h"
#include "base/net/unix_socket.h"
#include "base/proc.h"
#include "base/text.h"
#include "host/mps/monitor_protocol.h"

#define DEFAULT_DIRECTORY "/tmp/nvidia-mps"
#define OWN_PREFIX "/tmp/divvy-mps-"
#define DEPTH_MAX 64

/* A supervisor has one job. */
static uint64_t token;

static bool has_gpu(const struct jobdir_spec *s)
{
    return s->job.request.kind != REQUEST_NOTHING;
}

static char *directory_of(const struct jobdir_spec *s, size_t task)
{
    return text_fmt(OWN_PREFIX "%" PRIu64 "-%016" PRIx64 "-%zu", s->job_id, token, task);
}

void mps_own_directory_choose(const struct jobdir_spec *s)
{
    if (has_gpu(s) && getrandom(&token, sizeof token, GRND_NONBLOCK) != sizeof token)
        token = (uint64_t)clock_now().wall_us;
}

void mps_own_directory_remove(const struct jobdir_spec *s)
{
    for (size_t i = 0; has_gpu(s) && i < s->task_count; i++) {
        auto_free char *path = directory_of(s, i);
        (void)file_remove_tree(AT_FDCWD, path, NULL); /* few jobs have created it */
    }
}

/* A supervisor adopts the orphans of its job, so it stays an ancestor of a daemon. */
static bool is_in_a_job(pid_t pid)
{
    struct proc_stat st;
    for (int depth = 0; depth < DEPTH_MAX && pid > 1 && proc_stat_of(pid, &st); depth++) {
        if (text_same(st.name, "divvy-supervise"))
            return true;
        pid = st.parent;
    }
    return false;
}

/* NVIDIA's daemon logs such a connection, and goes on. */
static bool has_deliberate_daemon(uid_t user)
{
    struct ucred peer;
    socklen_t len = sizeof peer;
    auto_close int sock =
        unix_socket_open(DEFAULT_DIRECTORY "/control", SOCK_SEQPACKET | SOCK_NONBLOCK);
    if (sock < 0 || getsockopt(sock, SOL_SOCKET, SO_PEERCRED, &peer, &len) < 0)
        return false;
    return (peer.uid == 0 || peer.uid == user) && !is_in_a_job(peer.pid);
}

void mps_own_directory_add_environment(const struct jobdir_spec *s, unsigned task, char ***env)
{
    /* Of the runtimes, only Apptainer shares the host's /tmp. The others ignore this name. */
    const char *name =
        s->job.container.image ? "APPTAINERENV_" MPS_PIPE_VARIABLE : MPS_PIPE_VARIABLE;
    auto_free char *own = directory_of(s, task);
    auto_free char *assignment = text_fmt("%s=", name);
    const char *value = environment_find(*env, name);
    if (value && (!text_starts(value, OWN_PREFIX) || text_same(value, own)))
        return;
    environment_remove_prefix(*env, assignment);
    if (has_gpu(s) && !has_deliberate_daemon(s->uid))
        environment_add(env, name, own);
}
