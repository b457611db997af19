#include "slurm/format/json.h"

#include <inttypes.h>
#include <string.h>

#include "base/arch.h"
#include "base/cleanup.h"
#include "base/text.h"
#include "base/parse/json_fields.h"
#include "slurm/format/job_values.h"

static json_t *empty_string(void)
{
    return json_string("");
}

static json_t *zero(void)
{
    return json_integer(0);
}

/* Sets each of the space-separated `keys` to value(). */
static void put_each(json_t *j, const char *keys, json_t *(*value)(void))
{
    for (const char *p = keys; *p; p += strspn(p, " ")) {
        size_t len = strcspn(p, " ");
        auto_free char *key = text_fmt("%.*s", (int)len, p);
        json_put(j, key, value());
        p += len;
    }
}

static void put_second(json_t *j, const char *key, int64_t wall_us)
{
    json_put_i64(j, key, wall_us / CLOCK_SECOND);
}

json_t *slurm_json_envelope(enum slurm_json what)
{
    static const struct {
        const char *type, *name, *list;
    } of[] = {
        [SLURM_JSON_JOBS] = { "openapi/v0.0.38", "Slurm OpenAPI v0.0.38", "jobs" },
        [SLURM_JSON_NODES] = { "openapi/v0.0.38", "Slurm OpenAPI v0.0.38", "nodes" },
        [SLURM_JSON_ACCOUNTS] = { "openapi/dbv0.0.38", "Slurm OpenAPI DB v0.0.38", "jobs" },
    };
    json_t *answer = json_object(), *meta = json_object(), *plugin = json_object();
    json_t *slurm = json_object(), *version = json_object();
    json_put_text(plugin, "type", of[what].type);
    json_put_text(plugin, "name", of[what].name);
    json_put_i64(version, "major", 22);
    json_put_i64(version, "micro", 8);
    json_put_i64(version, "minor", 5);
    json_put(slurm, "version", version);
    json_put_text(slurm, "release", SLURM_EMULATED_VERSION);
    json_put(meta, "plugin", plugin);
    json_put(meta, "Slurm", slurm);
    json_put(answer, "meta", meta);
    json_put(answer, "errors", json_array());
    json_put(answer, of[what].list, json_array());
    return answer;
}

/* ---- squeue ---- */

static void put_owner(json_t *j, const struct slurm_job *row)
{
    const struct job_view *v = row->v;
    json_put_text(j, "account", v->account ? v->account : "");
    json_put_i64(j, "user_id", v->uid);
    json_put_text(j, "user_name", v->user ? v->user : "");
    json_put_i64(j, "group_id", v->gid);
    json_put_text(j, "group_name", row->group(v->gid));
    json_put_text(j, "qos", v->qos && v->qos[0] ? v->qos : "normal");
}

static void put_array(json_t *j, const struct job_view *v)
{
    AUTO(text) struct text tasks = TEXT_INIT;
    if (v->indices)
        text_add(&tasks, v->indices);
    if (v->indices && v->array_max)
        text_addf(&tasks, "%%%u", v->array_max);
    json_put_u64(j, "array_job_id", v->array_id);
    json_put(j, "array_task_id",
             v->array_id && !v->indices ? json_integer(v->array_index) : json_null());
    json_put_i64(j, "array_max_tasks", v->array_max);
    json_put_text(j, "array_task_string", tasks.len ? tasks.buf : "");
}

static void put_times(json_t *j, const struct job_view *v)
{
    int64_t start = v->start_wall_us ? v->start_wall_us : v->expected_start_wall_us;
    int64_t minutes = (v->limit_us + CLOCK_MINUTE - 1) / CLOCK_MINUTE;
    put_second(j, "submit_time", v->submit_wall_us);
    put_second(j, "accrue_time", v->submit_wall_us);
    put_second(j, "eligible_time", slurm_eligible_us(v));
    put_second(j, "start_time", start);
    put_second(j, "end_time", slurm_end_us(v));
    put_second(j, "deadline", v->deadline_wall_us);
    put_second(j, "preempt_time", v->preempted.wall_us);
    json_put(j, "time_limit", v->limit_us ? json_integer(minutes) : json_null());
}

