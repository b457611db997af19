#include "supervise/start_check.h"

#include <errno.h>

#include "base/macros.h"
#include "host/snapshot/manifest.h"
#include "supervise/output_file.h"

bool start_check_applies(const struct jobdir_spec *s)
{
    return !s->job.attached && !s->job.replica;
}

int start_check_outside_snapshot(const struct job_spec *job, struct err *e)
{
    if (!snapshot_contains(job->cwd))
        return 0;
    return err_set(e, -EINVAL,
                   "its directory is in a snapshot, and --snapshot was removed; submit the command "
                   "from the project, with --freeze");
}

static int record_result(struct attempt *a, int result)
{
    if (result == -ECANCELED)
        a->stop = jobdir_read_stop(a->dir, NULL);
    a->later = result == -EAGAIN || result == -ETIMEDOUT;
    return result;
}

static bool supervisor_needs_directory(const struct job_spec *job)
{
    return job->freeze || job->container.image;
}

static bool claims_all_outputs(const struct jobdir_spec *s)
{
    return s->claim_output && (s->claim_error || !s->job.error);
}

int start_check_directory(struct attempt *a, struct err *e)
{
    bool is_tried_in_time =
        claims_all_outputs(a->spec) && !supervisor_needs_directory(&a->spec->job);
    if (!start_check_applies(a->spec) || is_tried_in_time)
        return 0;
    return record_result(a, output_await_directory(a->spec, a->dir, e));
}

static int claim(struct attempt *a, const char **name, uint32_t only, uint32_t *ret_number,
                 struct err *e)
{
    int r = output_claim(a->spec, name, only, &a->session, a->dir, ret_number, e);
    return start_check_applies(a->spec) ? record_result(a, r) : 0;
}

int start_check_claim_outputs(struct attempt *a, struct jobdir_spec *s, struct err *e)
{
    const struct {
        const char **name;
        bool is_claimed;
        uint32_t number, *result;
    } files[] = {
        { &s->job.output, s->claim_output, s->job.output_number, &a->started.output_number },
        { &s->job.error, s->claim_error, s->job.error_number, &a->started.error_number },
    };
    int r = 0;
    for (size_t i = 0; r == 0 && i < ARRAY_LEN(files); i++) {
        uint32_t number = files[i].number, *result = files[i].result;
        if (files[i].is_claimed)
            r = claim(a, files[i].name, number, result, e);
        else if (number)
            r = record_result(a,
                              output_rename_earlier(s, *files[i].name, number, a->dir, result, e));
    }
    return r;
}

int start_check_tasks(struct attempt *a, struct err *e)
{
    int64_t until_us = clock_now().boot_us + TASK_SETUP_US;
    int r = 0;
    if (!start_check_applies(a->spec))
        return 0;
    for (unsigned i = 0; r == 0 && i < a->running; i++)
        r = task_confirm(&a->tasks[i].process, a->spec->may_wait, a->dir, until_us, e);
    if (r == 0 && a->running && a->tasks[0].process.lacks_script)
        attempt_put_note(a, (struct job_note){ .text = "its script was missing when it started",
                                               .topic = JOBDIR_TOPIC_NO_SCRIPT,
                                               .kind = JOB_NOTE_DETAIL });
    return record_result(a, r);
}
