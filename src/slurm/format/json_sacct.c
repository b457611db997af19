/* The nested job objects of sacct --json, with the script as a batch step. */
#include <signal.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "base/parse/json_fields.h"
#include "core/job/attempt_time.h"
#include "slurm/format/json.h"
#include "slurm/format/job_values.h"

/* Walks "time/total/seconds", creating objects. Returns the innermost; *path is the last key. */
static json_t *reach(json_t *j, const char **path)
{
    for (const char *slash; (slash = strchr(*path, '/')); *path = slash + 1) {
        auto_free char *key = text_fmt("%.*s", (int)(slash - *path), *path);
        if (!json_object_get(j, key))
            json_put(j, key, json_object());
        j = json_object_get(j, key);
    }
    return j;
}

static void put(json_t *j, const char *path, json_t *take_value)
{
    j = reach(j, &path);
    json_put(j, path, take_value);
}

static void put_text(json_t *j, const char *path, const char *s)
{
    j = reach(j, &path);
    json_put_text(j, path, s);
}

static void put_number(json_t *j, const char *path, int64_t n)
{
    put(j, path, json_integer(n));
}

/* ---- shared by jobs and steps ---- */

static void put_exit(json_t *j, const char *key, const struct job_exit *x)
{
    json_t *exit = json_object();
    int code = slurm_exit(x) >> 8, by = slurm_exit(x) & 0xff;
    if (x->kind == EXIT_NONE) {
        put_text(exit, "status", "PENDING");
        put(exit, "return_code", json_null());
    } else if (by) {
        put_text(exit, "status", "SIGNALED");
        put(exit, "return_code", json_null());
        put_number(exit, "signal/signal_id", by);
        put_text(exit, "signal/name", strsignal(by));
    } else {
        put_text(exit, "status", code ? "ERROR" : "SUCCESS");
        put_number(exit, "return_code", code);
    }
    put(j, key, exit);
}

/* Only the total CPU time is known, not its user and system parts. */
static void put_time(json_t *j, const struct slurm_job *row)
{
    const struct job_view *v = row->v;
    int64_t cpu_us = v->exit.cpu_us;
    static const char *const unknown[] = { "time/system/seconds", "time/system/microseconds",
                                           "time/user/seconds", "time/user/microseconds" };
    put_number(j, "time/elapsed", job_view_limit_used_us(v, row->now_wall_us) / CLOCK_SECOND);
    put_number(j, "time/start", v->start_wall_us / CLOCK_SECOND);
    put_number(j, "time/end", v->end_wall_us / CLOCK_SECOND);
    put_number(j, "time/suspended", job_view_attempt_off_us(v, row->now_wall_us) / CLOCK_SECOND);
    put_number(j, "time/total/seconds", cpu_us / CLOCK_SECOND);
    put_number(j, "time/total/microseconds", cpu_us % CLOCK_SECOND);
    for (size_t i = 0; i < sizeof unknown / sizeof *unknown; i++)
        put(j, unknown[i], json_null());
}

/* A TRES object; `id` is Slurm's TRES ID. */
static json_t *tres_object(const char *type, const char *name, int id, uint64_t count)
{
    json_t *j = json_object();
    put_text(j, "type", type);
    put_text(j, "name", name);
    put_number(j, "id", id);
    put_number(j, "count", (int64_t)count);
    return j;
}

static json_t *tres_of(const struct job_view *v)
{
    json_t *list = json_array();
    uint64_t mem = slurm_memory(v);
    json_add(list, tres_object("cpu", NULL, 1, slurm_cpus(v)));
    if (mem)
        json_add(list, tres_object("mem", NULL, 2, mem >> 20));
    json_add(list, tres_object("node", NULL, 4, 1));
    json_add(list, tres_object("billing", NULL, 5, slurm_cpus(v)));
    if (v->request.kind != REQUEST_NOTHING)
        json_add(list, tres_object("gres", "gpu", 1001, v->request.count));
    return list;
}

/* ---- the batch step ---- */

/* Processor time in ms and memory in bytes, as the kernel counted them. */
static json_t *used(const struct slurm_job *row, bool where)
{
    const struct job_exit *x = &row->v->exit;
    json_t *list = json_array();
    json_add(list, tres_object("cpu", NULL, 1, (uint64_t)x->cpu_us / 1000));
    if (x->mem_peak_bytes)
        json_add(list, tres_object("mem", NULL, 2, x->mem_peak_bytes));
    for (size_t i = 0; where && i < json_array_size(list); i++) {
        put_text(json_array_get(list, i), "node", row->host);
        put_number(json_array_get(list, i), "task", 0);
    }
    return list;
}

