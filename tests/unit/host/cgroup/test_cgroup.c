#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/text.h"
#include "host/cgroup/cgroup.h"

/* A directory simulates the host; the fake statfs derives file system types from the path. */
static char host_dir[64];
static const char *v2_mount; /* relative to host_dir, "" for itself; NULL: none */

static int make_host(void **state)
{
    (void)state;
    strcpy(host_dir, "/tmp/test-cgroup-XXXXXX");
    v2_mount = NULL;
    return mkdtemp(host_dir) ? 0 : -1;
}

static int remove_host(void **state)
{
    (void)state;
    return file_remove_tree(AT_FDCWD, host_dir, NULL);
}

static int fake_magic(const char *path, uint64_t *ret_magic)
{
    if (access(path, F_OK) < 0)
        return -errno;
    const char *below = path + strlen(host_dir);
    if (v2_mount && text_same(below, v2_mount))
        *ret_magic = CGROUP2_SUPER_MAGIC;
    else
        *ret_magic = below[0] ? CGROUP_SUPER_MAGIC : TMPFS_MAGIC;
    return 0;
}

static void mount_dir(const char *name)
{
    auto_free char *path = text_fmt("%s/%s", host_dir, name);
    assert_int_equal(mkdir(path, 0755), 0);
}

static void put(const char *path, const char *text)
{
    auto_free char *whole = text_fmt("%s/%s", host_dir, path);
    auto_close int fd = open(whole, O_WRONLY | O_CREAT | O_TRUNC, 0644);
    assert_true(fd >= 0);
    assert_int_equal(file_write_all(fd, text, strlen(text), NULL), 0);
}

static char *get(const char *path)
{
    auto_free char *whole = text_fmt("%s/%s", host_dir, path);
    char *text = NULL;
    return file_read(AT_FDCWD, whole, 4096, &text, NULL, NULL) < 0 ? NULL : text;
}

static bool exists(const char *path)
{
    auto_free char *whole = text_fmt("%s/%s", host_dir, path);
    return access(whole, F_OK) == 0;
}

static void unified_host_is_v2(void **state)
{
    (void)state;
    v2_mount = "";
    AUTO(cgroup_host) struct cgroup_host h = { 0 };
    cgroup_host_detect(host_dir, fake_magic, &h);
    assert_int_equal(h.kind, CGROUP_V2);
    assert_string_equal(h.mounts[CGROUP_UNIFIED], host_dir);
    assert_null(h.mounts[CGROUP_MEMORY]);
}

static void unified_with_v1_controllers_is_hybrid(void **state)
{
    (void)state;
    mount_dir("unified");
    mount_dir("memory");
    mount_dir("cpu,cpuacct");
    v2_mount = "/unified";
    AUTO(cgroup_host) struct cgroup_host h = { 0 };
    cgroup_host_detect(host_dir, fake_magic, &h);
    assert_int_equal(h.kind, CGROUP_HYBRID);
    assert_non_null(h.mounts[CGROUP_UNIFIED]);
    assert_non_null(h.mounts[CGROUP_MEMORY]);
    assert_non_null(strstr(h.mounts[CGROUP_CPU], "cpu,cpuacct"));
    assert_null(h.mounts[CGROUP_PIDS]);
}

static void controllers_alone_are_v1(void **state)
{
    (void)state;
    mount_dir("pids");
    AUTO(cgroup_host) struct cgroup_host h = { 0 };
    cgroup_host_detect(host_dir, fake_magic, &h);
    assert_int_equal(h.kind, CGROUP_V1);
    assert_null(h.mounts[CGROUP_UNIFIED]);
}

static void nothing_mounted_says_so(void **state)
{
    (void)state;
    AUTO(cgroup_host) struct cgroup_host h = { 0 };
    cgroup_host_detect(host_dir, fake_magic, &h);
    assert_int_equal(h.kind, CGROUP_NONE);
    assert_non_null(strstr(h.reason, host_dir));
    struct cgroup c = CGROUP_INIT;
    struct err e = ERR_INIT;
    assert_int_equal(cgroup_create(&h, "/divvy", "1.1", 1, &c, &e), -ENOTSUP);
    assert_string_equal(e.text, h.reason);
}

