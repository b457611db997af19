/* Reader for traces in Divvy's JSON format. */
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/text.h"
#include "core/job/api_views.h"
#include "core/job/attempt_time.h"
#include "core/job/job_time.h"
#include "core/job/unmanaged_session.h"
#include "core/replay/trace.h"

/* Reads what an attempt of /v1/history, or an ended job, used. */
static struct trace_usage trace_usage_from_json(const json_t *job)
{
    const json_t *from = json_object_get(job, "exit");
    from = json_is_object(from) ? from : job;
    const json_t *load = json_object_get(from, "gpu_load_percent");
    json_int_t bytes = json_integer_value(json_object_get(from, "gpu_mem_peak_bytes"));
    json_int_t percent = json_is_integer(load) ? json_integer_value(load) : -1;
    bool known = percent >= 0 && percent <= 100;
    return (struct trace_usage){ .gpu_mem_bytes = bytes > 0 ? (uint64_t)bytes : 0,
                                 .load_known = known,
                                 .load_percent = known ? (uint8_t)percent : 0 };
}

static int add_job(json_t *j, struct trace *t, struct err *e)
{
    struct job_view v;
    int r = job_view_from_json(j, &v, e);
    if (r < 0 && !json_object_get(j, "request"))
        return err_set(e, r, "not a job of 'divvy history --json'; convert other JSON to CSV");
    if (r < 0)
        return r;
    struct trace_job job = { .id = v.id, .request = v.request };
    job.limit_us = job_stated_us(&v.facts);
    bool ran = v.start_wall_us && v.end_wall_us;
    job.mem_bytes = v.mem_bytes;
    job.cpu_milli = v.cpu_milli;
    job.nice = v.nice;
    auto_free char *id = text_fmt("%" PRIu64, v.id);
    job.key = trace_job_key(id, v.user, v.submit_wall_us);
    job.submit_us = job_eligible_wall_us(&v.facts);
    if (job.submit_us > v.start_wall_us) /* it was deferred again after this attempt */
        job.submit_us = v.submit_wall_us;
    job.run_us = ran ? job_view_attempt_run_us(&v, v.end_wall_us) : 0;
    job.wait_us = v.start_wall_us >= job.submit_us ? v.start_wall_us - job.submit_us : -1;
    job.attached = v.attached;
    job.resumable = v.resumable;
    job.used = trace_usage_from_json(j);
    job.used.gpu_known = v.place.count > 0;
    job.used.gpu = v.place.count ? v.place.items[0].ordinal : 0;
    job.user = trace_intern_name(&t->users, v.user);
    job.account = trace_intern_name(&t->accounts, v.account ? v.account : v.user);
    job.qos = UINT32_MAX;
    json_t *qos = json_object_get(j, "qos");
    if (json_is_string(qos))
        job.qos = trace_intern_name(&t->qos, json_string_value(qos));
    bool running = v.start_wall_us && !v.end_wall_us;
    trace_add_row(t, &job, 0, running ? TRACE_NOTE_BIT(TRACE_NOTE_INCOMPLETE) : 0);
    job_view_done(&v);
    return 0;
}

static int add_list(json_t *list, const char *file, struct trace *t, struct err *e)
{
    int r = 0;
    for (size_t i = 0; r >= 0 && i < json_array_size(list); i++) {
        r = add_job(json_array_get(list, i), t, e);
        if (r < 0)
            return err_wrap(e, r, "%s: job %zu of the list", file, i + 1);
    }
    return r;
}

int trace_add_attempts(struct trace *t, json_t *list, struct err *e)
{
    return add_list(list, "the history", t, e);
}

static void add_session(const struct unmanaged_session *s, struct trace *t)
{
    struct trace_job job = { .submit_us = s->start_wall_us,
                             .run_us = s->end_wall_us - s->start_wall_us,
                             .wait_us = -1,
                             .unmanaged = true,
                             .request = { .kind = REQUEST_GPUS, .count = 1 },
                             .used = { .gpu_mem_bytes = s->gpu_mem_peak_bytes,
                                       .load_percent = (uint8_t)s->load_percent,
                                       .load_known = s->load_known,
                                       .gpu_known = true,
                                       .gpu = s->part.ordinal },
                             .qos = UINT32_MAX };
    if (s->part.kind == ALLOCATION_SLICE) {
        job.request.kind = REQUEST_SLICES;
        text_fit(job.request.profile, sizeof job.request.profile, s->part.profile);
    }
    job.user = trace_intern_name(&t->users, s->user);
    job.account = trace_intern_name(&t->accounts, s->account);
    trace_add(t, &job);
}

int trace_add_sessions(struct trace *t, json_t *list, struct err *e)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        struct unmanaged_session s;
        int r = unmanaged_session_from_json(json_array_get(list, i), &s, e);
        if (r < 0)
            return r;
        add_session(&s, t);
    }
    return 0;
}

/* Accepts an array, {"jobs": […]} or a single job. */
static int add_value(json_t *j, const char *file, unsigned line, struct trace *t, struct err *e)
{
    json_t *jobs = json_is_array(j) ? j : json_object_get(j, "jobs");
    if (jobs && !json_is_array(jobs))
        return err_set(e, -EINVAL, "%s:%u: 'jobs' is not a list", file, line);
    if (jobs)
        return add_list(jobs, file, t, e);
    int r = add_job(j, t, e);
    return r < 0 ? err_wrap(e, r, "%s:%u", file, line) : r;
}

int trace_read_history(const char *file, const char *text, size_t len, struct trace *t,
                       struct err *e)
{
    unsigned line = 1;
    const char *at = text, *end = text + len;
    for (;;) {
        for (; at < end && strchr(" \t\r\n", *at); at++)
            line += *at == '\n';
        if (at >= end)
            return 0;
        json_error_t je;
        auto_json json_t *j = json_loadb(at, (size_t)(end - at),
                                         JSON_DISABLE_EOF_CHECK | JSON_REJECT_DUPLICATES, &je);
        if (!j)
            return err_set(e, -EINVAL, "%s:%u: %s", file, line + (unsigned)je.line - 1, je.text);
        int r = add_value(j, file, line, t, e);
        if (r < 0)
            return r;
        for (const char *p = at; p < at + je.position; p++)
            line += *p == '\n';
        at += je.position;
    }
}
