/* supervise/task_spawn.h: a task's environment, and startup synchronization. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/file.h"
#include "base/strv.h"
#include "supervise/task_spawn.h"

static size_t count_of(char *const *env, const char *entry)
{
    size_t n = 0;
    for (size_t i = 0; env[i]; i++)
        n += strcmp(env[i], entry) == 0;
    return n;
}

static char **environment_with(const char *entry)
{
    static struct jobdir_task task;
    struct jobdir_spec s = {
        .job_id = 41, .attempt = 2, .user = (char *)"anna", .tasks = &task, .root = (char *)"/"
    };
    strv_add(&s.job.env, "HOME=/home/anna");
    strv_add(&s.job.env, entry);
    char **env = task_environment(&s, 0);
    strv_free(s.job.env);
    return env;
}

static void python_is_unbuffered_by_default(void **state)
{
    (void)state;
    char **env = environment_with("LANG=C");
    assert_int_equal(count_of(env, "PYTHONUNBUFFERED=1"), 1);
    assert_int_equal(count_of(env, "LANG=C"), 1);
    assert_int_equal(count_of(env, "DIVVY_ATTEMPT=41.2"), 1);
    strv_free(env);
}

static void the_job_can_override_python_buffering(void **state)
{
    (void)state;
    char **env = environment_with("PYTHONUNBUFFERED=");
    assert_int_equal(count_of(env, "PYTHONUNBUFFERED=1"), 0);
    assert_int_equal(count_of(env, "PYTHONUNBUFFERED="), 1);
    strv_free(env);
}

static void user_and_logname_have_defaults(void **state)
{
    (void)state;
    char **env = environment_with("LOGNAME=lab");
    assert_int_equal(count_of(env, "USER=anna"), 1);
    assert_int_equal(count_of(env, "LOGNAME=anna"), 0);
    assert_int_equal(count_of(env, "LOGNAME=lab"), 1);
    strv_free(env);
}

static void stale_runtime_dirs_are_dropped(void **state)
{
    (void)state;
    static const struct {
        const char *entry;
        size_t there;
    } all[] = {
        { "XDG_RUNTIME_DIR=/run/user/4000000001", 0 },
        { "DBUS_SESSION_BUS_ADDRESS=unix:path=/run/user/4000000001/bus,guid=1", 0 },
        { "XDG_RUNTIME_DIR=/scratch/anna", 1 }, /* the user's own choice */
        { "DBUS_SESSION_BUS_ADDRESS=unix:abstract=/tmp/dbus-1", 1 },
        { "DATA=/run/user/4000000001", 1 },
    };
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        char **env = environment_with(all[i].entry);
        assert_int_equal(count_of(env, all[i].entry), all[i].there);
        assert_int_equal(count_of(env, "HOME=/home/anna"), 1);
        strv_free(env);
    }
}

/* Each task truncates the output when opening it, so none may write before all have opened it. */
static void a_task_that_is_ready_has_its_output(void **state)
{
    (void)state;
    char dir[] = "/tmp/test-payload-XXXXXX";
    char *argv[] = { (char *)"true", NULL };
    struct err e = ERR_INIT;
    struct jobdir_task task = { .env = NULL };
    struct cgroup none = CGROUP_INIT;
    assert_non_null(mkdtemp(dir));
    auto_free char *output = text_fmt("%s/log", dir);
    struct jobdir_spec s = { .job_id = 41,
                             .attempt = 1,
                             .uid = getuid(),
                             .gid = getgid(),
                             .tasks = &task,
                             .task_count = 1,
                             .root = (char *)"/",
                             .job = { .argv = argv, .cwd = dir, .output = output } };
    struct task_setup p = { .spec = &s, .cgroup = &none, .together = true, .dir = -1 };
    struct task_process child = TASK_PROCESS_INIT;
    struct job_exit x;
    int status = 0;
    if (task_spawn(&p, &child, &e) < 0)
        fail_msg("%s", e.text);
    task_await(&child);
    assert_int_equal(access(output, F_OK), 0);
    assert_int_equal(task_release(&child, NULL, false, &e), 0);
    assert_int_equal(waitpid(child.pid, &status, 0), child.pid);
    assert_int_equal(status, 0);
    assert_false(task_report(&child, &x));
    assert_int_equal(file_remove_tree(AT_FDCWD, dir, NULL), 0);
}

/* A child that hangs in its setup says nothing on its socket. */
static void a_hung_setup_is_given_up_or_stopped(void **state)
{
    (void)state;
    struct err e = ERR_INIT;
    char path[] = "/tmp/divvy-test-XXXXXX";
    int go[2];
    assert_non_null(mkdtemp(path));
    auto_close int dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, go), 0);
    struct task_process child = { .go = go[0], .error_pipe = -1, .in_setup = true };
    assert_int_equal(task_confirm(&child, true, dir, clock_now().boot_us, &e), -ETIMEDOUT);
    assert_non_null(strstr(e.text, "does not respond"));
    assert_int_equal(jobdir_stop(dir, JOBDIR_STOP_CANCEL, NULL, &e), 0);
    assert_int_equal(task_confirm(&child, true, dir, INT64_MAX, &e), -ECANCELED);
    task_drop(&child);
    assert_int_equal(close(go[1]), 0);
    assert_int_equal(file_remove_tree(AT_FDCWD, path, NULL), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(python_is_unbuffered_by_default),
        cmocka_unit_test(the_job_can_override_python_buffering),
        cmocka_unit_test(user_and_logname_have_defaults),
        cmocka_unit_test(stale_runtime_dirs_are_dropped),
        cmocka_unit_test(a_task_that_is_ready_has_its_output),
        cmocka_unit_test(a_hung_setup_is_given_up_or_stopped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
