/*
 * cmd/divvy/verify/verify_checks.h: each guarantee is broken by one report and proved by another.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "cmd/divvy/verify/verify_checks.h"
#include "base/parse/json_fields.h"

#define GOOD                                                                                       \
    "'devices': [{'name': 'A100', 'uuid': 'MIG-1'}], 'taken_bytes': 10000, 'refused': true, "
#define NODES                                                                                      \
    "'nodes': [{'path': '/dev/nvidia0', 'error': null}, {'path': '/dev/nvidia1', 'error': "        \
    "'EPERM'}]"

static struct verify_finding all[VERIFY_CHECK_COUNT];

static int forget(void **state)
{
    (void)state;
    for (int i = 0; i < VERIFY_CHECK_COUNT; i++)
        verify_finding_done(&all[i]);
    return 0;
}

/* A job on gpu0/1g.10gb@0 with 10 KiB, which may open its GPU's device node. */
static void judge_as(const char *report, const char *isolation)
{
    struct grant_node own = { .path = "/dev/nvidia0" };
    struct grant nodes = { .nodes = &own, .count = 1 };
    struct verify_allocation g = { .address = "gpu0/1g.10gb@0",
                                   .uuid = "MIG-1",
                                   .gpu_uuid = "GPU-1",
                                   .mem_bytes = 10240,
                                   .isolation = isolation,
                                   .isolation_why = "divvy.yaml says so",
                                   .nodes = &nodes };
    auto_free char *json = text_dup(report);
    for (char *p = json; *p; p++)
        *p = *p == '\'' ? '"' : *p;
    auto_json json_t *j = NULL;
    assert_int_equal(json_parse(json, strlen(json), "report", &j, NULL), 0);
    verify_check_report(&g, j, all);
}

static void judge(const char *report)
{
    judge_as(report, "bpf");
}

static void assert_only(enum verify_check broken, const char *text)
{
    AUTO(text) struct text t = TEXT_INIT;
    for (int i = VERIFY_VISIBLE_DEVICES; i <= VERIFY_ISOLATION; i++)
        assert_int_equal(all[i].result, i == (int)broken ? VERIFY_BROKEN : VERIFY_PROVED);
    verify_finding_add_text(&t, &all[broken]);
    assert_string_equal(t.buf, text);
}

static void a_good_report_proves_all(void **state)
{
    (void)state;
    AUTO(text) struct text t = TEXT_INIT;
    judge("{" GOOD NODES "}");
    judge("{" GOOD NODES "}"); /* a repeated allocation is listed once */
    for (int i = VERIFY_VISIBLE_DEVICES; i <= VERIFY_ISOLATION; i++)
        assert_int_equal(all[i].result, VERIFY_PROVED);
    verify_finding_add_text(&t, &all[VERIFY_VISIBLE_DEVICES]);
    assert_string_equal(t.buf, "gpu0/1g.10gb@0");
}

static void a_share_is_judged_by_its_enforcement(void **state)
{
    const struct {
        bool enforced, refused;
        json_int_t taken_mib;
        enum verify_result result;
    } cases[] = {
        { true, true, 1600, VERIFY_PROVED },
        { true, false, 3072, VERIFY_BROKEN },
        { true, false, 256, VERIFY_NOT_PROVED },
        { false, true, 1600, VERIFY_NOT_PROVED },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        auto_json json_t *report =
            json_pack("{s:[], s:[], s:b, s:I}", "devices", "nodes", "refused", cases[i].refused,
                      "taken_bytes", cases[i].taken_mib << 20);
        forget(state);
        verify_check_share(1, cases[i].enforced, report, &all[VERIFY_MEMORY_LIMIT]);
        assert_int_equal(all[VERIFY_MEMORY_LIMIT].result, cases[i].result);
    }
    judge("{" GOOD NODES "}"); /* another GPU does not outweigh an unenforced one */
    assert_int_equal(all[VERIFY_MEMORY_LIMIT].result, VERIFY_NOT_PROVED);
}

static void a_visible_neighbor_breaks_only_the_visibility_check(void **state)
{
    (void)state;
    judge("{'devices': [{'name': 'A100', 'uuid': 'MIG-1'}, {'name': 'A100', 'uuid': 'MIG-2'}], "
          "'taken_bytes': 10000, 'refused': true, " NODES "}");
    assert_only(VERIFY_VISIBLE_DEVICES, "a job on gpu0/1g.10gb@0 sees A100 MIG-2, too");
}

static void half_of_the_memory_breaks_memory_alone(void **state)
{
    (void)state;
    judge("{'devices': [{'uuid': 'MIG-1'}], 'taken_bytes': 5120, 'refused': true, " NODES "}");
    assert_only(VERIFY_MEMORY, "a job on gpu0/1g.10gb@0 gets 5 KiB of 10 KiB");
}

static void memory_of_others_breaks_the_limit_alone(void **state)
{
    (void)state;
    judge("{'devices': [{'uuid': 'MIG-1'}], 'taken_bytes': 12288, 'refused': false, " NODES "}");
    assert_only(VERIFY_MEMORY_LIMIT, "a job on gpu0/1g.10gb@0 gets 12 KiB, which has 10 KiB");
}

