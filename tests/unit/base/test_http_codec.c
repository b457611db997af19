/* base/net/http_codec.h: requests and response heads. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "base/net/http_codec.h"

#define BODY_MAX 67108864

static int read_head(const char *text)
{
    struct http_head h;
    return http_parse_head(text, strlen(text), BODY_MAX, &h);
}

static void test_response_heads(void **state)
{
    (void)state;
    assert_int_equal(read_head("HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r"), 0);
    assert_int_equal(read_head("HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n"), 1);
    assert_int_equal(read_head("HTTP/1.1 200\r\nA: b\r\ncontent-length:67108864\r\n\r\nx"), 1);
    assert_int_equal(read_head("HTTP/1.1 200 OK\r\nContent-Length: 67108865\r\n\r\n"), -EFBIG);
    static const char *const bad[] = {
        "\r\n\r\n",
        "HTTP/1.1 200 OK\r\n\r\n",
        "HTTP/1.1 100 Continue\r\nContent-Length: 5\r\n\r\n",
        "HTTP/1.1 600 OK\r\nContent-Length: 5\r\n\r\n",
        "HTTP/1.1 20 OK\r\nContent-Length: 5\r\n\r\n",
        "HTTP/2.0 200 OK\r\nContent-Length: 5\r\n\r\n",
        "HTTP/1.1 200 OK\r\nContent-Length:\r\n\r\n",
        "HTTP/1.1 200 OK\r\nContent-Length: -5\r\n\r\n",
        "HTTP/1.1 200 OK\r\nContent-Length: 5\r\nContent-Length: 5\r\n\r\n",
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n",
    };
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_int_equal(read_head(bad[i]), -EPROTO);
    char endless[HTTP_HEAD_MAX];
    struct http_head h;
    memset(endless, 'x', sizeof endless);
    assert_int_equal(http_parse_head(endless, sizeof endless - 1, BODY_MAX, &h), 0);
    assert_int_equal(http_parse_head(endless, sizeof endless, BODY_MAX, &h), -EPROTO);
}

static void test_requests(void **state)
{
    auto_free char *get = NULL;
    auto_free char *post = NULL;
    (void)state;
    int size = http_format_request("GET", "/v1/jobs", NULL, true, &get);
    assert_string_equal(get, "GET /v1/jobs HTTP/1.1\r\nHost: divvy\r\nContent-Length: 0\r\n\r\n");
    assert_int_equal(size, strlen(get));
    assert_true(http_format_request("POST", "/x", "{}", false, &post) > 0);
    assert_string_equal(post, "POST /x HTTP/1.1\r\nHost: divvy\r\nConnection: close\r\n"
                              "Content-Type: application/json\r\nContent-Length: 2\r\n\r\n{}");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_response_heads),
        cmocka_unit_test(test_requests),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
