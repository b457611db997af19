#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>

#include "base/cleanup.h"
#include "core/job/job_json.h"
#include "core/proto/job_change.h"

#define GIB (UINT64_C(1) << 30)

static const char job[] =
    "{\"argv\": [\"true\"], \"cwd\": \"/\", \"name\": \"x\", \"mps\": true, \"no_shim\": true, "
    "\"gpu_mem_max_bytes\": 8589934592, "
    "\"request\": {\"kind\": \"need\", \"mem_bytes\": 4294967296}}";

static int change(const char *text, struct request *ret)
{
    auto_json json_t *before = json_loads(job, 0, NULL);
    auto_json json_t *j = json_loads(text, 0, NULL);
    AUTO(job_spec) struct job_spec spec = { .name = NULL };
    AUTO(job_spec) struct job_spec after = { .name = NULL };
    struct err e = ERR_INIT;
    if (job_spec_from_json(before, &spec, &e) < 0)
        fail_msg("%s", e.text);
    int r = job_change_apply(&spec, j, &after, &e);
    *ret = after.request;
    return r;
}

static void share_options_stay_while_they_apply(void **state)
{
    (void)state;
    struct request r;
    assert_int_equal(change("{\"nice\": 1}", &r), 0);
    assert_true(r.mps && r.no_shim && r.mem_max_bytes == 8 * GIB);
    assert_int_equal(change("{\"request\": {\"kind\": \"need\", \"mem_bytes\": 6442450944}}", &r),
                     0);
    assert_true(r.mps && r.no_shim && r.mem_max_bytes == 8 * GIB && r.mem_bytes == 6 * GIB);
    assert_int_equal(change("{\"request\": {\"kind\": \"need\", \"mem_bytes\": 9663676416}}", &r),
                     0);
    assert_true(r.mps && r.no_shim && !r.mem_max_bytes);
    assert_int_equal(change("{\"request\": {\"kind\": \"cards\"}}", &r), 0);
    assert_true(!r.mps && r.no_shim && !r.mem_max_bytes);
}

static void explicit_share_options_are_validated(void **state)
{
    (void)state;
    struct request r;
    assert_int_equal(change("{\"mps\": null, \"no_shim\": false}", &r), 0);
    assert_true(!r.mps && !r.no_shim && r.mem_max_bytes == 8 * GIB);
    assert_int_equal(change("{\"request\": {\"kind\": \"cards\"}, \"mps\": true}", &r), -EINVAL);
    assert_int_equal(change("{\"gpu_mem_max_bytes\": 1073741824}", &r), -ERANGE);
}

static uint32_t srun_tasks_with_a_third_slice(uint32_t srun_tasks)
{
    auto_json json_t *before = json_loads(job, 0, NULL);
    auto_json json_t *j =
        json_pack("{s{ss ss si}}", "request", "kind", "slices", "profile", "1g.10gb", "count", 3);
    AUTO(job_spec) struct job_spec spec = { .name = NULL };
    AUTO(job_spec) struct job_spec after = { .name = NULL };
    assert_int_equal(job_spec_from_json(before, &spec, NULL), 0);
    spec.request = (struct request){ .kind = REQUEST_SLICES, .count = 2, .profile = "1g.10gb" };
    spec.srun_tasks = srun_tasks;
    assert_int_equal(job_change_apply(&spec, j, &after, NULL), 0);
    return after.srun_tasks;
}

static void one_srun_task_per_slice_follows_the_request(void **state)
{
    (void)state;
    assert_int_equal(srun_tasks_with_a_third_slice(2), 3);
    assert_int_equal(srun_tasks_with_a_third_slice(4), 4);
    assert_int_equal(srun_tasks_with_a_third_slice(0), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(share_options_stay_while_they_apply),
        cmocka_unit_test(explicit_share_options_are_validated),
        cmocka_unit_test(one_srun_task_per_slice_follows_the_request),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