static void an_open_neighbour_breaks_isolation_alone(void **state)
{
    (void)state;
    judge("{" GOOD "'nodes': [{'path': '/dev/nvidia0', 'error': null}, {'path': '/dev/nvidia1', "
          "'error': null}]}");
    assert_only(VERIFY_ISOLATION, "a job on gpu0/1g.10gb@0 can open /dev/nvidia1");
}

static void without_a_neighbour_or_a_device_filter_nothing_is_proved_of_it(void **state)
{
    (void)state;
    AUTO(text) struct text t = TEXT_INIT;
    judge("{" GOOD "'nodes': [{'path': '/dev/nvidia0', 'error': null}, {'path': "
          "'/dev/nvidia-caps/nvidia-cap1', 'error': 'EACCES'}]}");
    assert_int_equal(all[VERIFY_ISOLATION].result, VERIFY_NOT_PROVED);
    judge_as("{" GOOD "'nodes': [{'path': '/dev/nvidia1', 'error': null}]}", "none");
    assert_int_equal(all[VERIFY_ISOLATION].result, VERIFY_NOT_PROVED);
    verify_finding_add_text(&t, &all[VERIFY_ISOLATION]);
    assert_string_equal(t.buf, "there is no other GPU beside gpu0/1g.10gb@0; jobs here are not "
                               "kept from other GPUs: divvy.yaml says so");
}

static void with_one_gpu_the_admin_nodes_prove_the_device_filter(void **state)
{
    (void)state;
    judge("{" GOOD "'nodes': [{'path': '/dev/nvidia0', 'error': null}, {'path': "
          "'/dev/nvidia-caps/nvidia-cap2', 'error': 'EPERM'}]}");
    assert_int_equal(all[VERIFY_ISOLATION].result, VERIFY_PROVED);
}

static void without_cuda_only_the_nodes_are_judged(void **state)
{
    (void)state;
    judge("{'devices': [], 'library': false, 'trouble': 'no such file', " NODES "}");
    for (int i = VERIFY_VISIBLE_DEVICES; i <= VERIFY_MEMORY_LIMIT; i++)
        assert_int_equal(all[i].result, VERIFY_NOT_PROVED);
    assert_int_equal(all[VERIFY_ISOLATION].result, VERIFY_PROVED);
}

static void a_job_that_sees_nothing_was_given_nothing(void **state)
{
    (void)state;
    judge("{'devices': [], 'trouble': 'CUDA error 100', " NODES "}");
    assert_int_equal(all[VERIFY_VISIBLE_DEVICES].result, VERIFY_BROKEN);
    assert_int_equal(all[VERIFY_MEMORY].result, VERIFY_NOT_PROVED);
}

static void an_old_driver_names_the_gpu_of_a_slice(void **state)
{
    (void)state;
    judge("{'devices': [{'uuid': 'GPU-1'}], 'names_slices': false, 'taken_bytes': 10000, "
          "'refused': true, " NODES "}");
    assert_int_equal(all[VERIFY_VISIBLE_DEVICES].result, VERIFY_PROVED);
}

static void an_invalid_report_proves_nothing(void **state)
{
    (void)state;
    judge("{'devices': 7}");
    for (int i = VERIFY_VISIBLE_DEVICES; i <= VERIFY_ISOLATION; i++)
        assert_int_equal(all[i].result, VERIFY_NOT_PROVED);
}

static void the_next_job_has_to_wait_for_the_gpu(void **state)
{
    (void)state;
    struct verify_finding *f = &all[VERIFY_EXCLUSIVE];
    verify_check_exclusive(
        &(struct verify_competing_job){ .held = "gpu0", .code = "limit", .reason = "2 jobs" }, f);
    assert_int_equal(f->result, VERIFY_NOT_PROVED);
    verify_check_exclusive(&(struct verify_competing_job){ .held = "gpu0", .got = "gpu1" }, f);
    assert_int_equal(f->result, VERIFY_NOT_PROVED);
    verify_check_exclusive(&(struct verify_competing_job){ .held = "gpu0", .code = "reserved" }, f);
    assert_int_equal(f->result, VERIFY_PROVED);
    verify_check_exclusive(
        &(struct verify_competing_job){ .held = "gpu0", .got = "gpu0", .same = true }, f);
    assert_int_equal(f->result, VERIFY_BROKEN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_share_is_judged_by_its_enforcement, forget),
        cmocka_unit_test_teardown(a_good_report_proves_all, forget),
        cmocka_unit_test_teardown(a_visible_neighbor_breaks_only_the_visibility_check, forget),
        cmocka_unit_test_teardown(half_of_the_memory_breaks_memory_alone, forget),
        cmocka_unit_test_teardown(memory_of_others_breaks_the_limit_alone, forget),
        cmocka_unit_test_teardown(an_open_neighbour_breaks_isolation_alone, forget),
        cmocka_unit_test_teardown(without_a_neighbour_or_a_device_filter_nothing_is_proved_of_it,
                                  forget),
        cmocka_unit_test_teardown(with_one_gpu_the_admin_nodes_prove_the_device_filter, forget),
        cmocka_unit_test_teardown(without_cuda_only_the_nodes_are_judged, forget),
        cmocka_unit_test_teardown(a_job_that_sees_nothing_was_given_nothing, forget),
        cmocka_unit_test_teardown(an_old_driver_names_the_gpu_of_a_slice, forget),
        cmocka_unit_test_teardown(an_invalid_report_proves_nothing, forget),
        cmocka_unit_test_teardown(the_next_job_has_to_wait_for_the_gpu, forget),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
