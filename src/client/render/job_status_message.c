/* One-sentence status messages for jobs. */
#include "client/render/job_status_message.h"

#include <inttypes.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/location/id_prefix.h"
#include "core/job/state_words.h"
#include "core/messages/reason.h"
#include "core/messages/share_usage.h"

/* "#41 ", "#41_7 " */
static void add_id(struct text *t, const struct job_view *v)
{
    text_add(t, id_prefix("#"));
    job_view_add_id(t, v);
    text_add(t, " ");
}

void job_format_pending(struct text *t, const struct job_view *v)
{
    add_id(t, v);
    if (v->state == JOB_PREPARING && v->reason) /* for borrowed memory */
        text_addf(t, "is %s", v->reason);
    else
        format_wait_predicate(t, v->reason ? v->reason : "");
}

bool job_format_slice_timeout(struct text *t, const struct job_view *v)
{
    const struct placement_item *p = v->place.items;
    if (v->state != JOB_TIMEOUT || v->request.kind != REQUEST_BY_SIZE || !v->place.count ||
        p->kind != ALLOCATION_SLICE || p->compute_ppm >= PPM)
        return false;
    text_addf(
        t, "it ran on a %s slice, with %.0f%% of a GPU's compute; for more, add --gpu-compute %s",
        p->profile, p->compute_ppm * 100.0 / PPM, p->compute_ppm < PPM / 3 ? "40%" : "100%");
    return true;
}

static void add_time_limit(struct text *t, const struct job_view *v)
{
    text_add(t, "reached its time limit");
    if (v->limit_us) {
        text_add(t, " of ");
        text_add_limit(t, v->limit_us);
    }
    AUTO(text) struct text slice = TEXT_INIT;
    if (job_format_slice_timeout(&slice, v))
        text_addf(t, "; %s", slice.buf);
}

/* For a cancelled, preempted or lost job: its reason, or else the supervisor's text. */
static void add_reason(struct text *t, const struct job_view *v)
{
    const char *word = job_state_name(v->state);
    const char *why = v->reason ? v->reason : v->exit.text;
    if (text_starts(why, word)) /* "cancelled by bob" */
        text_addf(t, "was %s", why);
    else
        text_addf(t, "was %s%s%s", word, why[0] ? ": " : "", why);
}

void job_format_end(struct text *t, const struct job_view *v)
{
    const struct job_exit *x = &v->exit;
    const char *more = x->text[0] ? ": " : "";
    if (!job_state_ended(v->state) || v->state == JOB_COMPLETED)
        return;
    add_id(t, v);
    if (x->kind == EXIT_NOT_STARTED) {
        text_addf(t, "could not be started%s%s", more, x->text);
    } else if (v->state == JOB_TIMEOUT) {
        add_time_limit(t, v);
    } else if (v->state == JOB_OOM) {
        if (v->reason) /* GPU memory: the reason has the usage and the limit */
            text_addf(t, "was killed: %s; request more with --gpu-mem", v->reason);
        else
            text_add(t, "exceeded its RAM limit and was killed; raise it with --mem");
    } else if (v->state != JOB_FAILED) {
        add_reason(t, v);
    } else {
        if (x->kind == EXIT_SIGNAL)
            text_addf(t, "was killed by signal %d (%s)", x->value, strsignal(x->value));
        else if (x->kind == EXIT_CODE)
            text_addf(t, "failed with exit status %d", x->value);
        else if (text_same(v->reason, x->text)) /* as after a failure of its MPS server */
            text_add(t, "failed");
        else
            text_addf(t, "failed%s%s", more, x->text);
        text_addf(t, "%s%s", v->reason ? ": " : "", v->reason ? v->reason : "");
    }
}

const char *job_state_word(const struct job_view *v)
{
    return job_word_name(job_word_of(&v->facts, v->paused));
}

const char *job_run_state(const struct job_view *v)
{
    if (v->state != JOB_PENDING)
        return job_state_name(v->state);
    return v->preempted.times ? "preempted" : "requeued";
}

const char *job_run_word(const struct job_view *v)
{
    bool has_moved =
        v->state == JOB_PENDING && text_same(json_get_text(v->json, "reason_code"), "moving");
    return has_moved ? "moved" : job_run_state(v);
}

struct reason_clause job_limit_growth(const struct job_view *v)
{
    bool may_grow = v->bound_us > v->limit_us && !job_state_ended(v->state);
    return (struct reason_clause){ .code = REASON_LIMIT_GROWS,
                                   .length_us = v->extended_us,
                                   .max = may_grow ? (uint64_t)v->bound_us : 0 };
}

bool job_format_share_usage(struct text *t, const struct job_view *v)
{
    if (!v->sharing || !v->place.count || v->share_used_bytes == SHARE_USED_UNKNOWN)
        return false;
    text_add(t, "has ");
    if (v->share_ceiling_bytes)
        format_borrower_usage(t, v->share_used_bytes, v->place.items[0].mem_bytes,
                              v->share_borrowed_bytes, v->share_ceiling_bytes);
    else
        format_share_usage(t, v->share_used_bytes, v->place.items[0].mem_bytes);
    return true;
}

void job_format_status(struct text *t, const struct job_view *v)
{
    AUTO(text) struct text share = TEXT_INIT;
    static const char *const doing[JOB_STATES] = {
        [JOB_PENDING] = "waits",        [JOB_PREPARING] = "starts soon",
        [JOB_STARTING] = "is starting", [JOB_RUNNING] = "is running",
        [JOB_ENDING] = "is ending",     [JOB_COMPLETED] = "has completed"
    };
    if (!doing[v->state]) {
        job_format_end(t, v);
        return;
    }
    add_id(t, v);
    text_add(t,
             job_word_of(&v->facts, v->paused) == JOB_WORD_PAUSED ? "is paused" : doing[v->state]);
    if (v->nodes && !job_state_ended(v->state))
        text_addf(t, " on %s", v->nodes);
    if (v->place.count && !job_state_ended(v->state)) {
        text_add(t, " on ");
        placement_add_text(t, &v->place);
        if (!v->reason && job_format_share_usage(&share, v))
            text_addf(t, " and %s", share.buf);
    }
    if (v->reason && !job_state_ended(v->state))
        text_addf(t, ": %s", v->reason);
}

void job_format_no_gpu_hint(struct text *t, uint64_t id)
{
    text_addf(t, "%s%" PRIu64 " runs " JOB_NO_GPU_HINT, id_prefix("#"), id);
}

bool job_may_have_forgotten_gpu(const struct job_attrs *job)
{
    return job->request.kind == REQUEST_NOTHING && !job->cpu_milli;
}

int64_t job_limit_end_wall_us(const struct job_view *v)
{
    return reason_timestamp(job_view_limit_end_wall_us(v),
                            (struct now){}); /* the minute that reasons name */
}
