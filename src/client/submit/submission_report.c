/* Reports how a submitted job has ended. */
#include "base/location/id_prefix.h"
#include "client/submit/submission.h"

#include "client/render/job_name.h"
#include "client/render/job_status_message.h"

void submission_report_failure(const struct job_view *v)
{
    AUTO(text) struct text t = TEXT_INIT;
    if (v->state != JOB_FAILED || v->reason || v->exit.text[0]) {
        submission_report_end(v);
        return;
    }
    auto_free char *name = job_name_in_full(v);
    text_make_printable(name);
    job_format_end(&t, v);
    subcommand_note("%s: %.200s", t.buf, name);
}

void submission_report_end(const struct job_view *v)
{
    AUTO(text) struct text limit = TEXT_INIT;
    AUTO(text) struct text words = TEXT_INIT;
    bool timed_out_unstarted = v->state == JOB_TIMEOUT && v->exit.kind == EXIT_NOT_STARTED;
    if (v->state == JOB_OOM || timed_out_unstarted) {
        job_format_end(&words, v);
        subcommand_note("%s", words.buf);
        return;
    }
    switch (v->state) {
    case JOB_COMPLETED:
        return;
    case JOB_TIMEOUT:
        text_add_limit(&limit, v->limit_us);
        subcommand_note("%s%s reached its time limit of %s; raise it with --time", id_prefix("#"),
                        job_label(&v->facts).text, limit.buf);
        if (job_format_slice_timeout(&words, v))
            subcommand_note("%s", words.buf);
        return;
    default:
        if (v->reason && text_starts(v->reason, job_state_name(v->state))) /* "cancelled by bob" */
            subcommand_note("%s%s was %s", id_prefix("#"), job_label(&v->facts).text, v->reason);
        else if (v->reason)
            subcommand_note("%s%s %s: %s", id_prefix("#"), job_label(&v->facts).text,
                            job_state_name(v->state), v->reason);
        else if (v->exit.text[0])
            subcommand_note("%s%s %s: %s", id_prefix("#"), job_label(&v->facts).text,
                            job_state_name(v->state), v->exit.text);
        else if (v->state != JOB_FAILED)
            subcommand_note("%s%s %s", id_prefix("#"), job_label(&v->facts).text,
                            job_state_name(v->state));
    }
}
