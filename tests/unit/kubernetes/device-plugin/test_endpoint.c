/* An endpoint registers exactly once with each kubelet, across kubelet restarts. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "kubernetes/device-plugin/endpoint.h"
#include "kubernetes/transport/log_once.h"

struct world {
    char dir[32];
    struct loop loop;
    struct grpc_server *kubelet;
    unsigned kubelets, registrations;
    struct grpc_client_call *list;
    struct endpoint *endpoint;
};

static void asked(void *arg, struct grpc_call *c, const char *path, const void *message, size_t len)
{
    struct world *w = arg;
    (void)message, (void)len;
    assert_string_equal(path, "/v1beta1.Registration/Register");
    w->registrations++;
    grpc_respond(c, "", 0);
}

/* Keeps the previous socket under another name, so that the new one has another inode. */
static void start_kubelet(struct world *w)
{
    auto_free char *path = text_fmt("%s/kubelet.sock", w->dir),
                   *old = text_fmt("%s/old%u", w->dir, w->kubelets++);
    grpc_server_close(w->kubelet);
    (void)rename(path, old); /* the first kubelet has no predecessor */
    assert_int_equal(grpc_serve(&w->loop, path, asked, w, &w->kubelet, NULL), 0);
}

static void nobody_asks(void *arg, struct grpc_call *c, const char *path, const void *message,
                        size_t len)
{
    (void)arg, (void)path, (void)message, (void)len;
    grpc_fail(c, GRPC_UNIMPLEMENTED, "");
}

static void listed(void *arg, enum grpc_status status, const char *text, const void *message,
                   size_t len)
{
    struct world *w = arg;
    (void)status, (void)text, (void)message, (void)len;
    w->list = NULL;
}

/* The endpoint registers, and the kubelet opens its ListAndWatch stream. */
static void until_known(struct world *w, unsigned registrations)
{
    auto_free char *path = text_fmt("%s/divvy-gpu.sock", w->dir);
    const struct grpc_request r = { .socket = path,
                                    .path = "/v1beta1.DevicePlugin/ListAndWatch",
                                    .message = "",
                                    .timeout_us = CLOCK_MINUTE };
    while (w->registrations < registrations)
        loop_iterate(&w->loop);
    assert_int_equal(grpc_client_call_start(&w->loop, &r, listed, w, &w->list, NULL), 0);
    while (!endpoint_is_registered(w->endpoint))
        loop_iterate(&w->loop);
    assert_int_equal(w->registrations, registrations);
}

static void test_registers_once_with_each_kubelet(void **state)
{
    (void)state;
    struct world w = { .dir = "/tmp/endpoint-XXXXXX" };
    assert_non_null(mkdtemp(w.dir));
    assert_int_equal(loop_open(&w.loop, NULL), 0);
    start_kubelet(&w);
    assert_int_equal(
        endpoint_new(&w.loop, w.dir, "nvidia.com/gpu", nobody_asks, NULL, &w.endpoint, NULL), 0);
    until_known(&w, 1);
    endpoint_check_registration(w.endpoint);
    assert_true(endpoint_is_registered(w.endpoint));

    start_kubelet(&w); /* found by polling */
    endpoint_check_registration(w.endpoint);
    assert_false(endpoint_is_registered(w.endpoint));
    grpc_client_call_cancel(take_ptr(w.list));
    until_known(&w, 2);

    start_kubelet(&w); /* found because the old stream ended */
    grpc_client_call_cancel(take_ptr(w.list));
    until_known(&w, 3);
    endpoint_check_registration(
        w.endpoint); /* pods would find no devices while it registers again */
    assert_true(endpoint_is_registered(w.endpoint));

    grpc_client_call_cancel(w.list);
    endpoint_free(w.endpoint);
    grpc_server_close(w.kubelet);
    loop_close(&w.loop);
    assert_int_equal(file_remove_tree(AT_FDCWD, w.dir, NULL), 0);
}

/* Also for a long message, whose stored copy is truncated within a character. */
static void test_a_repeated_error_is_logged_once(void **state)
{
    char last[6] = "";
    (void)state;
    assert_true(log_once_is_new(last, sizeof last, "abcdä"));
    assert_false(log_once_is_new(last, sizeof last, "abcdä"));
    assert_true(log_once_is_new(last, sizeof last, "abc"));
    assert_true(log_once_is_new(last, sizeof last, ""));
    assert_false(log_once_is_new(last, sizeof last, ""));
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(test_a_repeated_error_is_logged_once),
                                        cmocka_unit_test(test_registers_once_with_each_kubelet) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
