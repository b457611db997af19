#include "host/jobdir/spec_json.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "base/strv.h"
#include "core/job/job_json.h"

#define PATH_BYTES 4096
#define LIST_BYTES 4096
#define LIMITER_ARGS_MAX 32

struct jobdir_task *jobdir_spec_add_task(struct jobdir_spec *s)
{
    ARRAY_ROOM(s->tasks, s->task_alloc, s->task_count + 1);
    return &s->tasks[s->task_count++];
}

struct jobdir_device *jobdir_task_add_device(struct jobdir_task *t)
{
    ARRAY_ROOM(t->devices, t->device_alloc, t->device_count + 1);
    return &t->devices[t->device_count++];
}

static void task_done(struct jobdir_task *t)
{
    for (size_t i = 0; i < t->device_count; i++)
        free(t->devices[i].path);
    free(t->devices);
    strv_free(t->env);
    free(t->limits.cpus);
    free(t->limits.mems);
    strv_free(t->limits.gpus);
}

void jobdir_shim_done(struct jobdir_shim *s)
{
    free(s->directory);
    s->directory = NULL;
    shim_libraries_done(&s->libraries);
}

void jobdir_spec_done(struct jobdir_spec *s)
{
    for (size_t i = 0; i < s->task_count; i++)
        task_done(&s->tasks[i]);
    free(s->tasks);
    job_spec_done(&s->job);
    placement_done(&s->place);
    free(s->user);
    free(s->groups);
    free(s->root);
    free(s->driver_root);
    free(s->cgroup_root);
    free(s->private_shm);
    free(s->attach_socket);
    free(s->tmux_dir);
    free(s->first_line);
    free(s->prolog);
    free(s->pam);
    free(s->epilog);
    strv_free(s->binds);
    strv_free(s->limiter);
    free(s->docker.socket);
    strv_free(s->driver_hook);
    free(s->container_dir);
    free(s->wrapper);
    strv_free(s->wrapped);
    jobdir_shim_done(&s->shim);
    memset(s, 0, sizeof *s);
}

#define DEVICE(member) JSON_AT(struct jobdir_device, member)
#define LIMIT(member) JSON_AT(struct jobdir_limits, member)
#define TASK(member) JSON_AT(struct jobdir_task, member)
#define SPEC(member) JSON_AT(struct jobdir_spec, member)
#define IF_SET(type, pointer) JSON_OMITTED, JSON_IF(struct type, pointer)

static const struct json_row device_rows[] = {
    { "path", DEVICE(path), .max = PATH_BYTES },
    { "major", DEVICE(major), JSON_REQUIRED },
    { "minor", DEVICE(minor), JSON_REQUIRED },
    { NULL },
};

static const struct json_row limit_rows[] = {
    { "mem_bytes", LIMIT(mem_bytes) },
    { "mem_max_bytes", LIMIT(mem_max_bytes), JSON_OMITTED },
    { "cpu_milli", LIMIT(cpu_milli) },
    { "cpu_weight_milli", LIMIT(cpu_weight_milli), JSON_OMITTED },
    { "pids", LIMIT(pids) },
    { "cpus", LIMIT(cpus), .max = LIST_BYTES },
    { "mems", LIMIT(mems), .max = LIST_BYTES },
    { "cards", LIMIT(gpus), IF_SET(jobdir_limits, gpus), .max = JOBDIR_DEVICES_MAX,
      .max_bytes = LIST_BYTES },
    { NULL },
};

static const struct json_row task_rows[] = {
    { "env", TASK(env), .max = JOB_ARGS_MAX, .max_bytes = JOB_ENV_MAX },
    { "devices", JSON_GROWING_AT(struct jobdir_task, devices, device_count, device_alloc),
      .max = JOBDIR_DEVICES_MAX, .rows = device_rows },
    { "limits", JSON_STRUCT_AT(struct jobdir_task, limits), .rows = limit_rows },
    { NULL },
};

static const struct json_row docker_rows[] = {
    { "socket", SPEC(docker.socket), JSON_REQUIRED, .max = PATH_BYTES },
    { "pull", SPEC(docker.pull) },
    { NULL },
};

static const struct json_row shim_rows[] = {
    { "directory", SPEC(shim.directory), JSON_REQUIRED, .max = PATH_BYTES },
    { "proxies", SPEC(shim.libraries.proxies), JSON_REQUIRED, .max = PATH_BYTES },
    { "cuda", SPEC(shim.libraries.cuda), JSON_REQUIRED, .max = PATH_BYTES },
    { "nvml", SPEC(shim.libraries.nvml), JSON_REQUIRED, .max = PATH_BYTES },
    { NULL },
};

