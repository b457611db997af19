#include "host/jobdir/status_json.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "host/jobdir/spec_json.h"
#include "core/job/job_json.h"

void jobdir_started_done(struct jobdir_started *s)
{
    free(s->tasks);
    free(s->cgroup);
    *s = (struct jobdir_started){};
}

void jobdir_exit_done(struct jobdir_exit *x)
{
    free(x->tasks);
    free(x->stops);
    memset(x, 0, sizeof *x);
}

/* ---- started ---- */

#define TASK(member) JSON_AT(struct jobdir_started_task, member)
#define STARTED(member) JSON_AT(struct jobdir_started, member)

static const struct json_row process_rows[] = {
    { "pid", JSON_AT(struct jobdir_process, pid), JSON_REQUIRED, .min = 1 },
    { "start_ticks", JSON_AT(struct jobdir_process, start_ticks) },
    { NULL },
};

static const struct json_row task_rows[] = {
    { "process", JSON_STRUCT_AT(struct jobdir_started_task, process), JSON_REQUIRED,
      .rows = process_rows },
    { "memory_enforced", TASK(memory_enforced) },
    { "cpu_enforced", TASK(cpu_enforced) },
    { "cpus_enforced", TASK(cpus_enforced) },
    { "pids_enforced", TASK(pids_enforced) },
    { "cards_enforced", TASK(gpus_enforced) },
    { "mem_bytes", TASK(mem_bytes) },
    { "soft_mem", TASK(soft_mem), JSON_OMITTED },
    { "cpu_milli", TASK(cpu_milli) },
    { "cpu_weight_milli", TASK(cpu_weight_milli), JSON_OMITTED },
    { "pids", TASK(pids) },
    { "cpus", TASK(cpus) },
    { NULL },
};

static const struct json_row started_rows[] = {
    { "boot_id", STARTED(boot_id) },
    { "boot_us", STARTED(boot_us), JSON_REQUIRED },
    { "wall_us", STARTED(wall_us), .min = INT64_MIN },
    { "supervisor", JSON_STRUCT_AT(struct jobdir_started, supervisor), JSON_REQUIRED,
      .rows = process_rows },
    { "tasks", JSON_GROWING_AT(struct jobdir_started, tasks, task_count, task_alloc), JSON_REQUIRED,
      .max = REQUEST_TASKS_MAX, .rows = task_rows },
    { "isolation", STARTED(isolation) },
    { "isolation_reason", STARTED(isolation_reason) },
    { "tracking", STARTED(tracking) },
    { "tracking_reason", STARTED(tracking_reason) },
    { "cgroup", STARTED(cgroup), .max = PATH_MAX },
    { "output_start_bytes", STARTED(output_start.output_bytes), JSON_OMITTED },
    { "error_start_bytes", STARTED(output_start.error_bytes), JSON_OMITTED },
    { "output_number", STARTED(output_number), JSON_OMITTED },
    { "error_number", STARTED(error_number), JSON_OMITTED },
    { "takes_pause", STARTED(takes_pause), JSON_OMITTED },
    { NULL },
};

json_t *jobdir_started_to_json(const struct jobdir_started *s)
{
    return jobdir_versioned_json(started_rows, s);
}

int jobdir_started_from_json(json_t *j, struct jobdir_started *ret, struct err *e)
{
    struct jobdir_started s = {};
    int r = jobdir_check_version(j, "started", e);
    if (r == 0)
        r = json_table_read(started_rows, j, "started", FIELDS_LENIENT, &s, e);
    if (r < 0)
        jobdir_started_done(&s);
    else
        *ret = s;
    return r;
}

/* ---- exit ---- */

static const struct json_row stop_rows[] = {
    { "rule", JSON_AT(struct jobdir_own_stop, rule) },
    { "text", JSON_AT(struct jobdir_own_stop, text) },
    { NULL },
};

static const struct json_row exit_rows[] = {
    { "job", JSON_STRUCT_AT(struct jobdir_exit, job), JSON_REQUIRED, .rows = job_exit_rows },
    { "tasks", JSON_GROWING_AT(struct jobdir_exit, tasks, task_count, task_alloc),
      .max = REQUEST_TASKS_MAX, .rows = job_exit_rows },
    { "stops", JSON_GROWING_AT(struct jobdir_exit, stops, stop_count, stop_alloc), JSON_OMITTED,
      .max = JOBDIR_STOPS_MAX, .rows = stop_rows },
    { "prolog", JSON_AT(struct jobdir_exit, prolog), JSON_OMITTED },
    { "epilog", JSON_AT(struct jobdir_exit, epilog), JSON_OMITTED },
    { "later", JSON_AT(struct jobdir_exit, later), JSON_OMITTED },
    { "gpu_oom", JSON_AT(struct jobdir_exit, gpu_oom), JSON_OMITTED },
    { NULL },
};

json_t *jobdir_exit_to_json(const struct jobdir_exit *x)
{
    return jobdir_versioned_json(exit_rows, x);
}

int jobdir_exit_from_json(json_t *j, struct jobdir_exit *ret, struct err *e)
{
    struct jobdir_exit x = {};
    int r = jobdir_check_version(j, "exit", e);
    if (r == 0)
        r = json_table_read(exit_rows, j, "exit", FIELDS_LENIENT, &x, e);
    if (r < 0)
        jobdir_exit_done(&x);
    else
        *ret = x;
    return r;
}
