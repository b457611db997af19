/* Tests of nss_lookup.h against this host's directory, which has root but not UID 4294967290. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "daemon/users/nss_lookup.h"

static void users_and_groups(void **state)
{
    (void)state;
    struct nss_lookup root = { .kind = LOOKUP_USER, .number = 0 };
    struct nss_lookup nobody = { .kind = LOOKUP_USER, .number = 4294967290U };
    struct nss_lookup group = { .kind = LOOKUP_GROUP, .number = 5, .name = "root" };
    struct nss_lookup none = { .kind = LOOKUP_GROUP, .name = "no such group, ever" };
    nss_lookup_run(&root);
    nss_lookup_run(&nobody);
    nss_lookup_run(&group);
    nss_lookup_run(&none);
    assert_int_equal(root.answer, LOOKUP_FOUND);
    assert_string_equal(root.name, "root");
    assert_int_equal(nobody.answer, LOOKUP_NONE);
    assert_int_equal(group.answer, LOOKUP_FOUND);
    assert_int_equal(group.number, 0);
    assert_int_equal(none.answer, LOOKUP_NONE);
    nss_lookup_run(&root); /* still works after failed lookups */
    assert_int_equal(root.answer, LOOKUP_FOUND);
}

static void a_child_answers_until_its_parent_hangs_up(void **state)
{
    (void)state;
    int pair[2], status = -1;
    assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, pair), 0);
    pid_t pid = fork();
    if (pid == 0) {
        (void)close(pair[0]);
        _exit(nss_lookup_child_main(pair[1]));
    }
    (void)close(pair[1]);
    for (int i = 0; i < 3; i++) {
        struct nss_lookup l = { .kind = LOOKUP_GROUP, .name = "root" };
        assert_int_equal(send(pair[0], &l, sizeof l, 0), sizeof l);
        assert_int_equal(recv(pair[0], &l, sizeof l, 0), sizeof l);
        assert_int_equal(l.answer, LOOKUP_FOUND);
    }
    (void)close(pair[0]);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(users_and_groups),
        cmocka_unit_test(a_child_answers_until_its_parent_hangs_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
