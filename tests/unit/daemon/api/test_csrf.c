/* csrf.h: each header that identifies a browser, in unusual spellings. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "daemon/api/csrf.h"

static int check(const char *name, const char *value)
{
    struct err e = ERR_INIT;
    int r = csrf_check_header(name, value, &e);
    assert_int_equal(e.code, r);
    assert_true((r == 0) == (e.text[0] == '\0'));
    return r;
}

static void test_headers_of_browsers(void **state)
{
    (void)state;
    const char *const refused[] = { "Origin",         "origin",         "ORIGIN",
                                    "oRiGiN ",        "Sec-Fetch-Site", "sec-fetch-dest",
                                    "SEC-FETCH-MODE", "Sec-Fetch-" };
    const char *const taken[] = { "Original", "X-Origin", "Orig",     "Sec-Fetc", "Sec-Purpose",
                                  "Accept",   "Referrer", "Hostname", "X-Host",   "" };
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        assert_int_equal(check(refused[i], "https://page.example"), -EPERM);
        assert_int_equal(check(refused[i], "null"), -EPERM);
        assert_int_equal(check(refused[i], ""), -EPERM);
        assert_int_equal(check(refused[i], NULL), -EPERM);
    }
    for (size_t i = 0; i < sizeof taken / sizeof *taken; i++)
        assert_int_equal(check(taken[i], "page.example"), 0);
}

static void test_names_of_hosts(void **state)
{
    (void)state;
    const char *const taken[] = { "divvy",      "localhost", "localhost:8080",  "LOCALHOST",
                                  "gpu-1:80",   "127.0.0.1", "127.0.0.1:65535", " 127.0.0.1 ",
                                  "[::1]:8080", "",          "127.0.0.1:" };
    const char *const refused[] = { "gpu1.example.org",
                                    "page.example:80",
                                    "localhost.",
                                    "127.0.0.1.example",
                                    "127.0.0.2",
                                    "127.0.0.1:80.example",
                                    "127.0.0.1@a.b",
                                    "127.0.0.1 a.example",
                                    "[::ffff:127.0.0.1]",
                                    "127.0.0.10",
                                    "\t127.0.0.1.example:1",
                                    "." };
    for (size_t i = 0; i < sizeof taken / sizeof *taken; i++) {
        assert_int_equal(check("Host", taken[i]), 0);
        assert_int_equal(check("hOST", taken[i]), 0);
    }
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        assert_int_equal(check("Host", refused[i]), -EPERM);
        assert_int_equal(check("host ", refused[i]), -EPERM);
    }
    assert_int_equal(check("Host", NULL), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_headers_of_browsers),
        cmocka_unit_test(test_names_of_hosts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
