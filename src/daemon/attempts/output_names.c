/* The names of an attempt's output files. */
#include "daemon/daemon.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/text.h"
#include "core/job/default_output.h"
#include "daemon/attempts/attempts.h"
#include "daemon/jobs/jobs.h"

int output_names_fill(const struct job *j, struct jobdir_spec *s, struct err *e)
{
    int started = j->attempt->number > 1 ? store_job_has_started(j->daemon->store, j->id, e) : 0;
    if (started < 0)
        return started;
    s->claim_output = !started && default_output_is_exclusive(&s->job);
    s->claim_error = !started && default_error_is_exclusive(&s->job);
    if (default_output_is_exclusive(&s->job) && text_same(s->job.error, s->job.output)) {
        free((char *)s->job.error); /* errors follow the output, whichever name it gets */
        s->job.error = NULL;
    }
    s->job.append |= j->may_have_run;
    bool array = j->waits && j->waits->array.count;
    const char **files[] = { &s->job.output, &s->job.error };
    for (size_t i = 0; i < 2; i++) {
        auto_free char *pattern =
            default_output_numbered(*files[i], i ? j->error_number : j->output_number);
        free((char *)*files[i]);
        *files[i] = job_array_output(pattern, array ? j->waits->id : j->id, j->array_index);
    }
    return 0;
}

static bool has_new_numbers(const struct job *j, const struct jobdir_started *s)
{
    if (!s->output_number && !s->error_number)
        return false;
    return s->output_number != j->output_number || s->error_number != j->error_number;
}

void output_names_on_start(struct job *j, const struct jobdir_started *s)
{
    struct err e = ERR_INIT;
    bool same_start = j->output_start.output_bytes == s->output_start.output_bytes &&
                      j->output_start.error_bytes == s->output_start.error_bytes;
    if (has_new_numbers(j, s)) {
        j->output_number = s->output_number;
        j->error_number = s->error_number;
    } else if (same_start) {
        return;
    }
    j->output_start = s->output_start;
    if (commit_begin_lazy_write(j->daemon) &&
        store_set_why(j->daemon->store, &j->facts, j->why, &e) < 0)
        log_line(LOG_ERROR, "job %" PRIu64 ": %s", j->id, e.text);
}
