#include "cmd/endpoint/load_report.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/macros.h"

#define RUNNING "vllm:num_requests_running"
#define WAITING "vllm:num_requests_waiting"

static void assert_report(enum load_source source, const char *page, struct load_report expected)
{
    struct load_report report;
    assert_true(load_report_parse(source, page, &report));
    assert_int_equal(report.slots, expected.slots);
    assert_int_equal(report.running, expected.running);
    assert_int_equal(report.waiting, expected.waiting);
}

static void assert_no_report(enum load_source source, const char *const *pages, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (load_report_parse(source, pages[i], &(struct load_report){ 0 }))
            fail_msg("accepted: %s", pages[i]);
}

static void llama_states_its_slots_at_the_top_level(void **state)
{
    (void)state;
    assert_report(LOAD_LLAMA,
                  "{\"chat_template\": \"\\\"total_slots\\\": 9\\u0000\", "
                  "\"settings\": {\"total_slots\": 7}, \"total_slots\": 4}",
                  (struct load_report){ .slots = 4 });
    static const char *const pages[] = {
        "",
        "<html>\"total_slots\": 4</html>",
        "{\"role\": \"router\", \"max_instances\": 4}",
        "{\"total_slots\": 0}",
        "{\"total_slots\": -1}",
        "{\"total_slots\": 0.5}",
        "{\"total_slots\": 1e99}",
        "{\"total_slots\": \"4\"}",
        "{\"total_slots\": 4",
    };
    assert_no_report(LOAD_LLAMA, pages, ARRAY_LEN(pages));
}

static void the_counts_of_vllms_engines_are_added(void **state)
{
    (void)state;
    assert_report(LOAD_VLLM,
                  "# HELP " RUNNING " Number of requests in model execution batches.\n" RUNNING
                  "{engine=\"0\",model_name=\"a} 9 {b\"} 3.0\n" RUNNING
                  "{engine=\"1\",model_name=\"a\"} 2e1 1700000000\r\n\n" WAITING
                  "_by_reason{reason=\"capacity\"} 5.0\n" WAITING " 5",
                  (struct load_report){ .running = 23, .waiting = 5 });
    static const char *const pages[] = {
        "",
        RUNNING "{} 1\n",
        "llamacpp:requests_processing 1\n",
        RUNNING "{} 1\n" WAITING "{}\n2\n",
        RUNNING "{} NaN\n" WAITING "{} 1\n",
        RUNNING "{} +Inf\n" WAITING "{} 1\n",
        RUNNING "{} 1\n" WAITING "{} -1\n",
        RUNNING "{} 1\n" WAITING "{} 1x\n",
        RUNNING "{} 60000\n" RUNNING "{} 60000\n" WAITING "{} 1\n",
    };
    assert_no_report(LOAD_VLLM, pages, ARRAY_LEN(pages));
}

#define COUNTS RUNNING "{} 3\n" WAITING "{} 9\n"
#define REASONS                                                                                    \
    WAITING "_by_reason{engine=\"0\",reason=\"capacity\"} 2.0\n" WAITING                           \
            "_by_reason{engine=\"0\",reason=\"deferred\"} 7.0\n"
#define ADAPTERS(max) "vllm:lora_requests_info{max_lora=\"" max "\"} 1.78e+09\n"

static void requests_that_wait_for_an_adapter_do_not_count(void **state)
{
    (void)state;
    const struct load_report all = { .running = 3, .waiting = 9 };
    assert_report(LOAD_VLLM, COUNTS REASONS, all);
    assert_report(LOAD_VLLM, COUNTS ADAPTERS("0"), all);
    assert_report(LOAD_VLLM, COUNTS REASONS ADAPTERS("1"),
                  (struct load_report){ .running = 3, .waiting = 2 });
    assert_no_report(LOAD_VLLM, (const char *[]){ COUNTS ADAPTERS("1") }, 1);
}

static void the_counts_of_sglangs_ranks_are_added(void **state)
{
    (void)state;
    assert_report(LOAD_SGLANG,
                  "{\"loads\": [{\"num_running_reqs\": 3, \"num_waiting_reqs\": 0}, "
                  "{\"num_running_reqs\": 4, \"num_waiting_reqs\": 2}], "
                  "\"aggregate\": {\"total_running_reqs\": 7}}",
                  (struct load_report){ .running = 7, .waiting = 2 });
    static const char *const pages[] = {
        "{\"loads\": []}",
        "{\"loads\": [{\"num_running_reqs\": 3}]}",
        "{\"loads\": [{\"num_running_reqs\": null, \"num_waiting_reqs\": 0}]}",
    };
    assert_no_report(LOAD_SGLANG, pages, ARRAY_LEN(pages));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(llama_states_its_slots_at_the_top_level),
        cmocka_unit_test(the_counts_of_vllms_engines_are_added),
        cmocka_unit_test(requests_that_wait_for_an_adapter_do_not_count),
        cmocka_unit_test(the_counts_of_sglangs_ranks_are_added),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