static void each_instance_has_its_own_root(void **state)
{
    (void)state;
    auto_free char *system = cgroup_root_for("/");
    auto_free char *mine = cgroup_root_for("/home/a/divvy");
    auto_free char *yours = cgroup_root_for("/home/b/divvy");
    assert_string_equal(system, "/divvy");
    assert_string_not_equal(mine, yours);
    assert_true(text_starts(mine, "/divvy-"));
}

static struct cgroup_host fake_hybrid(void)
{
    mount_dir("unified");
    mount_dir("memory");
    mount_dir("pids");
    v2_mount = "/unified";
    struct cgroup_host h;
    cgroup_host_detect(host_dir, fake_magic, &h);
    return h;
}

static void tree_has_a_cgroup_for_each_task(void **state)
{
    (void)state;
    AUTO(cgroup_host) struct cgroup_host h = fake_hybrid();
    AUTO(cgroup) struct cgroup c = CGROUP_INIT;
    AUTO(cgroup) struct cgroup again = CGROUP_INIT;
    assert_int_equal(cgroup_create(&h, "/divvy", "41.1", 2, &c, NULL), 0);
    assert_true(exists("unified/divvy/41.1/payload/task-0"));
    assert_true(exists("unified/divvy/41.1/payload/task-1"));
    assert_false(exists("memory/divvy")); /* not created without a limit */
    assert_int_equal(cgroup_create(&h, "/divvy", "41.1", 2, &again, NULL), 0);
    AUTO(cgroup) struct cgroup found = CGROUP_INIT;
    assert_int_equal(cgroup_open(&h, "/divvy", "41.1", &found, NULL), 0);
    assert_int_equal(found.tasks, 2);
    assert_int_equal(cgroup_remove(&found, NULL), 0);
    assert_false(exists("unified/divvy")); /* it was the last one there */
    assert_int_equal(cgroup_open(&h, "/divvy", "41.1", &again, NULL), -ENOENT);
    assert_int_equal(cgroup_remove(&found, NULL), 0);
}

static void roots_and_names_are_checked(void **state)
{
    (void)state;
    AUTO(cgroup_host) struct cgroup_host h = fake_hybrid();
    struct cgroup c = CGROUP_INIT;
    assert_int_equal(cgroup_create(&h, "divvy", "41.1", 1, &c, NULL), -EINVAL);
    assert_int_equal(cgroup_create(&h, "/divvy/../x", "41.1", 1, &c, NULL), -EINVAL);
    assert_int_equal(cgroup_create(&h, "/divvy", "../41.1", 1, &c, NULL), -EINVAL);
    assert_int_equal(cgroup_create(&h, "/divvy", "", 1, &c, NULL), -EINVAL);
}

static void only_accepted_limits_count_as_enforced(void **state)
{
    (void)state;
    AUTO(cgroup_host) struct cgroup_host h = fake_hybrid();
    AUTO(cgroup) struct cgroup c = CGROUP_INIT;
    assert_int_equal(cgroup_create(&h, "/divvy", "41.1", 1, &c, NULL), 0);
    struct cgroup_limits all = { .mem_bytes = 1 << 20, .cpu_milli = 500, .pids = 10, .cpus = "0" };
    /* Directories without control files simulate a kernel that lacks these controllers. */
    assert_int_equal(cgroup_limit(&c, 0, &all, NULL), 0);
    assert_true(exists("memory/divvy/41.1.task-0"));
    put("memory/divvy/41.1.task-0/memory.limit_in_bytes", "");
    assert_int_equal(cgroup_limit(&c, 0, &all, NULL), CGROUP_ENFORCES_MEMORY);
    auto_free char *limit = get("memory/divvy/41.1.task-0/memory.limit_in_bytes");
    assert_string_equal(limit, "1048576");
    struct cgroup_limits none = { .mem_bytes = 0 };
    assert_int_equal(cgroup_limit(&c, 0, &none, NULL), 0);
}

