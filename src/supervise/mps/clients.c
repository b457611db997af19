#include "supervise/mps/clients.h"

#include <poll.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "base/cleanup.h"
#include "base/log.h"
#include "base/strv.h"
#include "host/mps/control.h"
#include "host/mps/monitor_protocol.h"
#include "supervise/task_spawn.h"

#define TERMINATE_US (5 * CLOCK_SECOND)
#define HELPER_MS 7000
#define LEAVE_POLL_MS 20

/* ---- the helper ---- */

static bool is_named(char *const *pids, pid_t pid)
{
    for (; *pids; pids++)
        if (strtol(*pids, NULL, 10) == pid)
            return true;
    return false;
}

static size_t count_named(char *const *pids, const struct mps_pids *clients)
{
    size_t n = 0;
    for (size_t i = 0; i < clients->count; i++)
        n += is_named(pids, clients->list[i]);
    return n;
}

static bool terminate_on(const struct mps_control *c, pid_t server, char *const *pids)
{
    struct mps_pids clients;
    int64_t end_us = clock_now().boot_us + TERMINATE_US;
    if (mps_list_clients(c, server, &clients, NULL) < 0)
        return false;
    for (size_t i = 0; i < clients.count; i++)
        if (is_named(pids, clients.list[i])) /* the list shows whether it worked */
            (void)mps_terminate_client(c, server, clients.list[i], NULL);
    while (count_named(pids, &clients)) {
        if (clock_now().boot_us >= end_us || mps_list_clients(c, server, &clients, NULL) < 0)
            return false;
        if (count_named(pids, &clients))
            (void)poll(NULL, 0, LEAVE_POLL_MS);
    }
    return true;
}

int mps_terminate_main(char **args)
{
    struct mps_control c = { .program = args[0], .limit_us = TERMINATE_US };
    struct mps_pids servers;
    int r = args[0] ? mps_list_servers(&c, &servers, NULL) : -EINVAL;
    if (r < 0)
        return r != -ECONNREFUSED; /* without a daemon there is nothing to protect */
    bool done = true;
    for (size_t i = 0; i < servers.count; i++)
        done = terminate_on(&c, servers.list[i], args + 1) && done;
    return !done;
}

/* ---- in the supervisor ---- */

static bool add_pid(void *user, pid_t pid)
{
    auto_free char *word = text_fmt("%d", (int)pid);
    strv_add(user, word);
    return false; /* only list it */
}

/* Does not wait for SIGCHLD, which would take the tasks' from the main loop. */
static int wait_for_helper(pid_t pid)
{
    int status = -1;
    auto_close int fd = (int)syscall(SYS_pidfd_open, pid, 0u);
    struct pollfd p = { .fd = fd, .events = POLLIN };
    if (poll(&p, 1, HELPER_MS) > 0)
        (void)waitpid(pid, &status, 0);
    else
        (void)kill(pid, SIGKILL); /* attempt_reap reaps it */
    return status;
}

/* It runs outside the job's cgroup, whose limits may be used up, and without its environment. */
static bool run_helper(const struct jobdir_spec *s, char **argv, char *pipe_variable)
{
    struct cgroup none = CGROUP_INIT;
    struct jobdir_task task = { .env = (char *[]){ pipe_variable, NULL } };
    struct jobdir_spec own = { .job_id = s->job_id,
                               .attempt = s->attempt,
                               .uid = s->uid,
                               .gid = s->gid,
                               .tasks = &task,
                               .task_count = 1,
                               .root = s->root };
    struct task_process helper = TASK_PROCESS_INIT;
    struct job_exit ignored;
    own.job.argv = argv;
    own.job.cwd = "/";
    if (task_spawn(&(struct task_setup){ .spec = &own, .cgroup = &none }, &helper, NULL) < 0)
        return false;
    (void)task_release(&helper, NULL, false, NULL); /* its exit status shows a failure */
    int status = wait_for_helper(helper.pid);
    (void)task_report(&helper, &ignored); /* closes the error pipe */
    return status == 0;
}

void mps_clients_terminate(const struct jobdir_spec *s, const struct tree *t, int sig)
{
    if (!s->job.request.mps || (sig != SIGHUP && sig != SIGTERM && sig != SIGKILL))
        return;
    auto_free char *control = mps_find_control(s->driver_root);
    if (!control)
        return;
    char **argv = strv_copy((char *[]){ "/proc/self/exe", MPS_TERMINATE_OPTION, control, NULL });
    size_t fixed = strv_count(argv);
    tree_signal_some(t, 0, add_pid, &argv);
    for (size_t i = 0; argv[fixed] && i < s->task_count; i++)
        for (char **v = s->tasks[i].env; v && *v; v++)
            if (text_starts(*v, MPS_PIPE_VARIABLE "=") && !run_helper(s, argv, *v))
                log_line(LOG_WARN, "cannot disconnect task %zu from its MPS server", i);
    strv_free(argv);
}
