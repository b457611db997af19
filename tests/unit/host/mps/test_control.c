#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/text.h"
#include "host/mps/control.h"
#include "lib/test_dir.h"

static char root[TEST_DIR_SIZE];
static char *program;
static struct err e;

static int make_dir(void **state)
{
    (void)state;
    test_dir_make(root);
    auto_free char *bin = text_fmt("%s/usr/bin", root);
    program = text_fmt("%s/" MPS_CONTROL_PROGRAM, bin);
    return file_mkdirs(bin, 0755, NULL);
}

static int remove_dir(void **state)
{
    (void)state;
    free(program);
    return file_remove_tree(AT_FDCWD, root, NULL);
}

/* A control program that answers by these branches of a shell `case`. */
static struct mps_control answering(const char *cases)
{
    auto_free char *script = text_fmt("#!/bin/sh\nread -r line\ncase $line in\n%s\nesac\n", cases);
    assert_int_equal(file_rewrite(program, script, strlen(script), 0755, NULL), 0);
    return (struct mps_control){ .program = program, .limit_us = CLOCK_MINUTE };
}

static void the_program_is_found_under_the_driver_root(void **state)
{
    (void)state;
    assert_null(mps_find_control(root));
    (void)answering("");
    auto_free char *found = mps_find_control(root);
    assert_string_equal(found, program);
}

static void a_setting_must_read_back(void **state)
{
    (void)state;
    struct mps_control c = answering("*percentage*) echo 100.0;; get*limit*) echo 1M;;");
    assert_int_equal(mps_set_defaults(&c, 100, 0, &e), 0);
    assert_int_equal(mps_set_defaults(&c, 25, 0, &e), -EPROTO);
    assert_string_equal(e.text, "cannot set 25% of the threads: the reply to "
                                "get_default_active_thread_percentage is \"100.0\"");
    assert_int_equal(mps_set_defaults(&c, 100, 1536, &e), -EPROTO);
    assert_non_null(strstr(e.text, "cannot set a memory limit of 1536 MiB"));
    assert_int_equal(mps_check_server_percentage(&c, 7, 25, &e), -EPROTO);
}

static void a_refusal_with_status_0_is_an_error(void **state)
{
    (void)state;
    struct mps_pids pids;
    struct mps_control c = answering("*) echo Insufficient privileges for UID 5;;");
    assert_int_equal(mps_start_server(&c, 6, &e), -EPROTO);
    assert_int_equal(mps_list_clients(&c, 7, &pids, &e), -EPROTO);
    assert_int_equal(mps_terminate_client(&c, 7, 8, &e), -EPROTO);
}

static void without_get_server_status_a_ready_server_has_a_percentage(void **state)
{
    (void)state;
    struct mps_control c = answering("get_server_status*) echo Unknown command;;"
                                     "*7) echo 100.0;; *9) echo Server 9 not found;;");
    assert_int_equal(mps_server_state(&c, 7, &e), MPS_SERVER_ACTIVE);
    assert_int_equal(mps_server_state(&c, 8, &e), MPS_SERVER_NOT_READY);
    assert_int_equal(mps_server_state(&c, 9, &e), MPS_SERVER_NOT_FOUND);
}

static void a_missing_daemon_differs_from_a_hung_one(void **state)
{
    (void)state;
    struct mps_control c = answering("get_server_list) exec sleep 600;; *) exit 1;;");
    struct mps_pids pids;
    assert_int_equal(mps_ping(&c, &e), -ECONNREFUSED);
    assert_int_equal(mps_quit(&c, 1, &e), 0);
    c.limit_us = CLOCK_SECOND / 20;
    assert_int_equal(mps_list_servers(&c, &pids, &e), -ETIMEDOUT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_program_is_found_under_the_driver_root, make_dir,
                                        remove_dir),
        cmocka_unit_test_setup_teardown(a_setting_must_read_back, make_dir, remove_dir),
        cmocka_unit_test_setup_teardown(a_refusal_with_status_0_is_an_error, make_dir, remove_dir),
        cmocka_unit_test_setup_teardown(without_get_server_status_a_ready_server_has_a_percentage,
                                        make_dir, remove_dir),
        cmocka_unit_test_setup_teardown(a_missing_daemon_differs_from_a_hung_one, make_dir,
                                        remove_dir),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
