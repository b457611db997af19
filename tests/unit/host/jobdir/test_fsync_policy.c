/* host/jobdir/fsync_policy.h: which file systems sync a new file's path with it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <linux/magic.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "host/jobdir/fsync_policy.h"
#include "lib/host.h"

/* The ext4 driver lists its file systems in /sys/fs/ext4, by the name of the block device. */
static bool has_ext4_driver(int fd)
{
    struct stat st;
    assert_int_equal(fstat(fd, &st), 0);
    auto_free char *link = text_fmt("/sys/dev/block/%u:%u", major(st.st_dev), minor(st.st_dev));
    auto_free char *device = realpath(link, NULL);
    auto_free char *entry = device ? text_fmt("/sys/fs/ext4%s", strrchr(device, '/')) : NULL;
    return entry && access(entry, F_OK) == 0;
}

static void the_policy_follows_the_files_file_system(void **state)
{
    (void)state;
    char path[] = "/tmp/test-mount-XXXXXX";
    auto_close int fd = mkstemp(path);
    struct statfs fs;
    assert_true(fd >= 0);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(fstatfs(fd, &fs), 0);
    if (has_ext4_driver(fd)) {
        uint32_t flags = 0; /* qemu-user does not pass this request on */
        host_require(ioctl(fd, _IOW('f', 41, uint32_t), &flags) == 0, "EXT4_IOC_GETSTATE");
        assert_true(fsync_covers_parent_dirs(fd));
    } else if (fs.f_type != EXT4_SUPER_MAGIC) {
        assert_int_equal(fsync_covers_parent_dirs(fd), fs.f_type == XFS_SUPER_MAGIC);
    }
}

static void other_file_systems_need_their_directories_synced(void **state)
{
    (void)state;
    auto_close int fd = open("/proc/self/stat", O_RDONLY | O_CLOEXEC);
    assert_true(fd >= 0);
    assert_false(fsync_covers_parent_dirs(fd));
    assert_false(fsync_covers_parent_dirs(-1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_policy_follows_the_files_file_system),
        cmocka_unit_test(other_file_systems_need_their_directories_synced),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