static json_t *put_groups(const void *spec)
{
    const struct jobdir_spec *s = spec;
    if (!s->groups)
        return json_null();
    json_t *list = json_array();
    for (size_t i = 0; i < s->group_count; i++)
        json_add(list, json_integer((json_int_t)s->groups[i]));
    return list;
}

static int get_groups(json_t *list, void *spec, struct err *e)
{
    struct jobdir_spec *s = spec;
    s->group_count = json_array_size(list);
    s->groups = mem_new((s->group_count + 1) * sizeof *s->groups);
    for (size_t i = 0; i < s->group_count; i++) {
        json_t *item = json_array_get(list, i);
        json_int_t gid = json_integer_value(item);
        if (!json_is_integer(item) || gid < 0 || gid >= UINT32_MAX)
            return err_set(e, -EINVAL, "spec: 'groups' must hold group numbers");
        s->groups[i] = (gid_t)gid;
    }
    return 0;
}

static json_t *put_job(const void *job)
{
    return job_spec_to_json(job, true);
}

static int get_job(json_t *value, void *job, struct err *e)
{
    return job_spec_from_json_lenient(value, job, e);
}

JSON_DEFINE_WITH(placement)

/* What divvyd alone sets in a job, and must find again if its database is lost. */
static const struct json_row membership_rows[] = {
    { "service", SPEC(job.service) },
    { "replica", SPEC(job.replica), JSON_OMITTED },
    { "booking", SPEC(job.booking), JSON_OMITTED, .max = INT32_MAX },
    { "port", SPEC(job.port), JSON_OMITTED, .max = UINT16_MAX },
    { "benchmark", SPEC(job.request.benchmark), JSON_OMITTED },
    { "tenant", SPEC(job.tenant), JSON_OMITTED },
    { NULL },
};

