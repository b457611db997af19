#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/subprocess.h"
#include "base/text.h"
#include "lib/deathless.h"
#include "lib/host.h"

#define SH(script)                                                                                 \
    (char *const[])                                                                                \
    {                                                                                              \
        (char *)"sh", (char *)"-c", (char *)(script), NULL                                         \
    }

/* Returns the output of a program that must exit with 0. */
static char *said_by(struct subprocess r)
{
    struct err e = ERR_INIT;
    struct subprocess_result end = SUBPROCESS_RESULT_INIT;
    if (!r.keep_bytes)
        r.keep_bytes = 1024;
    assert_int_equal(subprocess_run(&r, &end, &e), 0);
    assert_int_equal(subprocess_check_result(&end, "it", &e), 0);
    assert_false(end.late);
    return end.output;
}

static bool lives(pid_t pid)
{
    char state = 'X';
    auto_free char *path = text_fmt("/proc/%d/stat", (int)pid);
    auto_file FILE *f = fopen(path, "re");
    return f && fscanf(f, "%*d (%*[^)]) %c", &state) == 1 && !strchr("ZX", state);
}

static void the_exit_status_is_reported(void **state)
{
    (void)state;
    struct err e = ERR_INIT;
    AUTO(subprocess_result) struct subprocess_result end = SUBPROCESS_RESULT_INIT;
    struct subprocess r = { .argv = SH("echo one; echo 'no such card' >&2; exit 3"),
                            .keep_bytes = 100 };
    assert_int_equal(subprocess_run(&r, &end, &e), 0);
    assert_int_equal(end.status, 3);
    assert_int_equal(end.signal, 0);
    assert_string_equal(end.output, "one\nno such card\n");
    assert_int_equal(end.output_len, strlen(end.output));
    assert_int_equal(subprocess_check_result(&end, "the reset", &e), -EIO);
    assert_string_equal(e.text, "the reset ended with 3: no such card");

    subprocess_result_done(&end);
    r.argv = SH("kill -SEGV $$");
    assert_int_equal(subprocess_run(&r, &end, &e), 0);
    assert_int_equal(end.signal, SIGSEGV);
    assert_int_equal(end.status, 128 + SIGSEGV);
    assert_int_equal(subprocess_check_result(&end, "the reset", &e), -EIO);
    assert_string_equal(e.text, "the reset was killed by signal 11");
}

static void it_works_with_sigchld_ignored(void **state)
{
    (void)state;
    struct err e = ERR_INIT;
    AUTO(subprocess_result) struct subprocess_result end = SUBPROCESS_RESULT_INIT;
    struct subprocess r = { .argv = SH("exit 4") };
    (void)signal(SIGCHLD, SIG_IGN);
    int code = subprocess_run(&r, &end, &e);
    (void)signal(SIGCHLD, SIG_DFL);
    assert_int_equal(code, 0);
    assert_int_equal(end.status, 4);
}

static void no_child_is_left_to_reap(void **state)
{
    (void)state;
    struct err e = ERR_INIT;
    AUTO(subprocess_result) struct subprocess_result end = SUBPROCESS_RESULT_INIT;
    char *const none[] = { "/nowhere", NULL };
    auto_free char *said = said_by((struct subprocess){ .argv = SH("sleep 1000 & echo $!") });
    assert_int_equal(kill((pid_t)atoi(said), SIGKILL), 0);
    assert_int_equal(subprocess_run(&(struct subprocess){ .argv = none }, &end, &e), -ENOENT);
    assert_int_equal(waitpid(-1, NULL, 0), -1);
    assert_int_equal(errno, ECHILD);
}

static void signals_are_as_in_a_new_login(void **state)
{
    (void)state;
    char *const argv[] = { "grep", "-hE", "^Sig(Blk|Ign)", "/proc/self/status", NULL };
    sigset_t some, before;
    (void)sigemptyset(&some);
    (void)sigaddset(&some, SIGTERM);
    (void)sigaddset(&some, SIGCHLD);
    (void)sigprocmask(SIG_BLOCK, &some, &before);
    (void)signal(SIGCHLD, SIG_IGN);
    (void)signal(SIGPIPE, SIG_IGN);
    auto_free char *said = said_by((struct subprocess){ .argv = argv });
    (void)signal(SIGPIPE, SIG_DFL);
    (void)signal(SIGCHLD, SIG_DFL);
    (void)sigprocmask(SIG_SETMASK, &before, NULL);
    assert_string_equal(said, "SigBlk:\t0000000000000000\nSigIgn:\t0000000000000000\n");
}

