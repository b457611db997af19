#include "client/render/why_text.h"

#include <string.h>

#include "base/location/id_prefix.h"
#include "client/render/job_status_message.h"
#include "client/render/table.h"

/* Appends a sentence, wrapped to the terminal width. */
static void draw_line(const char *words, const struct screen *s, struct text *ret)
{
    AUTO(table) struct table t = TABLE_INIT;
    t.untitled = true;
    table_column(&t, "", TABLE_WRAP);
    table_cell(&t, words);
    table_draw(&t, s, ret);
}

/* The summary starts with the job ID; the queue shows an array task as 60_2. */
static void draw_summary(const struct job_view *job, const struct why_view *v,
                         const struct screen *s, struct text *ret)
{
    AUTO(text) struct text t = TEXT_INIT;
    if (v->summary[0] == '#' && job) {
        text_add(&t, id_prefix("#"));
        job_view_add_id(&t, job);
        text_add(&t, v->summary + strcspn(v->summary, " "));
    }
    draw_line(t.len ? t.buf : v->summary, s, ret);
}

/* The clock may have been set back. */
static void add_time_since_submission(struct text *t, const struct job_view *job, int64_t wall_us)
{
    text_add_duration(t, wall_us > job->submit_wall_us ? wall_us - job->submit_wall_us : 0);
}

static void add_wait(struct text *t, const struct job_view *job)
{
    int64_t deferred_us = job_eligible_wall_us(&job->facts) - job->submit_wall_us;
    if (job->attempt > 1 || job->has_run) {
        text_add(t, " waited ");
        add_time_since_submission(t, job,
                                  job->end_wall_us - job_view_run_us(job, job->end_wall_us));
        text_addf(t, " in all, with %u attempt%s.", job->attempt, job->attempt == 1 ? "" : "s");
        return;
    }
    text_add(t, " waited ");
    if (!job->start_wall_us) {
        add_time_since_submission(t, job, job->end_wall_us);
        text_add(t, " and never started.");
        return;
    }
    add_time_since_submission(t, job, job->start_wall_us);
    text_add(t, " before it started.");
    /* A hold after a requeue makes it eligible again, after that start. */
    if (deferred_us < CLOCK_SECOND || job->eligible_wall_us > job->start_wall_us)
        return;
    text_add(t, " For the first ");
    text_add_duration(t, deferred_us);
    text_add(t, ", a hold, dependency, begin time, array limit or failed start deferred it.");
}

void why_draw_wait(const struct job_view *job, const struct screen *s, struct text *ret)
{
    AUTO(text) struct text t = TEXT_INIT;
    if (!job_state_ended(job->state) || !job->submit_wall_us)
        return;
    text_add(&t, id_prefix("#"));
    job_view_add_id(&t, job);
    add_wait(&t, job);
    draw_line(t.buf, s, ret);
}

void why_draw(const struct why_view *v, const struct job_view *job, const struct screen *s,
              struct text *ret)
{
    AUTO(table) struct table t = TABLE_INIT;
    AUTO(text) struct text sooner = TEXT_INIT, request = TEXT_INIT;
    if (!v->term_count) { /* the job has started: a sentence says more than the summary */
        AUTO(text) struct text status = TEXT_INIT;
        if (job)
            job_format_status(&status, job);
        draw_line(status.len ? status.buf : v->summary, s, ret);
        return;
    }
    if (job)
        request_add_text(&request, &job->request);
    t.untitled = true;
    table_column(&t, "", 0);
    table_column(&t, "", 0);
    table_column(&t, "", TABLE_WRAP);
    draw_summary(job, v, s, ret);
    for (size_t i = 0; i < v->term_count; i++) {
        const struct why_term *term = &v->terms[i];
        if (term->redundant || text_same(term->what, "asks"))
            continue;
        table_cell(&t, "");
        table_cell(&t, text_same(term->what, "class") ? "QOS" : term->what);
        table_cell(&t, term->brief[0] ? term->brief : term->text);
    }
    if (job && !strstr(v->summary, request.buf)) {
        table_cell(&t, ""); /* last, so that the start and the order follow the summary */
        table_cell(&t, "request");
        table_cell(&t, request.buf);
    }
    table_draw(&t, s, ret);
    for (size_t i = 0; v->sooner && v->sooner[i]; i++)
        text_addf(&sooner, "%s%s", i ? ", or " : "  would start sooner with ", v->sooner[i]);
    if (sooner.len)
        draw_line(sooner.buf, s, ret);
}