static json_t *step_of(const struct slurm_job *row)
{
    static const char *const none[] = { "tres/consumed/max", "tres/consumed/min",
                                        "tres/consumed/average", "tres/consumed/total",
                                        "CPU/governor" };
    const struct job_view *v = row->v;
    json_t *j = json_object(), *hosts = json_array();
    json_add(hosts, json_string(row->host));
    put_time(j, row);
    put_exit(j, "exit_code", &v->exit);
    put_number(j, "nodes/count", 1);
    put_text(j, "nodes/range", row->host);
    put(j, "nodes/list", hosts);
    put_number(j, "tasks/count", 1);
    put_text(j, "pid", NULL);
    put_number(j, "CPU/requested_frequency/min", 0);
    put_number(j, "CPU/requested_frequency/max", 0);
    put_text(j, "kill_request_user", slurm_cancelled_by(v));
    put_text(j, "state", slurm_state(v, slurm_sacct_state(v)));
    put_number(j, "statistics/CPU/actual_frequency", 0);
    put_number(j, "statistics/energy/consumed", 0);
    put_number(j, "step/job_id", (int64_t)v->id);
    put(j, "step/het/component", json_null());
    put_text(j, "step/id", "batch");
    put_text(j, "step/name", "batch");
    put_text(j, "task/distribution", "Unknown");
    put(j, "tres/requested/max", used(row, true));
    put(j, "tres/requested/min", used(row, true));
    put(j, "tres/requested/average", used(row, false));
    put(j, "tres/requested/total", used(row, false));
    put(j, "tres/allocated", tres_of(v));
    for (size_t i = 0; i < sizeof none / sizeof *none; i++)
        put(j, none[i], json_array());
    return j;
}

/* ---- the job ---- */

static void put_array(json_t *j, const struct job_view *v)
{
    put_number(j, "array/job_id", (int64_t)v->array_id);
    put_number(j, "array/limits/max/running/tasks", v->array_max);
    put_text(j, "array/task", v->indices);
    put(j, "array/task_id",
        v->array_id && !v->indices ? json_integer(v->array_index) : json_null());
}

static void put_owner(json_t *j, const struct slurm_job *row)
{
    const struct job_view *v = row->v;
    put_text(j, "account", v->account);
    put_text(j, "user", v->user);
    put_text(j, "group", row->group(v->gid));
    put_text(j, "qos", v->qos && v->qos[0] ? v->qos : "normal");
    put_text(j, "cluster", row->host);
    put_text(j, "association/account", v->account);
    put_text(j, "association/cluster", row->host);
    put_text(j, "association/partition", NULL);
    put_text(j, "association/user", v->user);
    put_text(j, "kill_request_user", slurm_cancelled_by(v));
}

/* Keys without meaning on a single node. */
static void put_empty_keys(json_t *j)
{
    static const char *const texts[] = {
        "comment/administrator", "comment/system", "constraints", "container", "mcs/label",
        "reservation/name",      "wckey/wckey"
    };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        put_text(j, texts[i], "");
    put(j, "wckey/flags", json_array());
    put(j, "flags", json_array());
    put_number(j, "het/job_id", 0);
    put(j, "het/job_offset", json_null());
    put_number(j, "reservation/id", 0);
}

json_t *slurm_json_sacct_job(const struct slurm_job *row, bool steps)
{
    const struct job_view *v = row->v;
    int64_t minutes = (v->limit_us + CLOCK_MINUTE - 1) / CLOCK_MINUTE;
    uint64_t mem = slurm_memory(v);
    json_t *j = json_object(), *list = json_array();
    put_number(j, "job_id", (int64_t)v->id);
    put_text(j, "name", v->name);
    put_text(j, "comment/job", v->comment ? v->comment : "");
    put_text(j, "partition", SLURM_PARTITION);
    put_text(j, "nodes", v->start_wall_us ? row->host : "None assigned");
    put_number(j, "allocation_nodes", v->start_wall_us != 0);
    put_text(j, "working_directory", v->cwd ? v->cwd : "");
    put_number(j, "priority", 1);
    put_owner(j, row);
    put_array(j, v);
    put_text(j, "state/current", slurm_state(v, slurm_sacct_state(v)));
    put_text(j, "state/reason", slurm_reason(v));
    put_exit(j, "exit_code", &v->exit);
    put_exit(j, "derived_exit_code", &v->exit);
    put_time(j, row);
    put_number(j, "time/submission", v->submit_wall_us / CLOCK_SECOND);
    put_number(j, "time/eligible", slurm_eligible_us(v) / CLOCK_SECOND);
    put(j, "time/limit", v->limit_us ? json_integer(minutes) : json_null());
    put_number(j, "required/CPUs", (int64_t)slurm_cpus(v));
    put_number(j, "required/memory", (int64_t)(mem >> 20));
    put(j, "tres/requested", tres_of(v));
    put(j, "tres/allocated", v->start_wall_us ? tres_of(v) : json_array());
    if (steps && v->start_wall_us)
        json_add(list, step_of(row));
    put(j, "steps", list);
    put_empty_keys(j);
    return j;
}
