/* /etc is on the root file system of most hosts, and /proc never is. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/syscall.h>

#include "base/cleanup.h"
#include "base/location/local_path.h"

/* False on an old kernel, and for a mount point of any mount namespace. */
static bool kernel_finds_at_once(const char *path)
{
    struct open_how how = { .flags = O_PATH, .resolve = RESOLVE_CACHED | RESOLVE_NO_XDEV };
    auto_close int found = (int)syscall(SYS_openat2, AT_FDCWD, path, &how, sizeof how);
    return found >= 0;
}

static void an_entry_is_found_at_every_level(void **)
{
    assert_false(local_path_lacks_upward("/etc", "passwd"));
    assert_false(local_path_lacks_upward("/etc", "usr"));
    assert_false(local_path_lacks_upward("/", "usr"));
}

static void only_the_root_file_system_is_known_to_lack_it(void **)
{
    assert_int_equal(local_path_lacks_upward("/", "no such entry"), kernel_finds_at_once("/"));
    assert_int_equal(local_path_lacks_upward("/etc", "no such entry"),
                     kernel_finds_at_once("/etc"));
    assert_false(local_path_lacks_upward("/proc/sys", "no such entry"));
    assert_false(local_path_lacks_upward("/etc/no such directory", "no such entry"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_entry_is_found_at_every_level),
        cmocka_unit_test(only_the_root_file_system_is_known_to_lack_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