static void only_standard_descriptors_are_open(void **state)
{
    (void)state;
    int fd = open("/dev/zero", O_RDONLY); /* NOLINT(android-cloexec-open): that is the test */
    assert_true(fd >= 0 && dup2(fd, 77) == 77);
    auto_free char *said = said_by((struct subprocess){
        .argv = SH("cat; n=0; while [ $n -lt 100 ]; do"
                   " [ -e /proc/$$/fd/$n ] && echo $n; n=$((n + 1)); done; true") });
    (void)close(77);
    (void)close(fd);
    assert_string_equal(said, "0\n1\n2\n");
}

static void an_unset_path_has_a_default(void **state)
{
    (void)state;
    auto_free char *path = text_dup(getenv("PATH"));
    assert_int_equal(unsetenv("PATH"), 0);
    auto_free char *said = said_by((struct subprocess){ .argv = SH("echo found") });
    assert_int_equal(path ? setenv("PATH", path, 1) : 0, 0);
    assert_string_equal(said, "found\n");
}

static void it_leads_a_group_and_a_session(void **state)
{
    (void)state;
    int pid, group, session;
    char *const argv[] = { "cut", "-d ", "-f1,5,6", "/proc/self/stat", NULL };
    auto_free char *said = said_by((struct subprocess){ .argv = argv });
    assert_int_equal(sscanf(said, "%d %d %d", &pid, &group, &session), 3);
    assert_int_equal(group, pid);
    assert_int_equal(session, pid);
}

static void directory_and_environment_are_applied(void **state)
{
    (void)state;
    char *const env[] = { "CARD=gpu0", NULL };
    auto_free char *said = said_by(
        (struct subprocess){ .argv = SH("echo $CARD $HOME; pwd"), .env = env, .dir = "/proc" });
    assert_string_equal(said, "gpu0\n/proc\n");
}

static void more_output_than_a_pipe_holds_keeps_its_end(void **state)
{
    (void)state;
    auto_free char *said = said_by((struct subprocess){
        .argv = SH("head -c 300000 /dev/zero | tr '\\0' x; echo; echo the end"),
        .keep_bytes = 12 });
    assert_string_equal(said, "xxx\nthe end\n");

    auto_free char *most = said_by((struct subprocess){
        .argv = SH("head -c 300000 /dev/zero | tr '\\0' x; echo"), .keep_bytes = SIZE_MAX });
    assert_int_equal(strlen(most), SUBPROCESS_OUTPUT_MAX);
    assert_string_equal(most + SUBPROCESS_OUTPUT_MAX - 3, "xx\n");
}

static void one_that_ignores_term_is_killed(void **state)
{
    (void)state;
    struct err e = ERR_INIT;
    AUTO(subprocess_result) struct subprocess_result end = SUBPROCESS_RESULT_INIT;
    struct subprocess r = { .argv = SH("trap '' TERM; sleep 1000 & echo $!; wait"),
                            .keep_bytes = 100 };
    /* Retry until the program manages to ignore SIGTERM before its time limit. */
    for (r.limit_us = 100000; !end.output || !end.output[0]; r.limit_us *= 2) {
        subprocess_result_done(&end);
        assert_int_equal(subprocess_run(&r, &end, &e), 0);
        assert_true(end.late);
    }
    assert_int_equal(end.signal, SIGKILL);
    pid_t left = (pid_t)atoi(end.output);
    assert_int_equal(subprocess_check_result(&end, "the hook", &e), -ETIMEDOUT);
    assert_true(text_starts(e.text, "the hook took too long and was killed: "));
    while (lives(left)) /* its whole group must die; otherwise the test times out */
        (void)sched_yield();
}