static const struct json_row spec_rows[] = {
    { "job_id", SPEC(job_id), JSON_REQUIRED, .min = 1 },
    { "attempt", SPEC(attempt), JSON_REQUIRED, .min = 1 },
    { "uid", SPEC(uid), JSON_REQUIRED, .max = UINT32_MAX - 1 },
    { "gid", SPEC(gid), JSON_REQUIRED, .max = UINT32_MAX - 1 },
    { "user", SPEC(user), .max = 256 },
    { "groups", .max = JOBDIR_GROUPS_MAX, .put = put_groups, .get = get_groups },
    { "job", JSON_STRUCT_AT(struct jobdir_spec, job), JSON_REQUIRED, .put = put_job,
      .get = get_job },
    { "place", JSON_STRUCT_AT(struct jobdir_spec, place), JSON_WITH(placement),
      .max = GPU_MODEL_UNITS_MAX * REQUEST_TASKS_MAX },
    { "tasks", JSON_GROWING_AT(struct jobdir_spec, tasks, task_count, task_alloc), JSON_REQUIRED,
      .max = REQUEST_TASKS_MAX, .rows = task_rows },
    { "kill_grace_us", SPEC(kill_grace_us), .max = CLOCK_DAY, .unset = 10 * CLOCK_SECOND },
    { "attach_wait_us", SPEC(attach_wait_us), .max = CLOCK_DAY, .unset = 10 * CLOCK_SECOND },
    { "root", SPEC(root), .max = PATH_BYTES },
    { "driver_root", SPEC(driver_root), .max = PATH_BYTES },
    { "cgroup_root", SPEC(cgroup_root), .max = PATH_BYTES },
    { "private_shm", SPEC(private_shm), IF_SET(jobdir_spec, private_shm), .max = PATH_BYTES },
    { "attach_socket", SPEC(attach_socket), .max = PATH_BYTES },
    { "tmux_dir", SPEC(tmux_dir), .max = PATH_BYTES },
    { "first_line", SPEC(first_line), IF_SET(jobdir_spec, first_line), .max = JOBDIR_TEXT_MAX },
    { "binds", SPEC(binds), IF_SET(jobdir_spec, binds), .max = JOBDIR_BINDS_MAX,
      .max_bytes = JOBDIR_BINDS_MAX * 2 * PATH_BYTES },
    { "driver_hook", SPEC(driver_hook), IF_SET(jobdir_spec, driver_hook), .max = JOBDIR_BINDS_MAX,
      .max_bytes = JOBDIR_BINDS_MAX * PATH_BYTES },
    { "container_dir", SPEC(container_dir), IF_SET(jobdir_spec, container_dir), .max = PATH_BYTES },
    { "wrapper", SPEC(wrapper), IF_SET(jobdir_spec, wrapper), .max = PATH_BYTES },
    { "wrapped", SPEC(wrapped), IF_SET(jobdir_spec, wrapped), .max = 16, .max_bytes = PATH_BYTES },
    { "docker", JSON_GROUP, IF_SET(jobdir_spec, docker.socket), .rows = docker_rows },
    { "shim", JSON_GROUP, IF_SET(jobdir_spec, shim.directory), .rows = shim_rows },
    { "", JSON_GROUP, .rows = membership_rows }, /* after "job", which replaces the whole member */
    { "prolog", SPEC(prolog), .max = PATH_BYTES },
    { "epilog", SPEC(epilog), .max = PATH_BYTES },
    { "hook_limit_us", SPEC(hook_limit_us), .max = CLOCK_DAY, .unset = CLOCK_MINUTE },
    { "limiter", SPEC(limiter), IF_SET(jobdir_spec, limiter), .max = LIMITER_ARGS_MAX,
      .max_bytes = LIST_BYTES },
    { "pam", SPEC(pam), .max = 64 },
    { "claim_output", SPEC(claim_output), JSON_OMITTED },
    { "claim_error", SPEC(claim_error), JSON_OMITTED },
    { "output_number", SPEC(job.output_number), JSON_OMITTED }, /* see kept_output.h */
    { "error_number", SPEC(job.error_number), JSON_OMITTED },
    { "lacked_script", SPEC(lacked_script), JSON_OMITTED },
    { "may_wait", SPEC(may_wait), JSON_OMITTED },
    { "has_run", SPEC(job.has_run), JSON_OMITTED },
    { "reruns_at_limit", SPEC(reruns_at_limit), JSON_OMITTED },
    { "earlier_run_us", SPEC(job.earlier_run_us), JSON_OMITTED }, /* for messages */
    { "submit_wall_us", SPEC(job.submit_wall_us), JSON_OMITTED, JSON_TIME },
    { "notification", SPEC(job.notify_only), JSON_OMITTED },
    { "gate", SPEC(device_filter) },
    { "setuid", SPEC(setuid), JSON_OMITTED },
    { "new_privileges", SPEC(new_privileges) },
    { NULL },
};

json_t *jobdir_spec_to_json(const struct jobdir_spec *s)
{
    return jobdir_versioned_json(spec_rows, s);
}

json_t *jobdir_versioned_json(const struct json_row *rows, const void *object)
{
    json_t *j = json_object();
    json_put_u64(j, "v", JOBDIR_VERSION);
    json_table_put(j, rows, object);
    return j;
}

int jobdir_check_version(json_t *j, const char *what, struct err *e)
{
    struct fields f;
    fields_open(&f, j, what, e);
    uint64_t v = fields_u64(&f, "v", FIELD_REQUIRED, 1, UINT32_MAX, 0);
    int r = fields_close(&f, FIELDS_LENIENT);
    if (r == 0 && v > JOBDIR_VERSION)
        r = err_set(
            e, -EPROTONOSUPPORT,
            "%s has format %u, this divvy knows up to %d; the program that wrote it is newer", what,
            (unsigned)v, JOBDIR_VERSION);
    return r;
}

static void set_defaults(struct jobdir_spec *s)
{
    if (!s->root)
        s->root = text_dup("/");
    if (!s->driver_root)
        s->driver_root = text_dup("/");
    if (!s->cgroup_root)
        s->cgroup_root = text_dup("");
}

int jobdir_spec_from_json(json_t *j, struct jobdir_spec *ret, struct err *e)
{
    AUTO(jobdir_spec) struct jobdir_spec s = {};
    int r = jobdir_check_version(j, "spec.json", e);
    if (r < 0 || (r = json_table_read(spec_rows, j, "spec", FIELDS_LENIENT, &s, e)) < 0)
        return r;
    if (s.task_count == 0)
        return err_set(e, -EINVAL, "spec: there is no task");
    set_defaults(&s);
    *ret = s;
    s = (struct jobdir_spec){};
    return 0;
}
