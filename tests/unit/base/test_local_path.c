/* /etc is on the root file system of most hosts, and /proc never is. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "base/cleanup.h"
#include "base/location/local_path.h"

static bool kernel_has_cached_lookups(void)
{
    struct open_how how = { .flags = O_PATH, .resolve = RESOLVE_CACHED };
    auto_close int root = (int)syscall(SYS_openat2, AT_FDCWD, "/", &how, sizeof how);
    return root >= 0;
}

static bool is_mount_point(const char *path)
{
    struct statx st;
    return statx(AT_FDCWD, path, 0, 0, &st) == 0 && (st.stx_attributes & STATX_ATTR_MOUNT_ROOT);
}

static void an_entry_is_found_at_every_level(void **)
{
    assert_false(local_path_lacks_upward("/etc", "passwd"));
    assert_false(local_path_lacks_upward("/etc", "usr"));
    assert_false(local_path_lacks_upward("/", "usr"));
}

static void only_the_root_file_system_is_known_to_lack_it(void **)
{
    bool is_known = kernel_has_cached_lookups();
    assert_int_equal(local_path_lacks_upward("/", "no such entry"), is_known);
    assert_int_equal(local_path_lacks_upward("/etc", "no such entry"),
                     is_known && !is_mount_point("/etc"));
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
