/* connection_set.h: once the set is closed, no thread has a request to read. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <pthread.h>
#include <sys/socket.h>

#include "base/cleanup.h"
#include "host/tcp/connection_set.h"

struct reader {
    struct connection_set *set;
    struct open_connection *connection;
    int fd;
    ssize_t received;
};

static void *read_and_leave(void *ctx)
{
    struct reader *r = ctx;
    char byte;
    r->received = recv(r->fd, &byte, 1, 0);
    connection_set_remove(r->set, r->connection);
    return NULL;
}

static void test_closing_wakes_a_reader_and_waits_for_it(void **state)
{
    (void)state;
    int ends[2];
    pthread_t thread;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
    struct reader r = { .set = connection_set_new(), .fd = ends[0], .received = -1 };
    r.connection = connection_set_add(r.set, r.fd);
    assert_int_equal(pthread_create(&thread, NULL, read_and_leave, &r), 0);
    connection_set_close_all(r.set);
    assert_int_equal(r.received, 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    connection_set_free(r.set);
    assert_int_equal(close(ends[0]), 0);
    assert_int_equal(close(ends[1]), 0);
}

static void test_a_late_connection_has_no_input(void **state)
{
    (void)state;
    int ends[2];
    char request[10000] = "not HTTP\r\n";
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
    auto_close int server = ends[0], client = ends[1];
    assert_int_equal(send(client, request, sizeof request, 0), sizeof request);
    struct connection_set *set = connection_set_new();
    connection_set_close_all(set);
    assert_null(connection_set_add(set, server));
    assert_int_equal(recv(server, request, sizeof request, MSG_DONTWAIT), 0);
    connection_set_free(set);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_closing_wakes_a_reader_and_waits_for_it),
        cmocka_unit_test(test_a_late_connection_has_no_input),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
