/* libdivvy/divvy.h: calls to a server that responds, refuses, hangs up or stays silent. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "libdivvy/divvy.h"

#define LONG 5000000 /* bytes, more than a socket holds */

static char root[] = "/tmp/libdivvy-XXXXXX";
static char why[200];
static struct divvy *d;
static const char *answer;

/* Allocation failures: the linker redirects libdivvy's calls here. */
static int allocations = -1; /* allocations that still succeed; -1: all */

static bool starved(void)
{
    return allocations >= 0 && allocations-- == 0;
}

void *__real_malloc(size_t size);
void *__wrap_malloc(size_t size);
void *__wrap_malloc(size_t size)
{
    return starved() ? NULL : __real_malloc(size);
}

void *__real_calloc(size_t count, size_t size);
void *__wrap_calloc(size_t count, size_t size);
void *__wrap_calloc(size_t count, size_t size)
{
    return starved() ? NULL : __real_calloc(count, size);
}

__attribute__((format(printf, 2, 3))) int __wrap_asprintf(char **ret, const char *format, ...);
int __wrap_asprintf(char **ret, const char *format, ...)
{
    va_list args;
    if (starved())
        return -1;
    va_start(args, format);
    int n = vasprintf(ret, format, args);
    va_end(args);
    return n;
}

/* What _FORTIFY_SOURCE makes of asprintf. */
__attribute__((format(printf, 3, 4))) int __wrap___asprintf_chk(char **ret, int level,
                                                                const char *format, ...);
int __wrap___asprintf_chk(char **ret, int level, const char *format, ...)
{
    va_list args;
    (void)level;
    va_start(args, format);
    int n = starved() ? -1 : vasprintf(ret, format, args);
    va_end(args);
    return n;
}

/* ---- a server for one call, in a process of its own ------------------------ */

static int listener = -1;
static pid_t server;

static struct sockaddr_un address(void)
{
    struct sockaddr_un a = { .sun_family = AF_UNIX };
    (void)snprintf(a.sun_path, sizeof a.sun_path, "%s/run/divvy/divvyd.sock", root);
    return a;
}

static void begin_listening(void)
{
    struct sockaddr_un a = address();
    listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(listener, (const struct sockaddr *)&a, sizeof a), 0);
    assert_int_equal(listen(listener, 0), 0);
}

/* Reads the request's head, sends the response one byte at a time, and exits. */
static void serve(const char *says, int signals)
{
    begin_listening();
    server = fork();
    assert_true(server >= 0);
    if (server > 0)
        return;
    char request[4096] = "";
    int fd = accept(listener, NULL, NULL);
    for (size_t len = 0; len < sizeof request - 1 && !strstr(request, "\r\n\r\n"); len++)
        if (read(fd, request + len, 1) != 1)
            _exit(1);
    for (int i = 0; i < signals; i++)
        (void)kill(getppid(), SIGUSR1);
    for (const char *p = says; *p; p++)
        if (write(fd, p, 1) != 1)
            _exit(1);
    _exit(0);
}

static void serve_json(unsigned status, const char *body, int signals)
{
    char says[512];
    (void)snprintf(says, sizeof says, "HTTP/1.1 %u X\r\nA: b\r\nContent-Length: %zu\r\n\r\n%s",
                   status, strlen(body), body);
    serve(says, signals);
}

static int end_server(void **state)
{
    struct sockaddr_un a = address();
    (void)state;
    if (server > 0)
        (void)waitpid(server, NULL, 0);
    if (listener >= 0)
        (void)close(listener);
    (void)unlink(a.sun_path);
    server = 0;
    listener = -1;
    divvy_close(d);
    d = NULL;
    allocations = -1;
    return 0;
}

static int get(void)
{
    if (!d)
        assert_int_equal(divvy_open(root, &d, why, sizeof why), 0);
    return divvy_call(d, "GET", "/v1/status", NULL, 0, &answer, why, sizeof why);
}

