/* Programs rely on every key; these are the keys of Slurm 22.05's API v0.0.38. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "base/parse/json_fields.h"
#include "slurm/format/json.h"

static const char job_keys[] =
    "account accrue_time admin_comment array_job_id array_max_tasks array_task_id "
    "array_task_string "
    "association_id batch_features batch_flag batch_host billable_tres burst_buffer "
    "burst_buffer_state cluster cluster_features command comment container contiguous core_spec "
    "cores_per_socket cpu_frequency_governor cpu_frequency_maximum cpu_frequency_minimum cpus "
    "cpus_per_task cpus_per_tres current_working_directory deadline delay_boot dependency "
    "derived_exit_code eligible_time end_time excluded_nodes exit_code features federation_origin "
    "federation_siblings_active federation_siblings_viable flags gres_detail group_id group_name "
    "het_job_id het_job_id_set het_job_offset job_id job_resources job_state last_sched_evaluation "
    "licenses max_cpus max_nodes mcs_label memory_per_cpu memory_per_node memory_per_tres "
    "minimum_cpus_per_node minimum_tmp_disk_per_node name nice node_count nodes partition "
    "pre_sus_time preempt_time prefer priority profile qos reboot required_nodes requeue "
    "resize_time restart_cnt resv_name shared show_flags sockets_per_board sockets_per_node "
    "standard_error standard_input standard_output start_time state_description state_reason "
    "submit_time suspend_time system_comment tasks tasks_per_board tasks_per_core tasks_per_node "
    "tasks_per_socket thread_spec threads_per_core time_limit time_minimum tres_alloc_str "
    "tres_bind "
    "tres_freq tres_per_job tres_per_node tres_per_socket tres_per_task tres_req_str user_id "
    "user_name wckey";

static const char node_keys[] =
    "active_features address alloc_cpus alloc_memory architecture boards boot_time "
    "burstbuffer_network_address comment cores cpu_binding cpu_load cpus extra features "
    "free_memory "
    "gres gres_drained gres_used hostname idle_cpus last_busy mcs_label name "
    "next_state_after_reboot next_state_after_reboot_flags operating_system owner partitions port "
    "real_memory reason reason_changed_at reason_set_by_user slurmd_start_time slurmd_version "
    "sockets state state_flags temporary_disk threads tres tres_used tres_weighted weight";

static const char accounted_keys[] =
    "account allocation_nodes array association cluster comment constraints container "
    "derived_exit_code exit_code flags group het job_id kill_request_user mcs name nodes partition "
    "priority qos required reservation state steps time tres user wckey working_directory";

static const char step_keys[] = "CPU exit_code kill_request_user nodes pid state statistics step "
                                "task tasks time tres";

static const char *students(gid_t gid)
{
    (void)gid; /* all of them */
    return "students";
}

static void has_just(json_t *j, const char *keys)
{
    size_t count = 0;
    for (const char *p = keys; *p; p += strspn(p, " "), count++) {
        auto_free char *key = text_fmt("%.*s", (int)strcspn(p, " "), p);
        if (!json_object_get(j, key))
            fail_msg("%s is missing", key);
        p += strlen(key);
    }
    assert_int_equal(json_object_size(j), count);
}

static const char *word_at(json_t *j, const char *outer, const char *inner)
{
    return json_string_value(json_object_get(json_object_get(j, outer), inner));
}

static void each_key_is_there_and_no_other(void **state)
{
    (void)state;
    struct job_view v = { .id = 1,
                          .name = "train",
                          .user = "ann",
                          .account = "nlp",
                          .state = JOB_RUNNING,
                          .start_wall_us = 100 * CLOCK_SECOND };
    struct slurm_job row = {
        .v = &v, .host = "node1", .group = students, .now_wall_us = 102 * CLOCK_SECOND
    };
    struct slurm_node machine = { .host = "node1", .gres = TEXT_INIT, .gres_used = TEXT_INIT };
    auto_json json_t *job = slurm_json_job(&row);
    auto_json json_t *accounted = slurm_json_sacct_job(&row, true);
    auto_json json_t *node = slurm_json_node(&machine);
    has_just(job, job_keys);
    has_just(accounted, accounted_keys);
    has_just(json_array_get(json_object_get(accounted, "steps"), 0), step_keys);
    has_just(node, node_keys);
}

static void exit_codes_are_reported(void **state)
{
    (void)state;
    struct job_view v = { .name = "a",
                          .state = JOB_FAILED,
                          .reason = "cancelled by ann",
                          .exit = { .kind = EXIT_SIGNAL, .value = 9 } };
    struct slurm_job row = { .v = &v, .host = "node1", .group = students };
    auto_json json_t *killed = slurm_json_sacct_job(&row, true);
    assert_string_equal(word_at(killed, "exit_code", "status"), "SIGNALED");
    assert_int_equal(json_array_size(json_object_get(killed, "steps")), 0); /* it never started */
    v.state = JOB_CANCELLED;
    v.exit = (struct job_exit){ .kind = EXIT_CODE, .value = 0 };
    auto_json json_t *cancelled = slurm_json_sacct_job(&row, true);
    assert_string_equal(word_at(cancelled, "exit_code", "status"), "SUCCESS");
    assert_string_equal(json_string_value(json_object_get(cancelled, "kill_request_user")), "ann");
    assert_string_equal(word_at(cancelled, "state", "current"), "CANCELLED");
    v.reason = "cancelled: it could no longer end by its deadline (22:00)";
    auto_json json_t *late = slurm_json_sacct_job(&row, true);
    assert_true(json_is_null(json_object_get(late, "kill_request_user")));
    v.exit.kind = EXIT_OOM;
    auto_json json_t *large = slurm_json_sacct_job(&row, true);
    auto_json json_t *listed = slurm_json_job(&row);
    assert_string_equal(word_at(large, "exit_code", "status"), "SIGNALED");
    assert_int_equal(json_integer_value(json_object_get(listed, "exit_code")), 125); /* as 0:125 */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_key_is_there_and_no_other),
        cmocka_unit_test(exit_codes_are_reported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
