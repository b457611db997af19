/* base/net/unix_socket.h: paths at the length limit, and the descriptors of a message. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "base/net/unix_socket.h"

static void a_path_is_never_truncated(void **state)
{
    (void)state;
    char dir[] = "/tmp/divvy-socket-XXXXXX", path[UNIX_SOCKET_PATH_MAX + 2] = "";
    assert_non_null(mkdtemp(dir));
    memset(path, 's', UNIX_SOCKET_PATH_MAX);
    memcpy(path, dir, strlen(dir));
    path[strlen(dir)] = '/';
    assert_int_equal(unix_socket_open(path, SOCK_DGRAM), -ENOENT);
    auto_close int server = socket(AF_UNIX, SOCK_DGRAM, 0);
    assert_int_equal(unix_socket_bind(server, path), 0);
    auto_close int client = unix_socket_open(path, SOCK_DGRAM);
    assert_int_equal(fcntl(client, F_GETFD), FD_CLOEXEC);

    path[UNIX_SOCKET_PATH_MAX] = 's';
    assert_int_equal(unix_socket_open(path, SOCK_DGRAM), -ENAMETOOLONG);
    assert_int_equal(errno, ENAMETOOLONG);
    path[UNIX_SOCKET_PATH_MAX] = '\0';
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(dir), 0);
}

static void descriptors_that_were_not_asked_for_are_closed(void **state)
{
    (void)state;
    int ends[2], pipes[2], got;
    char byte;
    assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends), 0);
    assert_int_equal(pipe2(pipes, O_NONBLOCK), 0);
    auto_close int ours = ends[0], theirs = ends[1], pipe_reader = pipes[0];
    assert_int_equal(unix_socket_send(ours, "ab", 2, pipes, 2, 0), 0);
    assert_int_equal(close(pipes[1]), 0);
    assert_int_equal(unix_socket_receive(theirs, &byte, 1, MSG_TRUNC, &got, 1), 2);
    auto_close int passed = got;
    assert_int_equal(fcntl(passed, F_GETFD), FD_CLOEXEC);
    assert_int_equal(read(passed, &byte, 1), 0); /* no copy of the writing end is left */

    assert_int_equal(unix_socket_send(ours, "c", 1, (int[]){ -1, pipe_reader }, 2, 0), 0);
    assert_int_equal(unix_socket_receive(theirs, &byte, 1, 0, &got, 1), 1);
    assert_int_equal(got, -1);
    assert_int_equal(unix_socket_receive(theirs, &byte, 1, MSG_DONTWAIT, &got, 1), -EAGAIN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_path_is_never_truncated),
        cmocka_unit_test(descriptors_that_were_not_asked_for_are_closed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