/* ---- the tests -------------------------------------------------------------- */

static void a_response_is_text(void **state)
{
    (void)state;
    int before = dup(0);
    (void)close(before);
    serve_json(200, "{\"cards\": 12}", 0);
    assert_int_equal(get(), 0);
    assert_string_equal(answer, "{\"cards\": 12}");
    int after = dup(0);
    (void)close(after);
    assert_int_equal(after, before + 1); /* the listener: a handle has nothing open */
}

static void an_error_has_divvyds_message(void **state)
{
    (void)state;
    static const struct {
        unsigned status;
        int code;
        const char *body, *why;
    } refusals[] = {
        { 404, -ENOENT, "{\"error\": {\"message\": \"no job \\\"41\\\" here\"}}",
          "no job \"41\" here" },
        { 409, -EBUSY, "{\"error\": {\"code\": \"conflict\", \"message\": \"held\"}}", "held" },
        { 409, -EALREADY, "{\"error\": {\"code\": \"already\", \"message\": \"ended\"}}", "ended" },
        { 503, -EREMOTEIO, "<html>", "divvyd rejected the request with HTTP status 503" },
    };
    for (size_t i = 0; i < sizeof refusals / sizeof *refusals; i++) {
        serve_json(refusals[i].status, refusals[i].body, 0);
        assert_int_equal(get(), refusals[i].code);
        assert_string_equal(why, refusals[i].why);
        end_server(NULL);
    }
}

static void no_server_is_listening(void **state)
{
    (void)state;
    assert_int_equal(get(), -EHOSTDOWN);
    assert_non_null(strstr(why, root));
    assert_int_equal(divvy_call(d, "GET", "/", NULL, 0, &answer, NULL, 0), -EHOSTDOWN);
    serve_json(200, "{}", 0);
    assert_int_equal(get(), 0); /* the server started later */
}

static void a_truncated_response_is_an_error(void **state)
{
    (void)state;
    static const char *const halves[] = { "", "HTTP/1.1 200 OK\r\nConte",
                                          "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n1234" };
    for (size_t i = 0; i < sizeof halves / sizeof *halves; i++) {
        serve(halves[i], 0);
        assert_int_equal(get(), -EREMOTEIO);
        end_server(NULL);
    }
}

static void a_silent_server_times_out(void **state)
{
    (void)state;
    begin_listening();
    assert_int_equal(divvy_open(root, &d, NULL, 0), 0);
    assert_int_equal(divvy_call(d, "GET", "/", NULL, 10, &answer, why, sizeof why), -ETIMEDOUT);
    assert_non_null(strstr(why, "may still execute"));
    /* That connection has not been accepted yet, and fills the backlog. */
    char *body = malloc(LONG + 1);
    assert_non_null(body);
    memset(body, ' ', LONG);
    body[LONG] = '\0';
    assert_int_equal(divvy_call(d, "POST", "/", body, 10, &answer, why, sizeof why), -ETIMEDOUT);
    assert_int_equal(divvy_call(d, "GET", "/", NULL, 10, &answer, why, sizeof why), -ETIMEDOUT);
    free(body);
}

static void on_signal(int sig)
{
    (void)sig;
}

static void signals_do_not_end_the_wait(void **state)
{
    (void)state;
    struct sigaction old;
    struct sigaction act = { .sa_handler = on_signal }; /* without SA_RESTART */
    (void)sigaction(SIGUSR1, &act, &old);
    serve_json(200, "{}", 50);
    assert_int_equal(get(), 0);
    (void)sigaction(SIGUSR1, &old, NULL);
}

/* The server hangs up early in the request: there is no SIGPIPE, and its response is read. */
static void an_early_response_is_read(void **state)
{
    (void)state;
    char *body = malloc(LONG + 1);
    assert_non_null(body);
    memset(body, ' ', LONG);
    body[LONG] = '\0';
    serve("HTTP/1.1 413 Refused\r\nContent-Length: 2\r\n\r\n{}", 0);
    assert_int_equal(divvy_open(root, &d, NULL, 0), 0);
    assert_int_equal(divvy_call(d, "POST", "/", body, 0, &answer, why, sizeof why), -E2BIG);
    free(body);
}