static void v1_limits_are_removed_with_the_tree(void **state)
{
    (void)state;
    AUTO(cgroup_host) struct cgroup_host h = fake_hybrid();
    AUTO(cgroup) struct cgroup c = CGROUP_INIT;
    AUTO(cgroup) struct cgroup found = CGROUP_INIT;
    struct cgroup_limits l = { .mem_bytes = 1 << 20 };
    assert_int_equal(cgroup_create(&h, "/divvy", "41.1", 2, &c, NULL), 0);
    assert_int_equal(cgroup_limit(&c, 1, &l, NULL), 0); /* makes the memory directory */
    assert_true(exists("memory/divvy/41.1.task-1"));
    assert_int_equal(cgroup_open(&h, "/divvy", "41.1", &found, NULL), 0);
    assert_int_equal(cgroup_remove(&found, NULL), 0);
    assert_false(exists("memory/divvy"));
    assert_false(exists("unified/divvy"));
}

static void the_cpu_period_matches_the_quota(void **state)
{
    (void)state;
    mount_dir("cpu");
    AUTO(cgroup_host) struct cgroup_host h = fake_hybrid();
    AUTO(cgroup) struct cgroup c = CGROUP_INIT;
    struct cgroup_limits l = { .cpu_milli = 1500 };
    assert_int_equal(cgroup_create(&h, "/divvy", "41.1", 1, &c, NULL), 0);
    assert_int_equal(cgroup_limit(&c, 0, &l, NULL), 0); /* makes the directory */
    put("cpu/divvy/41.1.task-0/cpu.cfs_quota_us", "");
    put("cpu/divvy/41.1.task-0/cpu.cfs_period_us", "50000");
    assert_int_equal(cgroup_limit(&c, 0, &l, NULL), CGROUP_ENFORCES_CPU);
    auto_free char *quota = get("cpu/divvy/41.1.task-0/cpu.cfs_quota_us");
    auto_free char *period = get("cpu/divvy/41.1.task-0/cpu.cfs_period_us");
    assert_string_equal(quota, "150000");
    assert_string_equal(period, "100000");
}

static void v2_limits_go_to_the_unified_files(void **state)
{
    (void)state;
    v2_mount = "";
    AUTO(cgroup_host) struct cgroup_host h = { 0 };
    cgroup_host_detect(host_dir, fake_magic, &h);
    AUTO(cgroup) struct cgroup c = CGROUP_INIT;
    assert_int_equal(cgroup_create(&h, "/a/divvy", "7.3", 1, &c, NULL), 0);
    static const char *const files[] = { "memory.max", "memory.oom.group", "cpu.max", "pids.max" };
    for (size_t i = 0; i < 4; i++) {
        auto_free char *path = text_fmt("a/divvy/7.3/payload/task-0/%s", files[i]);
        put(path, "");
    }
    struct cgroup_limits l = { .mem_bytes = 4096, .cpu_milli = 2500, .pids = 9, .cpus = "0" };
    assert_int_equal(cgroup_limit(&c, 0, &l, NULL),
                     CGROUP_ENFORCES_MEMORY | CGROUP_ENFORCES_CPU | CGROUP_ENFORCES_PIDS);
    auto_free char *cpu = get("a/divvy/7.3/payload/task-0/cpu.max");
    auto_free char *group = get("a/divvy/7.3/payload/task-0/memory.oom.group");
    assert_string_equal(cpu, "250000 100000");
    assert_string_equal(group, "1");
}

static void expect(const char *path, const char *text)
{
    auto_free char *found = get(path);
    assert_string_equal(found, text);
}

static void v2_weights_count_between_jobs_and_between_tasks(void **state)
{
    (void)state;
    v2_mount = "";
    AUTO(cgroup_host) struct cgroup_host h = { 0 };
    cgroup_host_detect(host_dir, fake_magic, &h);
    static const char *const roots[] = { "/divvy", "self:/job.service" };
    static const char *const dirs[] = { "divvy/7.3", "job.service" };
    for (size_t i = 0; i < 2; i++) {
        AUTO(cgroup) struct cgroup c = CGROUP_INIT;
        auto_free char *job = text_fmt("%s/cpu.weight", dirs[i]);
        auto_free char *first = text_fmt("%s/payload/task-0/cpu.weight", dirs[i]);
        auto_free char *second = text_fmt("%s/payload/task-1/cpu.weight", dirs[i]);
        auto_free char *supervisor = text_fmt("%s/%s/supervisor", host_dir, dirs[i]);
        auto_free char *procs = text_fmt("%s/supervisor/cgroup.procs", dirs[i]);
        if (i == 1) {
            assert_int_equal(file_mkdirs(supervisor, 0755, NULL), 0);
            put(procs, "");
        }
        assert_int_equal(cgroup_create(&h, roots[i], "7.3", 2, &c, NULL), 0);
        put(first, "");
        put(second, "");
        assert_false(cgroup_set_cpu_weights(&c, (uint32_t[]){ 10, 1000 }));
        expect(first, "1"); /* the kernel's minimum */
        put(job, "");
        assert_true(cgroup_set_cpu_weights(&c, (uint32_t[]){ 2000, 6000 }));
        expect(first, "50");
        expect(second, "150");
        expect(job, "200");
        assert_true(cgroup_set_cpu_weights(&c, (uint32_t[]){ 300000, 300000 }));
        expect(job, "10000"); /* and its maximum */
    }
}

