#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "host/checkpoint/mappings.h"

#define LINE(permissions, inode, path)                                                             \
    "7f0000000000-7f0000001000 " permissions " 00000000 00:1a " inode "       " path "\n"
#define ANONYMOUS "7f0000002000-7f0000003000 rw-p 00000000 00:00 0 \n"

static void libcuda_is_found_among_its_namesakes(void **)
{
    auto_free char *path = mappings_find_libcuda(
        ANONYMOUS LINE("r-xp", "1", "/opt/libcudart.so.12") LINE("r-xp", "2", "/libcuda.so.d/a.so")
            LINE("r-xp", "3", "/my libs/libcuda.so.580.95.05"));
    assert_string_equal(path, "/my libs/libcuda.so.580.95.05");
}

static void a_missing_or_replaced_libcuda_is_not_found(void **)
{
    assert_null(mappings_find_libcuda(""));
    assert_null(mappings_find_libcuda("cut off\n" ANONYMOUS));
    assert_null(mappings_find_libcuda(LINE("r-xp", "3", "/lib/libcuda.so.580.95.05 (deleted)")));
}

static bool shares_with_its_twin(const char *maps)
{
    return mappings_may_share_gpu_memory(maps, maps);
}

static void common_shared_memory_may_hold_a_handle(void **)
{
    assert_true(shares_with_its_twin(ANONYMOUS LINE("rw-s", "7", "/dev/shm/cuda.shm.0.1a.1")));
    assert_true(shares_with_its_twin(LINE("rw-s", "7", "/dev/shm/torch_12_34 (deleted)")));
    assert_true(shares_with_its_twin(LINE("rw-s", "7", "/memfd:nccl (deleted)")));
}

static void other_common_mappings_hold_none(void **)
{
    assert_false(shares_with_its_twin(ANONYMOUS));
    assert_false(shares_with_its_twin(LINE("rw-s", "7", "/dev/shm/sem.mp-abc (deleted)")));
    assert_false(shares_with_its_twin(LINE("r--s", "7", "/dev/shm/data/train.bin")));
    assert_false(shares_with_its_twin(LINE("rw-p", "7", "/dev/shm/weights")));
    assert_false(shares_with_its_twin(LINE("rw-s", "7", "/dev/nvidiactl")));
}

static void objects_are_told_apart_by_their_inode(void **)
{
    const char *maps = LINE("rw-s", "7", "/memfd:pool (deleted)");
    assert_false(mappings_may_share_gpu_memory(maps, LINE("rw-s", "71", "/memfd:pool (deleted)")));
    assert_false(mappings_may_share_gpu_memory(maps, ""));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(libcuda_is_found_among_its_namesakes),
        cmocka_unit_test(a_missing_or_replaced_libcuda_is_not_found),
        cmocka_unit_test(common_shared_memory_may_hold_a_handle),
        cmocka_unit_test(other_common_mappings_hold_none),
        cmocka_unit_test(objects_are_told_apart_by_their_inode),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