static void an_unkillable_program_is_abandoned_and_reported(void **state)
{
    (void)state;
    struct err e = ERR_INIT;
    struct deathless d;
    AUTO(subprocess_result) struct subprocess_result end = SUBPROCESS_RESULT_INIT;
    char *const argv[] = { DEATHLESS("echo $$; exec sleep 60") };
    struct subprocess r = { .argv = argv, .keep_bytes = 100 };
    host_require_root();
    assert_true(deathless_begin(&d));
    /* Retry until the program manages to change its user before its time limit. */
    for (r.limit_us = 100000; !end.output || !end.output[0]; r.limit_us *= 2) {
        subprocess_result_done(&end);
        assert_int_equal(subprocess_run(&r, &end, &e), 0);
    }
    deathless_end(&d);
    assert_int_equal(kill((pid_t)atoi(end.output), SIGKILL), 0);
    assert_true(end.late && end.alive);
    assert_int_equal(subprocess_check_result(&end, "the reset", &e), -ETIMEDOUT);
    assert_non_null(strstr(e.text, "the reset took too long and hangs in the kernel"));
}

static void descendants_survive_unless_swept(void **state)
{
    (void)state;
    struct subprocess r = { .argv = SH("sleep 1000 & echo $!") };
    auto_free char *said = said_by(r);
    pid_t left = (pid_t)atoi(said);
    assert_true(left > 1 && lives(left));
    assert_int_equal(kill(left, SIGKILL), 0);

    r.swept = true;
    auto_free char *swept = said_by(r);
    left = (pid_t)atoi(swept);
    assert_true(left > 1);
    while (lives(left)) /* a killed process may take a moment to disappear */
        (void)sched_yield();
}

static void descendants_can_keep_writing(void **state)
{
    (void)state;
    char dir[] = "/tmp/divvy-test-run.XXXXXX";
    assert_non_null(mkdtemp(dir));
    auto_free char *fifo = text_fmt("%s/done", dir);
    auto_free char *go = text_fmt("%s/go", dir);
    auto_free char *script = text_fmt("mkfifo %s %s; { read x <%s; "
                                      "head -c 300000 /dev/zero && echo fine >%s; } &",
                                      go, fifo, go, fifo);
    auto_free char *said = said_by((struct subprocess){ .argv = SH(script) });
    auto_free char *ask = text_fmt("echo >%s; cat %s; rm -r %s", go, fifo, dir);
    auto_free char *answer = said_by((struct subprocess){ .argv = SH(ask) });
    assert_string_equal(answer, "fine\n");
}

static void a_loop_is_woken_when_it_has_ended(void **state)
{
    (void)state;
    struct err e = ERR_INIT;
    AUTO(subprocess_result) struct subprocess_result end = SUBPROCESS_RESULT_INIT;
    auto_close int fd = -1;
    struct subprocess r = { .argv = SH("echo soon"), .keep_bytes = 100 };
    assert_int_equal(subprocess_start(&r, &fd, &e), 0);
    struct pollfd p = { .fd = fd, .events = POLLIN };
    assert_int_equal(poll(&p, 1, -1), 1);
    assert_int_equal(subprocess_read_result(fd, &end, &e), 0);
    assert_string_equal(end.output, "soon\n");
}

static void a_tied_program_ends_with_its_caller(void **state)
{
    (void)state;
    int out[2];
    char byte;
    assert_int_equal(pipe2(out, O_CLOEXEC), 0);
    pid_t caller = fork();
    if (caller == 0) {
        struct subprocess r = { .argv = SH("echo; exec sleep 1000"), .shown = true, .tied = true };
        struct subprocess_result end = SUBPROCESS_RESULT_INIT;
        (void)dup2(out[1], 1);
        _exit(subprocess_run(&r, &end, NULL) == 0);
    }
    (void)close(out[1]);
    assert_int_equal(read(out[0], &byte, 1), 1); /* it runs, and writes where its caller does */
    assert_int_equal(kill(caller, SIGKILL), 0);
    assert_int_equal(waitpid(caller, NULL, 0), caller);
    assert_int_equal(read(out[0], &byte, 1), 0); /* nobody has it open any more */
    (void)close(out[0]);
}

static void a_tied_program_can_be_stopped(void **state)
{
    (void)state;
    struct err e = ERR_INIT;
    AUTO(subprocess_result) struct subprocess_result end = SUBPROCESS_RESULT_INIT;
    auto_close int fd = -1;
    struct subprocess r = { .argv = SH("exec sleep 1000"), .keep_bytes = 100, .tied = true };
    assert_int_equal(subprocess_start(&r, &fd, &e), 0);
    subprocess_stop(fd);
    assert_int_equal(subprocess_read_result(fd, &end, &e), 0);
    assert_true(end.late);
    assert_int_equal(end.signal, SIGTERM);
}

