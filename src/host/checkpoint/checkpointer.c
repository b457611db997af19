#include "host/checkpoint/checkpointer.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/environment.h"
#include "base/fds.h"
#include "base/location/installation.h"
#include "base/strv.h"
#include "base/text.h"

#define POLL_MS 100
#define ANSWER_BYTES 256

/* ---- the child ---- */

static char **command_of(const struct checkpointer *c)
{
    char **argv = NULL;
    strv_add_take(&argv, installation_path(INSTALLED_LIBEXEC, "divvy-checkpoint"));
    strv_add(&argv, c->driver_root);
    strv_add_take(&argv, text_fmt("%" PRIu32, c->gpu_minor));
    strv_add(&argv, c->library ? c->library : "");
    for (size_t i = 0; i < c->pid_count; i++)
        strv_add_take(&argv, text_fmt("%d", (int)c->pids[i]));
    return argv;
}

/* The loader's variables were meant for the processes' program, and not for ours. */
static char **environment_of(const struct checkpointer *c)
{
    char **env = NULL;
    for (char *const *variable = c->env; variable && *variable; variable++)
        if (!text_starts(*variable, "LD_") && !text_starts(*variable, "CUDA_"))
            strv_add(&env, *variable);
    environment_add(&env, "CUDA_VISIBLE_DEVICES", c->gpu_uuid);
    environment_add(&env, "CUDA_MPS_PIPE_DIRECTORY", "/nonexistent"); /* a site's would serve it */
    return env;
}

static _Noreturn void run_child(const struct checkpointer *c)
{
    struct err e = ERR_INIT;
    char **argv = command_of(c);
    (void)dup2(c->child.fd, STDIN_FILENO); /* the parent notices a failure */
    (void)dup2(c->child.fd, STDOUT_FILENO);
    fds_close(STDERR_FILENO + 1, INT_MAX);
    if (!c->prepare || c->prepare(c->arg, &e) == 0) {
        /* Without a cgroup, it is suspended with the job, and would not see its socket close. */
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL); /* cannot fail */
        (void)execve(argv[0], argv, environment_of(c));
        (void)err_sys(&e, "cannot run %s", argv[0]);
    }
    (void)dprintf(STDOUT_FILENO, "%c%s\n", CHECKPOINT_REFUSED, e.text);
    _exit(1);
}

/* ---- one request ---- */

/* A stopped process would hang the call. Somebody may stop one, or the child, at any time. */
static void continue_all(const struct checkpointer *c, bool with_processes)
{
    if (c->child.pid > 0 && !timed_child_responds(&c->child, 0))
        (void)kill(c->child.pid, SIGCONT); /* it may have exited just now */
    for (size_t i = 0; with_processes && i < c->pid_count; i++)
        (void)kill(c->pids[i], SIGCONT); /* likewise */
}

/* Returns the result, or a negative errno if there is no answer. */
static int await_answer(struct checkpointer *c, bool is_move, int64_t until_us, struct err *e)
{
    char line[ANSWER_BYTES];
    size_t length = 0;
    for (char byte = 0; byte != '\n';) {
        if (!length)
            continue_all(c, is_move);
        if (clock_now().boot_us > until_us)
            return err_set(e, -ETIMEDOUT, "the driver did not answer in time");
        if (!timed_child_responds(&c->child, POLL_MS))
            continue;
        if (!timed_child_read(&c->child, &byte, 1))
            return err_set(e, -EPIPE, "divvy-checkpoint was killed");
        if (length < sizeof line - 1 && byte != '\n')
            line[length++] = byte;
    }
    line[length] = '\0';
    text_make_printable(line); /* The sender has the user's ID. */
    if (line[0] != CHECKPOINT_DONE)
        (void)err_set(e, -EIO, "%s", length ? line + 1 : "");
    return line[0] == CHECKPOINT_DONE || line[0] == CHECKPOINT_REFUSED ? line[0]
                                                                       : CHECKPOINT_FAILED;
}

/* The child's first answer says that it has called cuInit. The processes stay stopped until then. */
static int start_child(struct checkpointer *c, int64_t until_us, struct err *e)
{
    int r = timed_child_fork(&c->child, e);
    if (r == 0)
        run_child(c);
    return r < 0 ? r : await_answer(c, false, until_us, e);
}

static int ask(struct checkpointer *c, enum checkpoint_request request, struct err *e)
{
    int64_t until_us = clock_now().boot_us + c->limit_us;
    int r = c->child.fd < 0 ? start_child(c, until_us, e) : CHECKPOINT_DONE;
    if (r != CHECKPOINT_DONE)
        r = request == CHECKPOINT_OUT ? CHECKPOINT_REFUSED : e->code; /* it has done nothing */
    else if (send(c->child.fd, &request, sizeof request, MSG_NOSIGNAL) < 0)
        r = err_set(e, -EPIPE, "divvy-checkpoint was killed");
    else
        r = await_answer(c, true, until_us, e);
    if (r != CHECKPOINT_DONE || request == CHECKPOINT_BACK)
        checkpointer_done(c);
    return r;
}

/* ---- the moves ---- */

enum checkpoint_result checkpointer_move_out(struct checkpointer *c, struct err *e)
{
    struct err undoing = ERR_INIT;
    int r = c->pid_count ? ask(c, CHECKPOINT_OUT, e) : CHECKPOINT_DONE;
    if (r >= 0)
        return (enum checkpoint_result)r;
    bool is_back = ask(c, CHECKPOINT_BACK, &undoing) == CHECKPOINT_DONE;
    return is_back ? CHECKPOINT_REFUSED : CHECKPOINT_FAILED;
}

enum checkpoint_result checkpointer_move_back(struct checkpointer *c, struct err *e)
{
    int r = c->pid_count ? ask(c, CHECKPOINT_BACK, e) : CHECKPOINT_DONE;
    if (r < 0)
        r = ask(c, CHECKPOINT_BACK, e);
    return r == CHECKPOINT_DONE ? CHECKPOINT_DONE : CHECKPOINT_FAILED;
}

void checkpointer_done(struct checkpointer *c)
{
    timed_child_done(&c->child);
}