static void a_request_is_one_line(void **state)
{
    (void)state;
    static const char *const paths[] = { "", "v1", "/v1/jobs 1", "/\r\nX: y", "/caf\xc3\xa9" };
    assert_int_equal(divvy_open(root, &d, NULL, 0), 0);
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++)
        assert_int_equal(divvy_call(d, "GET", paths[i], NULL, 0, &answer, NULL, 0), -EINVAL);
    assert_int_equal(divvy_call(d, "GET /", "/", NULL, 0, &answer, NULL, 0), -EINVAL);
    assert_int_equal(divvy_call(d, "", "/", NULL, 0, &answer, NULL, 0), -EINVAL);
}

static void the_root_of_a_private_instance(void **state)
{
    (void)state;
    char dir[200];
    memset(dir, 'x', sizeof dir);
    dir[0] = '/';
    dir[sizeof dir - 1] = '\0';
    assert_int_equal(divvy_open(dir, &d, why, sizeof why), -EINVAL);
    assert_non_null(strstr(why, "199 bytes"));
    assert_null(d);
    serve_json(200, "{}", 0);
    assert_int_equal(setenv("DIVVY_ROOT", root, 1), 0);
    assert_int_equal(divvy_open("", &d, why, sizeof why), 0);
    assert_int_equal(unsetenv("DIVVY_ROOT"), 0);
    assert_int_equal(get(), 0);
}

static void out_of_memory_is_reported(void **state)
{
    (void)state;
    allocations = 0;
    assert_int_equal(divvy_open(root, &d, why, sizeof why), -ENOMEM);
    allocations = -1;
    assert_int_equal(divvy_open(root, &d, why, sizeof why), 0);
    for (int i = 0; i < 2; i++) { /* for the request, then for the answer */
        serve_json(200, "{}", 0);
        allocations = i;
        assert_int_equal(get(), -ENOMEM);
        assert_non_null(strstr(why, "out of memory"));
        (void)kill(server, SIGKILL); /* it waits for the request that could not be made */
        end_server(NULL);
        assert_int_equal(divvy_open(root, &d, why, sizeof why), 0);
    }
}

static int make_root(void **state)
{
    char path[64];
    (void)state;
    if (!mkdtemp(root))
        return -1;
    (void)snprintf(path, sizeof path, "%s/run", root);
    (void)mkdir(path, 0700);
    (void)snprintf(path, sizeof path, "%s/run/divvy", root);
    return mkdir(path, 0700);
}

static int remove_root(void **state)
{
    char path[64];
    (void)state;
    (void)snprintf(path, sizeof path, "%s/run/divvy", root);
    (void)rmdir(path);
    (void)snprintf(path, sizeof path, "%s/run", root);
    (void)rmdir(path);
    return rmdir(root);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_response_is_text, end_server),
        cmocka_unit_test_teardown(an_error_has_divvyds_message, end_server),
        cmocka_unit_test_teardown(no_server_is_listening, end_server),
        cmocka_unit_test_teardown(a_truncated_response_is_an_error, end_server),
        cmocka_unit_test_teardown(a_silent_server_times_out, end_server),
        cmocka_unit_test_teardown(signals_do_not_end_the_wait, end_server),
        cmocka_unit_test_teardown(an_early_response_is_read, end_server),
        cmocka_unit_test_teardown(a_request_is_one_line, end_server),
        cmocka_unit_test_teardown(the_root_of_a_private_instance, end_server),
        cmocka_unit_test_teardown(out_of_memory_is_reported, end_server),
    };
    return cmocka_run_group_tests(tests, make_root, remove_root);
}
