/*
 * test_traps.c - makes memory errors and crashes visible in test builds (-Dkillpoints=true).
 *
 * The linker adds this file to every program of such a build, and it runs before main():
 *
 * - malloc and free fill memory with a pattern, as they do with MALLOC_PERTURB_.
 * - A process that crashes, or that a sanitizer ends, leaves a file in CRASH_DIRECTORY if that
 *   exists. tests/crashes.py then fails the test, even if no one looks at that exit status.
 *
 * Neither depends on the environment, because supervisors and jobs do not inherit the test's.
 */
#include <errno.h>
#include <fcntl.h>
#include <link.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/auxv.h>
#include <unistd.h>

#define CRASH_DIRECTORY "/tmp/divvy-test-crashes"
#define HEAP_PATTERN 0xa5

extern const ElfW(Ehdr)
    __ehdr_start; /* NOLINT(bugprone-reserved-identifier,cert-*): the linker's */

void test_traps_install(void);

static const char *variable(const char *name)
{
    const char *value = getenv(name);
    return value ? value : "";
}

/* Runs in a signal handler. With these formats, glibc's snprintf neither allocates nor locks. */
static void record_crash(int signo)
{
    char path[sizeof CRASH_DIRECTORY + 16];
    char text[1024];
    (void)snprintf(path, sizeof path, CRASH_DIRECTORY "/%d", (int)getpid());
    int length = snprintf(text, sizeof text, "%d\n%.64s\n%.400s\n%.400s\n", signo,
                          program_invocation_short_name, variable("PYTEST_CURRENT_TEST"),
                          variable("DIVVY_ROOT"));
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0644);
    if (fd >= 0)
        (void)!write(fd, text, (size_t)length); /* an empty file fails the test as well */
}

static void on_crash(int signo)
{
    record_crash(signo);
    (void)raise(signo); /* the default action is back, and follows when this returns */
}

#ifdef __SANITIZE_ADDRESS__
/* A report ends in SIGABRT. Tests that move divvyd's clock preload a library before the runtime. */
const char *__asan_default_options(void);
const char *__asan_default_options(void)
{
    return "abort_on_error=1:verify_asan_link_order=0";
}

const char *__ubsan_default_options(void);
const char *__ubsan_default_options(void)
{
    return "abort_on_error=1:print_stacktrace=1";
}
#endif

__attribute__((constructor)) void test_traps_install(void)
{
    static const int signals[] = { SIGSEGV, SIGABRT, SIGBUS, SIGFPE, SIGILL };
    if ((unsigned long)&__ehdr_start + __ehdr_start.e_phoff != getauxval(AT_PHDR))
        return;              /* a library leaves the process that loads it alone */
#ifndef __SANITIZE_ADDRESS__ /* which has its own heap and signal stack */
    static char stack[1 << 16];
    (void)mallopt(M_PERTURB, HEAP_PATTERN); /* these cannot fail */
    (void)sigaltstack(&(stack_t){ .ss_sp = stack, .ss_size = sizeof stack }, NULL);
#endif
    struct sigaction trap = { .sa_handler = on_crash, .sa_flags = (int)SA_RESETHAND | SA_ONSTACK };
    for (size_t i = 0; i < sizeof signals / sizeof *signals; i++) {
        struct sigaction old;
        if (sigaction(signals[i], NULL, &old) == 0 && old.sa_handler == SIG_DFL)
            (void)sigaction(signals[i], &trap, NULL);
    }
}