static void put_state(json_t *j, const struct job_view *v)
{
    json_put_text(j, "job_state", slurm_state(v, v->state));
    json_put_text(j, "state_reason", slurm_reason(v));
    json_put_text(j, "dependency", v->dependency ? v->dependency : "");
    json_put_i64(j, "priority", v->hold ? 0 : 1);
    json_put(j, "nice", v->nice ? json_integer(v->nice) : json_null());
    json_put_i64(j, "restart_cnt", slurm_restarts(v));
    json_put_i64(j, "exit_code", slurm_exit(&v->exit));
    json_put_i64(j, "derived_exit_code", slurm_exit(&v->exit));
}

/* "gpu:a100:2(IDX:0,3)" */
static json_t *gpus_of(const struct job_view *v)
{
    AUTO(text) struct text t = TEXT_INIT;
    json_t *list = json_array();
    slurm_add_request(&t, &v->request);
    if (!t.len || !v->place.count)
        return list;
    for (size_t i = 0; i < v->place.count; i++) {
        uint32_t gpu = v->place.items[i].ordinal;
        if (!i || gpu != v->place.items[i - 1].ordinal)
            text_addf(&t, "%s%u", i ? "," : "(IDX:", gpu);
    }
    text_add(&t, ")");
    json_add(list, json_string(t.buf));
    return list;
}

static json_t *resources_of(const struct slurm_job *j)
{
    json_t *all = json_object(), *nodes = json_array(), *node = json_object();
    uint64_t cpus = slurm_cpus(j->v);
    json_put_text(node, "nodename", j->host);
    json_put(node, "sockets", json_object());
    json_put_u64(node, "cpus_used", cpus);
    json_put_i64(node, "memory_used", 0);
    json_put_u64(node, "memory_allocated", slurm_memory(j->v) >> 20);
    json_add(nodes, node);
    json_put_text(all, "nodes", j->host);
    json_put_u64(all, "allocated_cpus", cpus);
    json_put_i64(all, "allocated_hosts", 1);
    json_put(all, "allocated_nodes", nodes);
    return all;
}

static void put_needs(json_t *j, const struct slurm_job *row)
{
    const struct job_view *v = row->v;
    AUTO(text) struct text tres = TEXT_INIT;
    AUTO(text) struct text gres = TEXT_INIT;
    uint64_t cpus = slurm_cpus(v), mem = slurm_memory(v);
    bool runs = v->state == JOB_RUNNING || v->state == JOB_ENDING;
    slurm_add_tres(&tres, v);
    slurm_add_request(&gres, &v->request);
    auto_free char *per_node = gres.len ? text_fmt("gres:%s", gres.buf) : text_dup("");
    json_put_text(j, "tres_req_str", tres.buf);
    json_put_text(j, "tres_alloc_str", runs ? tres.buf : "");
    json_put_text(j, "tres_per_node", per_node);
    json_put(j, "gres_detail", runs ? gpus_of(v) : json_array());
    json_put_u64(j, "cpus", cpus);
    json_put_u64(j, "minimum_cpus_per_node", cpus);
    json_put_u64(j, "cpus_per_task", slurm_cpus_per_task(v));
    json_put_i64(j, "tasks", slurm_tasks(v));
    json_put(j, "memory_per_node", mem ? json_integer((json_int_t)(mem >> 20)) : json_null());
    json_put(j, "billable_tres", runs ? json_real((double)cpus) : json_null());
    json_put_i64(j, "node_count", 1);
    json_put_text(j, "nodes", v->start_wall_us ? row->host : "");
    json_put_text(j, "batch_host", v->start_wall_us ? row->host : "");
    if (runs)
        json_put(j, "job_resources", resources_of(row));
}

/* Empty unless the caller is the owner or an operator. */
static void put_files(json_t *j, const struct job_view *v)
{
    AUTO(text) struct text output = TEXT_INIT;
    AUTO(text) struct text error = TEXT_INIT;
    const char *command = v->argv ? slurm_command(v) : "";
    if (v->argv) {
        slurm_add_output(&output, v);
        slurm_add_error(&error, v);
    }
    json_put_text(j, "command", strcmp(command, "(null)") == 0 ? "" : command);
    json_put_text(j, "current_working_directory", v->cwd ? v->cwd : "");
    json_put_text(j, "standard_input", v->argv ? "/dev/null" : "");
    json_put_text(j, "standard_output", output.len ? output.buf : "");
    json_put_text(j, "standard_error", error.len ? error.buf : "");
}