static void v2_throttling_is_known_only_under_a_quota(void **state)
{
    (void)state;
    v2_mount = "";
    AUTO(cgroup_host) struct cgroup_host h = { 0 };
    AUTO(cgroup) struct cgroup c = CGROUP_INIT;
    struct cgroup_usage u;
    cgroup_host_detect(host_dir, fake_magic, &h);
    assert_int_equal(cgroup_create(&h, "/divvy", "7.3", 1, &c, NULL), 0);
    put("divvy/7.3/payload/task-0/cpu.stat",
        "nr_periods 40\nnr_throttled 25\nthrottled_usec 90000000\n");
    put("divvy/7.3/payload/task-0/cpu.max", "max 100000\n");
    cgroup_usage(&c, 0, &u);
    assert_false(u.cpu_quota);
    put("divvy/7.3/payload/task-0/cpu.max", "50000 100000\n");
    cgroup_usage(&c, 0, &u);
    assert_true(u.cpu_quota);
    assert_int_equal(u.cpu_throttled_us, 2500000);
}

/* The layout of a Docker job, which divvyd opens without knowing that. */
static void a_nested_v1_tree_has_weights_and_throttling(void **state)
{
    (void)state;
    mount_dir("cpu");
    AUTO(cgroup_host) struct cgroup_host h = fake_hybrid();
    AUTO(cgroup) struct cgroup c = CGROUP_INIT;
    AUTO(cgroup) struct cgroup opened = CGROUP_INIT;
    struct cgroup_usage u;
    assert_int_equal(cgroup_create(&h, "/divvy", "41.1", 1, &c, NULL), 0);
    c.alike = true;
    assert_false(cgroup_set_cpu_weights(&c, (uint32_t[]){ 2000 })); /* makes the directory */
    put("cpu/divvy/41.1/cpu.shares", "");
    put("cpu/divvy/41.1/payload/task-0/cpu.shares", "");
    assert_true(cgroup_set_cpu_weights(&c, (uint32_t[]){ 2000 }));
    expect("cpu/divvy/41.1/cpu.shares", "512");
    put("cpu/divvy/41.1/payload/task-0/cpu.cfs_quota_us", "200000\n");
    put("cpu/divvy/41.1/payload/task-0/cpu.stat", "nr_periods 9\nnr_throttled 3\n");
    assert_int_equal(cgroup_open(&h, "/divvy", "41.1", &opened, NULL), 0);
    cgroup_usage(&opened, 0, &u);
    assert_int_equal(u.cpu_throttled_us, 300000);
}

static void a_root_that_is_held_stays_in_each_hierarchy(void **state)
{
    (void)state;
    AUTO(cgroup_host) struct cgroup_host h = fake_hybrid();
    cgroup_root_hold(&h, "/divvy");
    AUTO(cgroup) struct cgroup c = CGROUP_INIT;
    assert_int_equal(cgroup_create(&h, "/divvy", "41.1", 1, &c, NULL), 0);
    struct cgroup_limits l = { .mem_bytes = 1 << 20 };
    assert_int_equal(cgroup_limit(&c, 0, &l, NULL), 0); /* makes the memory directory */
    assert_int_equal(cgroup_remove(&c, NULL), 0);
    assert_false(exists("memory/divvy/41.1.task-0"));
    assert_true(exists("memory/divvy/held"));
    assert_true(exists("unified/divvy/held"));
    cgroup_root_release(&h, "/divvy");
    assert_false(exists("memory/divvy"));
    assert_false(exists("unified/divvy"));
}

