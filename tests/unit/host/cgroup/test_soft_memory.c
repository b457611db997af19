/* Soft RAM limits, on a directory that mocks the cgroups and /proc. Sizes are in GiB. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/text.h"
#include "host/cgroup/soft_memory.h"
#include "lib/test_dir.h"

#define GIB (UINT64_C(1) << 30)

static char root[TEST_DIR_SIZE];

static int begin(void **state)
{
    (void)state;
    test_dir_make(root);
    return chdir(root);
}

static int finish(void **state)
{
    (void)state;
    return file_remove_tree(AT_FDCWD, root, NULL);
}

static void put(const char *dir, const char *name, char *take_text)
{
    auto_free char *text = take_text;
    auto_free char *path = text_fmt("%s/%s", dir, name);
    assert_int_equal(file_mkdirs(dir, 0700, NULL), 0);
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    assert_true(fputs(text, f) >= 0);
    assert_int_equal(fclose(f), 0);
}

static void use(unsigned task, long long anonymous, long long shared, long long cache)
{
    auto_free char *dir = text_fmt("payload/task-%u", task);
    put(dir, "memory.stat",
        text_fmt("inactive_anon 1\nanon_thp 0\nanon %lld\nfile %lld\nshmem %lld\n", anonymous << 30,
                 (cache + shared) << 30, shared << 30));
}

/* For task 0, with a limit of 10 on a host of 1000, of which jobs may have 500. */
static bool must_stop(unsigned tasks, uint64_t job, long long available)
{
    struct cgroup c = { .kind = CGROUP_V2, .paths[CGROUP_UNIFIED] = root, .tasks = tasks };
    struct soft_memory m = { .limit_bytes = 10 * GIB,
                             .max_bytes = 500 * GIB,
                             .job_bytes = job * GIB };
    put("proc", "meminfo",
        text_fmt("MemTotal: %d kB\nMemAvailable: %lld kB\n", 1000 << 20, available << 20));
    return soft_memory_check(&m, &c, 0, root);
}

static void the_task_furthest_beyond_its_limit_yields_first(void **state)
{
    (void)state;
    use(0, 500, 0, 0);
    assert_false(must_stop(1, 10, 60));
    assert_true(must_stop(1, 10, 40));
    use(0, 6, 6, 0);
    assert_false(must_stop(1, 10, 40));
    assert_true(must_stop(1, 10, 20));
}

static void the_page_cache_does_not_count(void **state)
{
    (void)state;
    use(0, 10, 0, 500);
    assert_false(must_stop(1, 10, 0));
}

static void a_job_within_its_reservation_is_safe(void **state)
{
    (void)state;
    use(0, 100, 0, 0);
    assert_false(must_stop(1, 100, 0));
    assert_true(must_stop(1, 99, 0));
}

static void tasks_share_the_ram_of_their_job(void **state)
{
    (void)state;
    use(0, 15, 0, 0);
    use(1, 5, 0, 0);
    assert_false(must_stop(2, 20, 0));
    use(1, 6, 0, 0);
    assert_true(must_stop(2, 20, 0));
    use(0, 10, 0, 0);
    use(1, 50, 0, 0);
    assert_false(must_stop(2, 20, 0));
}

static void both_layouts_of_v1_are_read(void **state)
{
    (void)state;
    static const char stat[] = "rss 1\nshmem 1\ntotal_cache 900\ntotal_rss_huge 7\ntotal_rss 20\n"
                               "total_shmem 3\n";
    char name[] = "7.1";
    struct cgroup c = { .kind = CGROUP_HYBRID,
                        .paths = { [CGROUP_UNIFIED] = root, [CGROUP_MEMORY] = name },
                        .tasks = 3 };
    put("7.1.task-0", "memory.stat", text_dup(stat));
    put("7.1/payload/task-1", "memory.stat", text_dup(stat));
    assert_int_equal(soft_memory_used_bytes(&c), 46);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, finish)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_task_furthest_beyond_its_limit_yields_first),
        TEST(the_page_cache_does_not_count),
        TEST(a_job_within_its_reservation_is_safe),
        TEST(tasks_share_the_ram_of_their_job),
        TEST(both_layouts_of_v1_are_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