json_t *slurm_json_job(const struct slurm_job *row)
{
    const struct job_view *v = row->v;
    json_t *j = json_object();
    json_put_u64(j, "job_id", v->id);
    json_put_text(j, "name", v->name ? v->name : "");
    json_put_text(j, "partition", SLURM_PARTITION);
    json_put_text(j, "cluster", row->host);
    json_put_text(j, "comment", v->comment ? v->comment : "");
    json_put_bool(j, "batch_flag", !v->attached);
    json_put_bool(j, "requeue", !v->no_requeue && !v->attached);
    put_owner(j, row);
    put_array(j, v);
    put_state(j, v);
    put_times(j, v);
    put_needs(j, row);
    put_files(j, v);
    put_each(j,
             "admin_comment batch_features burst_buffer burst_buffer_state cluster_features "
             "container cpus_per_tres excluded_nodes features federation_origin "
             "federation_siblings_active federation_siblings_viable het_job_id_set licenses "
             "mcs_label memory_per_tres prefer required_nodes resv_name state_description "
             "system_comment tres_bind tres_freq tres_per_job tres_per_socket tres_per_task wckey",
             empty_string);
    put_each(j,
             "association_id delay_boot het_job_id het_job_offset last_sched_evaluation max_cpus "
             "max_nodes minimum_tmp_disk_per_node pre_sus_time resize_time sockets_per_board "
             "suspend_time tasks_per_board tasks_per_node time_minimum",
             zero);
    put_each(j,
             "core_spec thread_spec cores_per_socket cpu_frequency_minimum cpu_frequency_maximum "
             "cpu_frequency_governor memory_per_cpu profile shared sockets_per_node tasks_per_core "
             "tasks_per_socket threads_per_core",
             json_null);
    put_each(j, "contiguous reboot", json_false);
    put_each(j, "flags show_flags", json_array);
    return j;
}

/* ---- sinfo ---- */

static void put_node_state(json_t *j, const struct slurm_node *n)
{
    const char *state = slurm_node_state(n, false);
    bool drained = strcmp(state, "drained") == 0;
    json_t *flags = json_array();
    if (drained)
        json_add(flags, json_string("DRAIN"));
    json_put_text(j, "state", drained ? "idle" : state);
    json_put(j, "state_flags", flags);
    json_put_text(j, "next_state_after_reboot", "invalid");
    json_put(j, "next_state_after_reboot_flags", json_array());
}

json_t *slurm_json_node(const struct slurm_node *n)
{
    uint64_t cpus = n->cpu_milli / 1000, used = (n->cpu_used_milli + 999) / 1000;
    uint64_t free_bytes = n->mem_bytes > n->mem_used_bytes ? n->mem_bytes - n->mem_used_bytes : 0;
    AUTO(text) struct text all = TEXT_INIT;
    AUTO(text) struct text taken = TEXT_INIT;
    slurm_add_node_tres(&all, n, false, "");
    slurm_add_node_tres(&taken, n, true, "");
    json_t *j = json_object(), *partitions = json_array();
    json_add(partitions, json_string(SLURM_PARTITION));
    json_put_text(j, "name", n->host);
    json_put_text(j, "hostname", n->host);
    json_put_text(j, "address", n->host);
    json_put_text(j, "architecture", ARCH_NAME);
    json_put_text(j, "slurmd_version", SLURM_EMULATED_VERSION);
    json_put(j, "partitions", partitions);
    put_node_state(j, n);
    json_put_u64(j, "cpus", cpus);
    json_put_u64(j, "alloc_cpus", used);
    json_put_u64(j, "idle_cpus", cpus > used ? cpus - used : 0);
    json_put_u64(j, "sockets", cpus);
    json_put_u64(j, "real_memory", n->mem_bytes >> 20);
    json_put_u64(j, "alloc_memory", n->mem_used_bytes >> 20);
    json_put_u64(j, "free_memory", free_bytes >> 20);
    json_put_text(j, "gres", n->gres.len ? n->gres.buf : "");
    json_put_text(j, "gres_used", n->gres_used.len ? n->gres_used.buf : "");
    json_put_text(j, "tres", all.buf);
    json_put_text(j, "tres_used", taken.buf);
    json_put(j, "tres_weighted", json_real((double)used));
    json_put_i64(j, "boards", 1);
    json_put_i64(j, "cores", 1);
    json_put_i64(j, "threads", 1);
    json_put_i64(j, "weight", 1);
    put_each(j,
             "burstbuffer_network_address comment extra features active_features gres_drained "
             "mcs_label operating_system reason",
             empty_string);
    put_each(j, "cpu_binding port reason_changed_at temporary_disk", zero);
    put_each(j, "boot_time cpu_load last_busy owner reason_set_by_user slurmd_start_time",
             json_null);
    return j;
}