static void usage_is_read_where_available(void **state)
{
    (void)state;
    AUTO(cgroup_host) struct cgroup_host h = fake_hybrid();
    AUTO(cgroup) struct cgroup c = CGROUP_INIT;
    struct cgroup_usage u;
    assert_int_equal(cgroup_create(&h, "/divvy", "41.1", 1, &c, NULL), 0);
    cgroup_usage(&c, 0, &u);
    assert_int_equal(u.cpu_us, 0);
    assert_int_equal(u.mem_peak_bytes, 0);
    put("unified/divvy/41.1/payload/task-0/cpu.stat", "usage_usec 1234\nuser_usec 1000\n");
    struct cgroup_limits l = { .mem_bytes = 1 << 20 };
    assert_int_equal(cgroup_limit(&c, 0, &l, NULL), 0); /* makes the memory directory */
    put("memory/divvy/41.1.task-0/memory.max_usage_in_bytes", "777\n");
    put("memory/divvy/41.1.task-0/memory.oom_control",
        "oom_kill_disable 0\nunder_oom 0\noom_kill 2\n");
    cgroup_usage(&c, 0, &u);
    assert_int_equal(u.cpu_us, 1234);
    assert_int_equal(u.mem_peak_bytes, 777);
    assert_int_equal(u.oom_kills, 2);
}

static void a_tree_can_have_the_same_name_everywhere(void **state)
{
    (void)state;
    AUTO(cgroup_host) struct cgroup_host h = fake_hybrid();
    AUTO(cgroup) struct cgroup c = CGROUP_INIT;
    struct cgroup_usage u;
    assert_int_equal(cgroup_create(&h, "/divvy", "41.1", 1, &c, NULL), 0);
    c.alike = true;
    auto_free char *name = cgroup_task_name(&h, &c, 0);
    assert_string_equal(name, "/divvy/41.1/payload/task-0");
    struct cgroup_limits l = { .mem_bytes = 1 << 20 };
    assert_int_equal(cgroup_limit(&c, 0, &l, NULL), 0);
    mount_dir("memory/divvy/41.1/payload/task-0/c1");
    put("memory/divvy/41.1/payload/task-0/c1/memory.oom_control", "under_oom 0\noom_kill 3\n");
    cgroup_usage(&c, 0, &u);
    assert_int_equal(u.oom_kills, 3);
}

static void copies_in_other_hierarchies_are_removed(void **state)
{
    (void)state;
    mount_dir("freezer");
    mount_dir("freezer/divvy");
    mount_dir("freezer/divvy/41.1");
    mount_dir("freezer/divvy/41.1/payload");
    mount_dir("freezer/divvy/41.1/payload/task-0");
    AUTO(cgroup_host) struct cgroup_host h = fake_hybrid();
    AUTO(cgroup) struct cgroup c = CGROUP_INIT;
    assert_int_equal(cgroup_create(&h, "/divvy", "41.1", 1, &c, NULL), 0);
    cgroup_remove_others(&h, &c);
    assert_false(exists("freezer/divvy"));
    assert_true(exists("unified/divvy/41.1/payload/task-0"));
}

#define WITH_HOST(f) cmocka_unit_test_setup_teardown(f, make_host, remove_host)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_HOST(unified_host_is_v2),
        WITH_HOST(unified_with_v1_controllers_is_hybrid),
        WITH_HOST(controllers_alone_are_v1),
        WITH_HOST(nothing_mounted_says_so),
        WITH_HOST(each_instance_has_its_own_root),
        WITH_HOST(tree_has_a_cgroup_for_each_task),
        WITH_HOST(roots_and_names_are_checked),
        WITH_HOST(only_accepted_limits_count_as_enforced),
        WITH_HOST(v1_limits_are_removed_with_the_tree),
        WITH_HOST(the_cpu_period_matches_the_quota),
        WITH_HOST(v2_limits_go_to_the_unified_files),
        WITH_HOST(v2_weights_count_between_jobs_and_between_tasks),
        WITH_HOST(v2_throttling_is_known_only_under_a_quota),
        WITH_HOST(a_nested_v1_tree_has_weights_and_throttling),
        WITH_HOST(a_root_that_is_held_stays_in_each_hierarchy),
        WITH_HOST(usage_is_read_where_available),
        WITH_HOST(a_tree_can_have_the_same_name_everywhere),
        WITH_HOST(copies_in_other_hierarchies_are_removed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