static void a_spawned_program_gets_its_descriptors(void **state)
{
    (void)state;
    struct err e = ERR_INIT;
    int talk[2];
    char said[100] = "";
    pid_t pid, session = 0;
    char *const argv[] = { "/bin/sh", "-c",
                           "read a; read b <&3; echo $a $b $(cut -d' ' -f6 /proc/$$/stat)", NULL };
    auto_close int word = memfd_create("word", MFD_CLOEXEC);
    assert_int_equal(pwrite(word, "gpu0\n", 5, 0), 5);
    assert_int_equal(pipe2(talk, O_CLOEXEC), 0);
    (void)signal(SIGPIPE, SIG_IGN);
    int r = subprocess_spawn(argv, NULL, (int[]){ -1, talk[1], 2, word }, 4, &pid, &e);
    (void)signal(SIGPIPE, SIG_DFL);
    assert_int_equal(r, 0);
    (void)close(talk[1]);
    assert_true(read(talk[0], said, sizeof said - 1) > 0);
    (void)close(talk[0]);
    assert_int_equal(sscanf(said, "gpu0 %d", &session), 1);
    assert_int_equal(session, pid);
    assert_int_equal(waitpid(pid, NULL, 0), pid);

    host_require(!getenv("DIVVY_TEST_EMULATOR"), "vfork, through which posix_spawn reports errors");
    char *const none[] = { "/nowhere", NULL };
    assert_int_equal(subprocess_spawn(none, NULL, (int[]){ -1, -1 }, 2, NULL, &e), -ENOENT);
    assert_string_equal(e.text, "cannot start /nowhere: No such file or directory");
}

static void a_start_failure_names_the_program(void **state)
{
    (void)state;
    struct err e = ERR_INIT;
    AUTO(subprocess_result) struct subprocess_result end = SUBPROCESS_RESULT_INIT;
    char *const unknown[] = { "divvy-no-such-program", NULL };
    char *const no_program[] = { "/etc/passwd", NULL };
    struct subprocess r = { .argv = unknown };
    assert_int_equal(subprocess_run(&r, &end, &e), -ENOENT);
    assert_non_null(strstr(e.text, "divvy-no-such-program"));
    r.argv = no_program;
    assert_int_equal(subprocess_run(&r, &end, &e), -EACCES);
    assert_string_equal(e.text, "cannot run /etc/passwd: Permission denied");
    r = (struct subprocess){ .argv = SH("true"), .dir = "/nowhere" };
    assert_int_equal(subprocess_run(&r, &end, &e), -ENOENT);
    assert_string_equal(e.text, "cannot run sh in /nowhere: No such file or directory");
    assert_null(end.output);
}

static void a_killed_watcher_is_no_success(void **state)
{
    (void)state;
    struct err e = ERR_INIT;
    AUTO(subprocess_result) struct subprocess_result end = SUBPROCESS_RESULT_INIT;
    struct subprocess r = { .argv = SH("kill -KILL $PPID; exec sleep 60") };
    assert_int_equal(subprocess_run(&r, &end, &e), -EIO);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_exit_status_is_reported),
        cmocka_unit_test(it_works_with_sigchld_ignored),
        cmocka_unit_test(no_child_is_left_to_reap),
        cmocka_unit_test(signals_are_as_in_a_new_login),
        cmocka_unit_test(only_standard_descriptors_are_open),
        cmocka_unit_test(an_unset_path_has_a_default),
        cmocka_unit_test(it_leads_a_group_and_a_session),
        cmocka_unit_test(directory_and_environment_are_applied),
        cmocka_unit_test(more_output_than_a_pipe_holds_keeps_its_end),
        cmocka_unit_test(one_that_ignores_term_is_killed),
        cmocka_unit_test(an_unkillable_program_is_abandoned_and_reported),
        cmocka_unit_test(descendants_survive_unless_swept),
        cmocka_unit_test(descendants_can_keep_writing),
        cmocka_unit_test(a_loop_is_woken_when_it_has_ended),
        cmocka_unit_test(a_tied_program_ends_with_its_caller),
        cmocka_unit_test(a_tied_program_can_be_stopped),
        cmocka_unit_test(a_spawned_program_gets_its_descriptors),
        cmocka_unit_test(a_start_failure_names_the_program),
        cmocka_unit_test(a_killed_watcher_is_no_success),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
