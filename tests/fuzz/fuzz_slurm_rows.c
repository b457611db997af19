/* Fuzzes the rows of squeue and sacct, in which users choose names, paths and command lines. */
#include <assert.h>

#include "base/cleanup.h"
#include "fuzz.h"
#include "slurm/client/job_rows.h"

/* The commands must be able to read every job. */
static void check(enum slurm_source source, const char *output)
{
    AUTO(slurm_jobs) struct slurm_jobs jobs = { .items = NULL };
    (void)slurm_rows_parse(source, text_dup(output), "|", &jobs, NULL); /* earlier rows count */
    for (size_t i = 0; i < jobs.count; i++) {
        AUTO(job_view) struct job_view back = { .id = 0 };
        auto_json json_t *j = job_view_to_json(&jobs.items[i].view, JOB_VIEW_PRIVATE);
        int r = job_view_from_json(j, &back, NULL);
        assert(r == 0 && text_is_printable(back.name));
    }
    if (jobs.count < 8) /* each row may be 20,000 tasks */
        slurm_jobs_unfold(&jobs);
    slurm_jobs_sort(&jobs);
    for (const struct slurm_job *j = jobs.items; j && j < jobs.items + jobs.count; j++)
        assert(!j->view.array_id ||
               slurm_jobs_find(&jobs, slurm_task_key(j->view.array_id, j->view.array_index)) == j);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO(text) struct text t = TEXT_INIT;
    text_addn(&t, (const char *)data, size);
    check(SLURM_SQUEUE, t.buf);
    check(SLURM_SACCT, t.buf);
    return 0;
}
